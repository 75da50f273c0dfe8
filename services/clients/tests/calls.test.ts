// These tests make each call of the TypeScript client.

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { after, test } from "node:test";
import { Client, ConditionFailed, type Definition, type QueryOptions, Refused, type Write } from "tombolo";
import { demo, keys, take, until } from "./processes.js";

const cluster = await demo();
after(cluster.stop);
const db = new Client(cluster.urls);

let tables = 0;
async function define(definition: Partial<Definition> = {}): Promise<string> {
    return (await db.defineTable(`t${tables++}`, { type: "document", ...definition })).name;
}

void test("a table is defined, altered and dropped", async () => {
    const table = await define();
    assert.equal((await db.alterTable(table, { ttl_ms: 60_000 })).ttl_ms, 60_000);
    assert.deepEqual(await db.tables(), [await db.table(table)]);
    await db.dropTable(table);
    await assert.rejects(db.get(table, "a"), { code: "no_such_table" });
    await assert.rejects(db.dropTable(".."), TypeError);
});

void test("a bounded counter stops at its floor", async () => {
    const table = await define({ type: "bounded_counter" });
    await db.put(table, "tea", { floor: 1, value: 10 });
    await assert.rejects(db.put(table, "tea", { value: 99 }), ConditionFailed);
    assert.equal((await db.patch(table, "tea", { decrement: 9 }, { timeout_ms: 10_000 })).value, 1);
    const item = await db.get(table, "tea");
    assert.deepEqual([item?.value, item?.floor, item?.shares?.["us-east"] ?? 0], [1, 1, 0]);
    const writes: Write[] = [{ table, key: "tea", patch: { decrement: 1 } }];
    await assert.rejects(db.transact(writes, { timeout_ms: 10_000 }), { code: "below_floor", index: 0 });
});

void test("a table names its custom resolver", async () => {
    const source = { method: "PUT", headers: { "Content-Type": "text/javascript" }, body: "function resolve() {}" };
    const admin = new URL("/v1/resolvers/none", cluster.urls[0]);
    admin.port = String(Number(admin.port) + 1);
    assert.equal((await fetch(admin, source)).status, 201);
    const table = await define({ type: "register" });
    assert.equal((await db.alterTable(table, { resolver: "custom", function: "none" })).function, "none");
});

void test("keys and values stay as they are", async () => {
    const table = await define({ type: "register" });
    for (const key of ["7", "007", "a b+c", "a/b//c", "50%", "%2F", "?x=1&y#z", "../up", "ü€😀", '"quoted"']) {
        assert.equal((await db.put(table, key, key)).key, key);
        assert.equal((await db.get(table, key))?.value, key);
        assert.deepEqual(keys(await take(db.scan(table, { prefix: key }))), [key]);
        await db.delete(table, key);
        await db.delete(table, key);
        assert.equal(await db.get(table, key), null);
    }
    for (const value of [null, false, 0, "", [], {}]) {
        await db.put(table, "a", value);
        assert.deepEqual((await db.get(table, "a"))?.value, value);
    }
    await assert.rejects(db.put(table, "a", { n: NaN }), TypeError);
    await assert.rejects(db.put(table, "a", undefined), TypeError);
});

void test("a document changes field by field", async () => {
    const table = await define({ fields: { "/views": { type: "counter" } } });
    await db.put(table, "a", { name: "Ann", old: 1 });
    assert.deepEqual((await db.merge(table, "a", { old: null })).value, { name: "Ann" });
    assert.equal((await db.patch(table, "a", { increment: { "/views": 2 } }, { minimal: true })).value, undefined);
    assert.equal((await db.get<{ views: number }>(table, "a"))?.value?.views, 2);
});

void test("a condition guards a write", async () => {
    const table = await define({ type: "register" });
    const { version } = await db.put(table, "a", 1, { if_none_match: "*" });
    await assert.rejects(db.put(table, "a", 2, { if_none_match: "*" }), ConditionFailed);
    await db.put(table, "a", 2, { if_match: version });
    await assert.rejects(db.delete(table, "a", { if_match: version }), ConditionFailed);
    await assert.rejects(db.put(table, "a", 3, { if_match: undefined }), TypeError);
    await assert.rejects(db.transact([{ table, key: "a", put: 3, if_match: undefined }]), TypeError);
});

void test("an item expires", async () => {
    const table = await define({ ttl_ms: 3_600_000 });
    assert.ok((await db.put(table, "default", { a: 1 })).expires_at);
    assert.equal((await db.put(table, "kept", { a: 1 }, { ttl_ms: "none" })).expires_at, undefined);
    await db.put(table, "brief", { a: 1 }, { ttl_ms: 1 });
    await until(async () => (await db.get(table, "brief")) === null);
});

void test("a transaction fails whole, and a batch by entry", async () => {
    const table = await define();
    await db.put(table, "b", { n: 0 });
    const writes = ["a", "b"].map((key): Write => ({ table, key, put: { n: 1 }, if_none_match: "*" }));
    await assert.rejects(db.transact(writes), { name: "ConditionFailed", index: 1 });
    assert.deepEqual(
        (await db.batch(writes)).map((result) => result.status),
        [201, 412],
    );
    const results = await db.transact([
        { table, key: "a", delete: true },
        { table, key: "b", patch: { merge: { n: 2 } } },
        { table, key: "c", check: true, if_none_match: "*" },
    ]);
    const [a, b] = await db.getMany(["a", "b"].map((key) => ({ table, key })));
    assert.deepEqual([a, b?.value, b?.version], [null, { n: 2 }, results[1].version]);
});

void test("a scan pages", async () => {
    const table = await define({ type: "register" });
    await db.batch(["a", "b", "c", "d", "e"].map((key) => ({ table, key, put: 1 })));
    assert.deepEqual(keys(await take(db.scan(table, { limit: 2 }))), ["a", "b", "c", "d", "e"]);
    const items = await take(db.scan(table, { from: "b", to: "e", reverse: true, keys_only: true, limit: 2 }));
    assert.deepEqual([keys(items), items[0].value], [["d", "c", "b"], undefined]);
});

void test("an index tells a string from a number", async () => {
    const table = await define({ indexes: { by_v: { fields: ["/v", "/n"] } } });
    const values = Object.entries({ number: 7, text: "7", true: true, word: "true", odd: 'a&b="c" +' });
    await db.batch(values.map(([key, v]) => ({ table, key, put: { v, n: 0 } })));
    await db.batch([7, 8, 9, 10, 11].map((n) => ({ table, key: `k${n}`, put: { v: "k", n } })));
    await until(async () => (await db.indexes(table))[0].state === "ready");
    const found = async (options: QueryOptions) => keys(await take(db.query(table, "by_v", { limit: 2, ...options })));
    for (const [key, value] of values) assert.deepEqual(await found({ equal: [value] }), [key]);
    assert.deepEqual(await found({ equal: ["k"], from: 8, to: 11, reverse: true }), ["k10", "k9", "k8"]);
    assert.deepEqual(await found({ from: "7", to: "8" }), ["text"]);
});

void test("the feed continues a scan, and ends with its signal", async () => {
    const table = await define({ type: "register" });
    await db.put(table, "before", 0);
    const { position } = await db.scanPage(table);
    await db.put(table, "a", "ü\u2028\n");
    const stop = new AbortController();
    const feed = db.follow(position, { table, signal: stop.signal });
    await db.delete(table, "before");
    const [a, before] = await take(feed, 2);
    assert.deepEqual([a.key, a.value, before.key, before.deleted], ["a", "ü\u2028\n", "before", true]);
    const rest = take(feed);
    stop.abort();
    assert.deepEqual(await rest, []);
    await db.put(table, "a", 2);
    const { changes } = await db.changes(position, { table, latest: true });
    assert.equal(changes.length, 2);
});

void test("scans, queries and counts take a filter", async () => {
    const table = await define({ indexes: { by_tag: { fields: ["/tag"] } } });
    await db.batch(Array.from({ length: 50 }, (_, n) => ({ table, key: String(n), put: { n, tag: "7", x: "&ü" } })));
    await until(async () => (await db.indexes(table))[0].state === "ready");
    const filter = { n: { $gt: 48 }, x: "&ü" };
    const options = { filter, fields: ["/n", "/x"] };
    for (const items of [db.scan(table, options), db.query(table, "by_tag", { equal: ["7"], ...options })]) {
        const values = (await take(items)).map((item) => item.value);
        assert.deepEqual(values, [{ n: 49, x: "&ü" }]);
    }
    assert.equal(await db.count(table), 50);
    assert.equal(await db.count(table, { from: "10", to: "15" }), 5);
    assert.equal(await db.count(table, { index: "by_tag", equal: ["7"], filter }), 1);
    await assert.rejects(db.count(table, { equal: ["7"] }), TypeError);
    await assert.rejects(db.count(table, { filter: { owner: undefined } }), /"owner" in the filter/);
});

void test("the feed marks items that do not match", async () => {
    const table = await define();
    const { position } = await db.scanPage(table);
    for (const n of [1, 2]) await db.put(table, String(n), { n, x: 0 });
    const feed = db.follow(position, { table, filter: { n: 2 }, fields: ["/x"] });
    const [one, two] = await take(feed, 2);
    await feed.return();
    assert.deepEqual([one.matches, one.value, two.value], [false, undefined, { x: 0 }]);
});

void test("ensureTable makes the safe changes and names the others", async () => {
    const first = { type: "document" } as const;
    const second = { ...first, fields: { "/votes": { type: "counter" } } };
    await db.ensureTable("ensured", first);
    const grown = await db.ensureTable("ensured", second);
    assert.deepEqual([grown.fields?.["/votes"].type, await db.ensureTable("ensured", first)], ["counter", grown]);
    const third = { ...second, ttl_ms: 1000, indexes: { by_n: { fields: ["/n"] } } };
    const error = await db.ensureTable("ensured", third).catch((error: unknown) => error);
    assert.ok(error instanceof Refused);
    const unsafe = error.problem.differences?.map(({ member, detail }) => [member, error.message.includes(detail)]);
    assert.deepEqual([unsafe, (await db.table("ensured")).indexes], [[["ttl_ms", true]], third.indexes]);
});

void test("a conflict is listed, read and settled", async () => {
    const table = await define({ type: "register", resolver: "max" });
    for (const key of ["a/b", "c"]) for (const value of [2, 1]) await db.put(table, key, value);
    const [conflict, other] = await take(db.conflicts({ table, limit: 1 }));
    assert.deepEqual([conflict.key, conflict.kept.value, conflict.lost.value], ["a/b", 2, 1]);
    assert.deepEqual((await db.history(table, "a/b"))?.conflicts, [conflict]);
    assert.equal((await db.settle(conflict, "dismiss")).state, "dismissed");
    assert.equal((await db.conflict(conflict))?.state, "dismissed");
    assert.deepEqual(await take(db.conflicts({ table, state: "open" })), [other]);
    assert.equal((await db.settle(conflict, "undo")).state, "open");
    assert.deepEqual([await db.conflict({ ...conflict, key: "c" }), await db.history(table, "absent")], [null, null]);
});

void test("Node trusts a private authority only if it is told to", async (context) => {
    const secure = await demo("--secure", "--regions", "us-east");
    context.after(secure.stop);
    const token = secure.said("token=");
    await assert.rejects(new Client(secure.urls, { token, retry_ms: 0 }).put("a", "a", 1), { name: "Unreachable" });
    const input = `
    import { Client } from "tombolo";
    const regions = ${JSON.stringify(secure.urls)};
    const db = new Client(regions, { token: async () => process.env.TOKEN });
    await db.defineTable("notes", { type: "register" });
    const { next } = await db.changes("now");
    await db.put("notes", "a", 1);
    for await (const change of db.follow(next)) { console.log(change.key); break; }
    await new Client(regions).follow("now").next().catch((error) => console.log(error.code));`;
    const env = { ...process.env, NODE_EXTRA_CA_CERTS: secure.said("ca="), TOKEN: token };
    const printed = execFileSync("node", ["--input-type=module"], { input, env, encoding: "utf8", timeout: 60_000 });
    assert.equal(printed, "a\nunauthenticated\n");
});
