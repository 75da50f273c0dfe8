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
