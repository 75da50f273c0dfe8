// These tests send batches that exceed one request, and break them midway.

import assert from "node:assert/strict";
import { after, test } from "node:test";
import { BatchInterrupted, type BatchResult, Client, Refused, type Write } from "tombolo";
import { faulty, type Fault, lose, pass, refuse } from "./faults.js";
import { demo, keys, take } from "./processes.js";

const cluster = await demo("--regions", "us-east,eu-west");
after(cluster.stop);
const direct = new Client(cluster.urls);
await direct.defineTable("hits", { type: "counter" });
await direct.defineTable("notes", { type: "register" });

const behind = (...faults: Fault[]) => faulty(cluster.urls, faults, { retry_ms: 0 });

function increments(prefix: string): Write[] {
    return Array.from({ length: 2001 }, (_, n) => ({ table: "hits", key: `${prefix}${n}`, patch: { increment: 1 } }));
}

async function assertAppliedOnce(db: Client, prefix: string, results: BatchResult[]): Promise<void> {
    assert.deepEqual(keys(results), keys(increments(prefix)));
    const values = (await take(db.scan("hits", { prefix, limit: 1000 }))).map((item) => item.value);
    assert.deepEqual(values, Array(2001).fill(1));
}

async function interruption(batch: Promise<unknown>): Promise<BatchInterrupted> {
    const error = await batch.catch((error: unknown) => error);
    assert.ok(error instanceof BatchInterrupted);
    return error;
}

void test("each part has a key of its own, which a second call repeats", async () => {
    const { db, used } = behind();
    await db.batch(increments("a"), { idempotency_key: "job" });
    await assertAppliedOnce(db, "a", await db.batch(increments("a"), { idempotency_key: "job" }));
    assert.deepEqual([...used], ["job", "job~part2", "job~part3"]);
});

void test("a refused part reports the earlier results, and names the entry", async () => {
    const error = await interruption(direct.batch([...increments("b"), { table: "hits", key: "b" } as Write]));
    assert.ok(error.cause instanceof Refused);
    assert.deepEqual([error.results.length, error.unknown, error.cause.index], [2000, 0, 2001]);
});

void test("a part in doubt is repeated in its region", async () => {
    const { db, regions } = behind(pass, lose);
    const error = await interruption(db.batch(increments("c")));
    assert.deepEqual([error.results.length, error.unknown], [1000, 1000]);
    await assertAppliedOnce(db, "c", await error.repeat());
    assert.deepEqual(regions.slice(0, 4), [0, 0, 0, 1]);
});

void test("an aborted batch can go on", async () => {
    const stop = new AbortController();
    const { db } = behind(pass, (send) => (stop.abort(), send()));
    const error = await interruption(db.batch(increments("d"), { signal: stop.signal }));
    await assertAppliedOnce(db, "d", await error.repeat());
});

void test("bad input or a refused first part writes nothing", async () => {
    const writes = increments("e");
    await assert.rejects(direct.batch([...writes, { table: "notes", key: "a", put: NaN }]), TypeError);
    await assert.rejects(direct.batch(writes, { idempotency_key: "k".repeat(250) }), /room/);
    await assert.rejects(direct.transact(writes), { code: "too_many_entries" });
    await assert.rejects(behind(refuse(403, "forbidden")).db.batch(writes), Refused);
    assert.deepEqual(await take(direct.scan("hits", { prefix: "e" })), []);
});

void test("a body is split at its last byte", async () => {
    const values = ["a", "b", "c", "d"].map((key) => ({ table: "notes", key, put: "ü".repeat(500_000) }));
    const writes = (length: number) => [...values, { table: "notes", key: "e", put: "x".repeat(length) }];
    const room = (4 << 20) - Buffer.byteLength(JSON.stringify({ writes: writes(0) }));
    for (const excess of [0, 1]) {
        const { db, used } = behind();
        const results = await db.batch(writes(room + excess));
        assert.deepEqual([results.filter((result) => !result.code).length, used.size], [5, 1 + excess]);
    }
});

void test("an entry that fits no request fails alone", async () => {
    const values = Object.entries({ x: 1, y: "y".repeat(5_000_000), z: 1 });
    const results = await direct.batch(values.map(([key, put]) => ({ table: "notes", key, put })));
    const statuses = results.map(({ key, status }) => `${key} ${status}`);
    assert.deepEqual(statuses, ["x 201", "y 413", "z 201"]);
});
