// The cache and rate limiter writes through Redis' protocol. Half of its writes create a short-lived key.

import { randomUUID } from "node:crypto";
import { Redis } from "ioredis";
import { countError, counts, eventually, type Outcome, type Plan, Tally, type User, writer } from "./load.js";

const ROUND_WRITES = 20;
const HOT_KEYS = 100;
const TOTALS = 100;
/** A multiple of the number of regions, so that a visitor leaves the set that it has joined. */
const VISITORS = 300;

export async function cache(plan: Plan): Promise<User> {
    const clients = plan.regions.map(({ redis_port }) =>
        new Redis(redis_port, "127.0.0.1", {
            password: plan.token,
            enableAutoPipelining: true,
            // A command that is sent again might count twice.
            autoResendUnfulfilledCommands: false,
            enableOfflineQueue: false,
            maxRetriesPerRequest: 0,
            commandTimeout: 10_000,
            retryStrategy: () => 500,
        }).on("error", (error) => countError("cache", error)),
    );
    // The first write defines the table.
    for (const redis of clients) await eventually(() => redis.set("ready", 1));

    const lifeMs = 1000 * plan.period_s;
    const totals = Array.from({ length: TOTALS }, (_, nth) => new Tally(`total:${nth}`));
    const count = writer("cache", judge);

    const round = (nth: number) => {
        /** Writes to the region that is `offset` after this round's, or to the next one that is up. */
        const write = (offset: number, send: (redis: Redis) => Promise<unknown>) => {
            const order = clients.map((_, step) => (nth + offset + step) % clients.length);
            const region = order.find((region) => clients[region].status === "ready") ?? order[0];
            return count(region, () => send(clients[region]));
        };
        const store = (offset: number, key: string) =>
            write(offset, (redis) => redis.set(key, randomUUID().repeat(3), "PX", lifeMs));
        const limit = () => {
            const key = `limit:${randomUUID()}`;
            return [write(0, (redis) => redis.incr(key)), write(0, (redis) => redis.pexpire(key, lifeMs))];
        };
        const total = totals[nth % TOTALS];
        const online = `online:${nth % clients.length}`;
        const visitor = (nth: number) => String(nth).padStart(9, "0");
        return Promise.all([
            // These two conflict.
            store(0, `hot:${nth % HOT_KEYS}`),
            store(1, `hot:${nth % HOT_KEYS}`),
            total.add(write(0, (redis) => redis.incr(total.key))),
            total.add(write(1, (redis) => redis.incr(total.key))),
            write(0, (redis) => redis.sadd(online, visitor(nth))),
            write(0, (redis) => redis.srem(online, visitor(nth - VISITORS))),
            ...Array.from({ length: 6 }, () => store(1, `page:${randomUUID()}`)),
            ...Array.from({ length: 4 }, limit).flat(),
        ]);
    };

    const check = async () => {
        for (const [region, redis] of clients.entries()) {
            await eventually(async () => {
                const values = await redis.mget(totals.map(({ key }) => key));
                for (const [nth, total] of totals.entries()) total.check(region, Number(values[nth]));
            });
        }
    };
    return { name: "cache", roundsPerS: plan.cache_rate / ROUND_WRITES, round, check };
}

function judge(error: unknown, region: number): Outcome {
    if (!(error instanceof Error && /^(TRYAGAIN|OOM)/.test(error.message))) return "unknown";
    counts.refusals[region] += 1;
    return "not_applied";
}
