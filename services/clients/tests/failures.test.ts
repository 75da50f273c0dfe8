// These tests lose answers, break streams and kill regions under the TypeScript client.

import assert from "node:assert/strict";
import { after, test } from "node:test";
import { Client, type ClientOptions, OutcomeUnknown, PositionExpired, Refused, Unreachable } from "tombolo";
import { type Fault, faulty, gateway, lose, pass, refuse } from "./faults.js";
import { demo, keys, kill, take, tombolo } from "./processes.js";

const ONE = { increment: 1 };

const cluster = await demo();
after(cluster.stop);
const direct = new Client(cluster.urls);
await direct.defineTable("hits", { type: "counter" });
await direct.defineTable("notes", { type: "register" });
const strategy = { mode: "leader_follower", home: "us-east", acks: "semi_sync" } as const;
await direct.defineTable("homed", { type: "counter", strategy });

const behind = (faults: Fault[], options?: ClientOptions) => faulty(cluster.urls, faults, options);

void test("a scan and a count go on beyond an empty page", async () => {
    const page = (items: object[], next: string | null): Fault => {
        return () => Promise.resolve(Response.json({ items, count: items.length, next }));
    };
    const pages = [page([{ key: "a" }], "1"), page([], "2"), page([{ key: "b" }], null)];
    const { db } = behind([...pages, ...pages]);
    assert.deepEqual([keys(await take(db.scan("notes"))), await db.count("notes")], [["a", "b"], 2]);
});

void test("ensureTable survives a lost refusal and a concurrent change", async () => {
    await direct.defineTable("cache", { type: "register", ttl_ms: 1000 });
    const overtake: Fault = async (send) => {
        const refusal = await send();
        await direct.alterTable("cache", { ttl_ms: 3000 });
        return refusal;
    };
    const { db, regions } = behind([lose, overtake]);
    assert.equal((await db.ensureTable("cache", { type: "register", ttl_ms: 3000 })).ttl_ms, 3000);
    assert.deepEqual(regions, [0, 1, 1, 1]);
});

void test("a write that may have arrived is repeated in its region with its key", async () => {
    // The second request reads the table's strategy.
    const { db, regions, used } = behind([lose, pass, gateway, pass, refuse(503, "starting")]);
    assert.equal((await db.patch("hits", "lost", ONE)).value, 1);
    assert.deepEqual([regions, used.size], [[0, 0, 0, 0], 1]);
});

void test("a write whose answer is cut off is repeated with its key", async () => {
    const cut: Fault = async (send) => new Response((await (await send()).text()).slice(0, -1));
    const { db, regions, used } = behind([cut]);
    assert.equal((await db.patch("hits", "cut", ONE)).value, 1);
    assert.deepEqual([regions, used.size], [[0, 0], 1]);
});

void test("a client for another session avoids the region that has failed", async () => {
    const { db, regions } = behind([refuse(503, "starting")]);
    const ann = db.withSession();
    await ann.put("notes", "ann", 1);
    await db.withSession(ann.session).put("notes", "ann", 2);
    assert.deepEqual(regions, [0, 1, 1]);
    assert.equal(db.session, "");
});

void test("a session from a damaged cookie is refused as a bad token", async () => {
    for (const cookie of ["junk", "a\nb", "€"]) {
        await assert.rejects(direct.withSession(cookie).get("notes", "ann"), { code: "bad_session_token" });
    }
});

void test("an unknown outcome is reported and can be repeated", async () => {
    const { db, regions, used } = behind([lose], { retry_ms: 0 });
    const error = await db.transact([{ table: "hits", key: "unknown", patch: ONE }]).catch((error: unknown) => error);
    assert.ok(error instanceof OutcomeUnknown);
    const results = await error.repeat();
    const item = await db.get("hits", "unknown");
    assert.deepEqual([results, item?.value], [[{ key: "unknown", version: item?.version }], 1]);
    assert.deepEqual([regions, [...used]], [[0, 0], [error.idempotency_key]]);
});

void test("a life goes with each key, and only on request", async () => {
    const { db, lives } = behind([lose], { idempotency_ttl_s: 600 });
    assert.equal((await db.patch("hits", "life", ONE)).value, 1);
    await db.batch([{ table: "hits", key: "life", patch: ONE }], { idempotency_key: "own" });
    await db.defineTable("hits", { type: "counter" });
    await db.patch("hits", "life", ONE, { idempotency_key: null });
    assert.deepEqual(lives, ["600", "600", "600", "600", null]);
    const plain = behind([]);
    await plain.db.patch("hits", "life", ONE);
    assert.deepEqual(plain.lives, [null]);
});

void test("a life is a whole number of seconds", () => {
    for (const idempotency_ttl_s of [0, -1, 1.5, NaN, Infinity, 1e21]) {
        assert.throws(() => new Client(cluster.urls, { idempotency_ttl_s }), /idempotency_ttl_s/);
    }
});

void test("a call stops repeating at half the life", async (context) => {
    let nowMs = performance.now();
    context.mock.method(performance, "now", () => nowMs);
    const late = (fault: Fault): Fault => {
        return (send) => {
            nowMs += 200_000;
            return fault(send);
        };
    };
    const options = { idempotency_ttl_s: 600, retry_ms: 3_600_000 };
    const lost = behind([late(lose), pass, late(lose)], options);
    await assert.rejects(lost.db.patch("hits", "half", ONE), OutcomeUnknown);
    assert.deepEqual(lost.regions, [0, 0]);
    const limited = late(refuse(429, "rate_limited"));
    const refused = behind([limited, limited], options);
    await assert.rejects(refused.db.patch("hits", "never", ONE), { code: "rate_limited" });
    assert.deepEqual(refused.regions, [0, 0]);
});

void test("half the life counts from the first attempt through repeat", async (context) => {
    let nowMs = Math.ceil(performance.now());
    context.mock.method(performance, "now", () => nowMs);
    const { db, regions } = behind([lose, pass, lose], { idempotency_ttl_s: 600, retry_ms: 0 });
    const first = await db.patch("hits", "old", ONE).catch((error: unknown) => error);
    assert.ok(first instanceof OutcomeUnknown);
    nowMs += 299_999;
    const second = await first.repeat().catch((error: unknown) => error);
    assert.ok(second instanceof OutcomeUnknown);
    assert.deepEqual(regions, [0, 0]);
    nowMs += 1;
    await assert.rejects(second.repeat(), { name: "OutcomeUnknown", message: /Half of idempotency_ttl_s/ });
    assert.deepEqual(regions, [0, 0]);
});

void test("a refused repetition, a missing key and an abort leave the outcome unknown", async () => {
    await assert.rejects(
        behind([lose, pass, refuse(401, "unauthenticated")]).db.patch("hits", "x", ONE),
        OutcomeUnknown,
    );
    const { db, regions } = behind([lose]);
    await assert.rejects(db.patch("hits", "x", ONE, { idempotency_key: null }), OutcomeUnknown);
    assert.deepEqual(regions, [0]);
    const stop = new AbortController();
    const abort: Fault = (send) => (stop.abort(), send());
    await assert.rejects(behind([abort]).db.patch("hits", "x", ONE, { signal: stop.signal }), OutcomeUnknown);
    await assert.rejects(db.patch("hits", "x", ONE, { signal: stop.signal }), { name: "AbortError" });
});

void test("an unknown outcome does not pass on a refusal's advice to retry", () => {
    const problem = { status: 503, code: "starting", detail: "Starting", remedy: "Retry." };
    const cause = new Refused({ ...problem, outcome: "not_applied", retryable: true });
    const message = (key?: string) => new OutcomeUnknown(cause, "a", key, () => Promise.resolve()).message;
    const facts = "The write to a may have taken effect: Starting (starting)";
    const warning = "A new call can apply the write twice.";
    assert.equal(message("k"), `${facts}\nhelp: Call repeat() on this error, or read the item. ${warning}`);
    assert.equal(message(), `${facts}\nhelp: Read the present state before you write again. ${warning}`);
});

void test("a refused entry of a repeated batch has an unknown outcome", async () => {
    const { db } = behind([lose]);
    const outcome = async () => (await db.batch([{ table: "hits", key: "no", patch: ONE, if_match: "*" }]))[0].outcome;
    assert.deepEqual([await outcome(), await outcome()], ["unknown", "not_applied"]);
});

const WRITTEN = { status: 201 };
const HOMELESS = { status: 503, code: "home_unavailable", outcome: "not_applied" };
const UNANSWERED = { status: 504, code: "forward_unanswered", outcome: "unknown" };
const MISMATCH = { status: 412, code: "version_mismatch", outcome: "not_applied" };

function entries(...results: object[]): Fault {
    return () => Promise.resolve(Response.json({ results }));
}

void test("a batch is repeated in its region with its key while a failover fails an entry", async () => {
    const first = entries(WRITTEN, UNANSWERED, HOMELESS, HOMELESS);
    // The second request reads the table's strategy.
    const { db, regions, used } = behind([first, pass, entries(HOMELESS, MISMATCH, MISMATCH, WRITTEN)]);
    const results = await db.batch(["a", "b", "c", "d"].map((key) => ({ table: "hits", key, patch: ONE })));
    assert.deepEqual(results, [WRITTEN, { ...MISMATCH, outcome: "unknown" }, MISMATCH, WRITTEN]);
    assert.deepEqual([regions, used.size], [[0, 0], 1]);
});

void test("a batch that cannot outlast a failover returns the results that it has", async () => {
    const writes = ["hits", "homed"].map((table) => ({ table, key: "outlast", patch: ONE }));
    const first = entries(WRITTEN, HOMELESS);
    assert.deepEqual(await behind([first], { retry_ms: 0 }).db.batch(writes), [WRITTEN, HOMELESS]);
    assert.deepEqual(await behind([first]).db.batch(writes, { idempotency_key: null }), [WRITTEN, HOMELESS]);
    const { db } = behind([first, pass, lose, pass, refuse(401, "unauthenticated")]);
    assert.deepEqual(await db.batch(writes), [WRITTEN, { ...HOMELESS, outcome: "unknown" }]);
});

void test("a durable home, or a harmless write, lets any region repeat", async () => {
    const homed = behind([lose]);
    assert.equal((await homed.db.patch("homed", "a", ONE)).value, 1);
    const harmless = behind([lose]);
    await harmless.db.put("notes", "a", 1, { repeat_anywhere: true });
    assert.deepEqual([homed.regions, homed.used.size, harmless.regions], [[0, 1], 1, [0, 1]]);
});

void test("a write without effect moves, and a rate limit does not", async () => {
    const { db, regions } = behind([refuse(429, "rate_limited"), refuse(503, "stopping")]);
    assert.equal((await db.patch("hits", "moved", ONE)).value, 1);
    assert.deepEqual(regions, [0, 0, 1]);
});

void test("a session covers all concurrent calls, whichever answers last", async () => {
    const links = (action: string) =>
        ["us-east", "eu-west"].map((peer) => tombolo("links", action, peer, "--url", cluster.urls[2]));
    links("pause");
    try {
        // The first write goes to the region that is cut off. The others answer after it, with more tokens than fit a header.
        let far: Promise<unknown> = Promise.resolve();
        const db = new Client(cluster.urls[0], {
            retry_ms: 0,
            on_session_loss: "wait",
            fetch: async (url, init) => {
                if (init.body === '"far"') return fetch(url.replace(cluster.urls[0], cluster.urls[2]), init);
                await far;
                return fetch(url, init);
            },
        });
        far = db.put("notes", "far", "far");
        await Promise.all(Array.from({ length: 200 }, (_, n) => db.put("notes", `near${n}`, n)));
        assert.equal(db.session.split(",").length, 201);
        await assert.rejects(db.get("notes", "far", { wait_ms: 1 }), { code: "stale_replica" });
        assert.equal(db.session.split(",").length, 1);
        links("resume");
        assert.equal((await db.get("notes", "far", { wait_ms: 10_000 }))?.value, "far");
    } finally {
        links("resume");
    }
});

void test("a stream that breaks in the middle of an entry loses nothing", async () => {
    const written = ["ü1", "ü2", "ü3"];
    // This fault writes after "now" has become a position. It passes the stream on byte by byte, up to the second key.
    const cut: Fault = async (send) => {
        for (const key of written) await direct.put("notes", key, 1, { w: 3 });
        let passed = "";
        const bytes = new TransformStream<Uint8Array, Uint8Array>({
            transform(chunk, controller) {
                for (const byte of chunk) {
                    controller.enqueue(Uint8Array.of(byte));
                    passed += String.fromCharCode(byte);
                    if (passed.endsWith('\xbc2"')) {
                        controller.terminate();
                        return;
                    }
                }
            },
        });
        return new Response((await send()).body?.pipeThrough(bytes));
    };
    const states: boolean[] = [];
    const options = { table: "notes", prefix: "ü", onConnection: (isOpen: boolean) => states.push(isOpen) };
    const feed = behind([pass, cut]).db.follow("now", options);
    assert.deepEqual([keys(await take(feed, 3)), states], [written, [true, false, true]]);
    await feed.return();
});

void test("an expired position ends the feed", async (context) => {
    // A position from another demo includes changes that no region of this one has.
    const other = await demo("--regions", "us-east");
    context.after(other.stop);
    const db = new Client(other.urls);
    await db.defineTable("hits", { type: "counter" });
    await db.patch("hits", "a", ONE);
    await assert.rejects(direct.follow((await db.changes("now")).next).next(), PositionExpired);
});

void test("calls, pages and the feed go on in the next region", async () => {
    const db = new Client(cluster.urls);
    const feed = db.follow((await db.changes("now")).next, { table: "hits", prefix: "k" });
    for (const key of ["k1", "k2"]) await db.patch("hits", key, ONE, { w: 3 });
    const scan = db.scan("hits", { prefix: "k", limit: 1 });
    assert.deepEqual([keys(await take(scan, 1)), keys(await take(feed, 2))], [["k1"], ["k1", "k2"]]);
    await kill(cluster, 0);
    assert.deepEqual(keys(await take(scan)), ["k2"]);
    assert.equal((await new Client(cluster.urls).patch("hits", "k3", ONE, { w: 2 })).value, 1);
    assert.deepEqual(keys(await take(feed, 1)), ["k3"]);
    await feed.return();
    await assert.rejects(new Client(cluster.urls[0], { retry_ms: 0 }).patch("hits", "k4", ONE), Unreachable);
});
