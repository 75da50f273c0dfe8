// These tests act for several users through one client.

import assert from "node:assert/strict";
import { after, test } from "node:test";
import { startCluster } from "tombolo/testing";
import { faulty, refuse } from "./faults.js";
import { keys, take } from "./processes.js";

const settings = '[jwt]\nkey_prefix = "{sub}/"';
const cluster = await startCluster({ regions: ["us-east", "eu-west"], tokens: true, settings });
after(() => cluster.close());
const db = cluster.client();
await db.defineTable("notes", { type: "register" });
await cluster.converged();

const jwt = (sub: string) => cluster.signJwt({ sub, scope: "read write" });

void test("each user has only their own rights and session", async () => {
    const { session } = db;
    const seen = ["ann", "bob"].map(async (user) => {
        const client = db.withToken(() => jwt(user));
        assert.equal(client.session, "");
        await client.put("notes", `${user}/a`, 1);
        return keys(await take(client.withSession(client.session).scan("notes")));
    });
    assert.deepEqual(await Promise.all(seen), [["ann/a"], ["bob/a"]]);
    assert.deepEqual([db.session, db.withToken("any", session).session], [session, session]);
});

void test("a missing or damaged token is refused", async () => {
    for (const token of ["", undefined, () => undefined, "a\r\nb€", "x".repeat(1_000_000)]) {
        await assert.rejects(db.withToken(token as string).put("notes", "a", 1), { code: "unauthenticated" });
    }
});

void test("an error says what to do", async () => {
    const remedy = "Check the name, or define the table.";
    const message = `Table "none" not found (no_such_table)\nhelp: ${remedy}`;
    await assert.rejects(db.put("none", "a", 1), { remedy, message });
});

void test("a token that may change no table ensures only what exists", async () => {
    const first = { type: "document" } as const;
    const second = { ...first, indexes: { by_n: { fields: ["/n"] } } };
    const table = await db.defineTable("ensured", second);
    const ann = db.withToken(await jwt("ann"));
    for (const definition of [second, first]) assert.deepEqual(await ann.ensureTable("ensured", definition), table);
    const third = { ...first, indexes: { by_m: { fields: ["/m"] } } };
    for (const [name, definition, message] of [
        ["ensured", third, /may not make: .* no index "by_m"/],
        ["ensured", { type: "set" }, /may not make: .* "document", not "set"/],
        ["missing", first, /lacks the scope administer/],
    ] as const) {
        await assert.rejects(ann.ensureTable(name, definition), { code: "forbidden", message, remedy: /`administer`/ });
    }
    const others = (await db.tables()).filter(({ name }) => name !== "notes");
    assert.deepEqual(others, [table]);
    await db.dropTable("ensured");
});

void test("only a fault of the region moves other users", async () => {
    for (const [fault, expected] of [
        [refuse(429, "rate_limited"), [0, 0, 0]],
        [refuse(503, "stale_replica"), [0, 1, 0]],
        [refuse(503, "jwks_unavailable"), [0, 1, 0]],
        [refuse(503, "stopping"), [0, 1, 1]],
    ] as const) {
        const { db, regions } = faulty(cluster.urls, [fault]);
        for (const user of ["ann", "bob"]) await db.withToken(await jwt(user)).put("notes", `${user}/a`, 1);
        assert.deepEqual(regions, expected);
    }
});
