// The shop writes through the TypeScript client, with an idempotency key on each write.

import { randomUUID } from "node:crypto";
import { Client, OutcomeUnknown, PositionExpired } from "tombolo";
import { countError, eventually, type Plan, Tally, type User, watch, writer } from "./load.js";

const ROUND_WRITES = 10;
const PRODUCTS = 500;
/** A multiple of the number of regions, so that each cart stays in one. */
const CARTS = 150;
const CART_LINES = 5;
const ADDRESSES = 99;

export async function shop(plan: Plan): Promise<User> {
    const urls = plan.regions.map(({ api }) => api);
    const clients = urls.map(
        (_, nearest) =>
            new Client([...urls.slice(nearest), ...urls.slice(0, nearest)], {
                token: plan.token,
                idempotency_ttl_s: plan.period_s,
                on_session_loss: "continue",
                fetch: async (url, init) => watch("shop", urls.indexOf(new URL(url).origin), await fetch(url, init)),
            }),
    );
    const [first] = clients;
    const indexes = { by_customer: { fields: ["/customer"] } };
    await first.defineTable("orders", { type: "document", indexes, ttl_ms: 1000 * plan.period_s });
    await first.defineTable("sales", { type: "counter" });
    await first.defineTable("carts", { type: "set" });
    await first.defineTable("addresses", { type: "register" });
    void followOrders(first);

    const sales = Array.from({ length: PRODUCTS }, (_, nth) => new Tally(`product-${nth}`));
    const count = writer("shop", (error) => (error instanceof OutcomeUnknown ? "unknown" : "not_applied"));

    const round = (nth: number) => {
        /** Writes through the client that is `offset` regions after this round's. */
        const write = (offset: number, send: (db: Client) => Promise<unknown>) => {
            const region = (nth + offset) % clients.length;
            return count(region, () => send(clients[region]));
        };
        const sell = (offset: number) => {
            const product = sales[Math.floor(Math.random() * PRODUCTS)];
            return product.add(write(offset, (db) => db.patch("sales", product.key, { increment: 1 })));
        };
        const order = (offset: number) => {
            const value = { customer: `customer-${nth % 1000}`, cents: nth % 9973, note: randomUUID().repeat(3) };
            return write(offset, (db) => db.put("orders", randomUUID(), value));
        };
        const changeCart = (offset: number) => {
            const lines = { add: [label("line", nth)], remove: [label("line", nth - CART_LINES * CARTS)] };
            return write(offset, (db) => db.patch("carts", `cart-${offset}-${nth % CARTS}`, lines));
        };
        const move = (offset: number) =>
            write(offset, (db) => db.put("addresses", label("address", nth), { street: randomUUID() }));
        return Promise.all([
            // These two conflict. Nobody writes the address again after its deletion.
            move(0),
            move(1),
            write(0, (db) => db.delete("addresses", label("address", nth - ADDRESSES))),
            sell(0),
            sell(1),
            sell(2),
            order(1),
            order(2),
            changeCart(0),
            changeCart(2),
        ]);
    };

    const check = async () => {
        for (const [region, url] of urls.entries()) {
            const db = new Client(url, { token: plan.token });
            await eventually(async () => {
                const items = await db.getMany<number>(sales.map(({ key }) => ({ table: "sales", key })));
                for (const [nth, product] of sales.entries()) product.check(region, items[nth]?.value ?? 0);
            });
        }
    };
    return { name: "shop", roundsPerS: plan.shop_rate / ROUND_WRITES, round, check };
}

/** Returns a name of constant length, so that late writes are no longer than early ones. */
function label(kind: string, nth: number): string {
    return `${kind}-${String(nth).padStart(9, "0")}`;
}

/** Reads the feed for ever, as a warehouse would. */
async function followOrders(db: Client): Promise<void> {
    for (;;) {
        try {
            const feed = db.follow("now", { table: "orders" });
            while (!(await feed.next()).done);
        } catch (error) {
            if (!(error instanceof PositionExpired)) throw error;
            countError("shop", error);
        }
    }
}
