// These tests take a region from the TypeScript client, with writes that no other region has.

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { get } from "node:https";
import { test } from "node:test";
import { Client, type ClientOptions, OutcomeUnknown, Refused } from "tombolo";
import { AP, Cluster, EU, US, eventually } from "./cluster.js";
import { demo, take, until } from "./processes.js";

const ONE = { increment: 1 };
/** Nothing will arrive, so the region need not wait. */
const NOW = { wait_ms: 0 };
const LOST = { name: "Refused", code: "stale_replica", session_lost: true };
const KEPT = { ...LOST, session_lost: false };

// A definition waits this long for the region that is away.
const settings = "replication.definition_timeout_ms = 1500";
const cluster = await Cluster.startImpatient({ settings });
const away = new Client(cluster.urls[US]);
const near = new Client(cluster.urls[EU]);
await near.defineTable("hits", { type: "counter" });
const strategy = { mode: "leader_follower", home: "eu-west", acks: "async" } as const;
await near.defineTable("homed", { type: "counter", strategy });
await near.defineTable("votes", { type: "register", strategy: { mode: "quorum" } });
await until(async () => (await away.tables()).length === 3);

async function links(action: "pause" | "resume"): Promise<void> {
    for (const peer of ["eu-west", "ap-southeast"]) await cluster.admin(US, "POST", `/v1/links/${peer}/${action}`);
}

await links("pause");
await away.patch("hits", "stranded", ONE);

/** Returns a client whose session has the stranded write. */
function client(options: ClientOptions = {}, regions = [EU]): Client {
    const urls = regions.map((region) => cluster.urls[region]);
    return new Client(urls, { session: away.session, retry_ms: 0, ...options });
}

type Fault = (send: () => Promise<Response>) => Promise<Response>;

/** Returns the option by which requests meet these faults in turn. */
function meeting(...faults: Fault[]): ClientOptions {
    return { fetch: (url, init) => faults.shift()?.(() => fetch(url, init)) ?? fetch(url, init) };
}

function answer(status: number, body: object): Fault {
    return () => Promise.resolve(Response.json({ status, detail: "planted", ...body }, { status }));
}

const drop: Fault = async (send) => {
    const { body, status, headers } = await send();
    const lost = new Headers(headers);
    lost.set("Tombolo-Session-Lost", "1");
    return new Response(body, { status, headers: lost });
};

void test("every kind of call reports the loss once", async () => {
    const write = { table: "hits", key: "kinds", patch: ONE };
    const calls: ((db: Client) => Promise<unknown>)[] = [
        (db) => db.get("hits", "stranded", NOW),
        (db) => db.getMany([{ table: "hits", key: "stranded" }], NOW),
        (db) => take(db.scan("hits", NOW)),
        (db) => db.tables(NOW),
        (db) => db.changes("now"),
        (db) => db.patch("hits", "kinds", ONE, NOW),
        (db) => db.patch("homed", "kinds", ONE, NOW),
        (db) => db.transact([write], NOW),
        (db) => db.batch([write, { ...write, table: "homed" }], NOW),
    ];
    await Promise.all(
        calls.map(async (call) => {
            const db = client();
            await assert.rejects(call(db), LOST);
            await call(db);
        }),
    );
    assert.deepEqual([(await near.get("hits", "kinds"))?.value, (await near.get("homed", "kinds"))?.value], [3, 2]);
});

void test("a batch with other results reports the loss in its entries", async () => {
    const results = [{ status: 201 }, { status: 503, code: "stale_replica" }];
    const db = client(meeting(answer(200, { results })));
    const writes = ["hits", "homed"].map((table) => ({ table, key: "entries", patch: ONE }));
    const reports = (await db.batch(writes)).map((result) => result.session_lost);
    const statuses = (await db.batch(writes)).map((result) => result.status);
    assert.deepEqual({ reports, statuses }, { reports: [undefined, true], statuses: [200, 200] });
});

void test("the option goes on silently, or keeps waiting", async () => {
    assert.equal((await client({ on_session_loss: "continue" }).patch("hits", "option", ONE, NOW)).value, 1);
    const db = client({ on_session_loss: "wait" });
    await assert.rejects(db.get("hits", "stranded", NOW), KEPT);
    await assert.rejects(db.get("hits", "stranded", NOW), KEPT);
    assert.throws(() => client({ on_session_loss: "ignore" as "wait" }), TypeError);
});

void test("the session keeps the writes that reachable regions have", async () => {
    const db = client();
    await db.patch("hits", "kept", ONE, { consistency: "eventual" });
    await assert.rejects(db.get("hits", "kept", NOW), LOST);
    // The region without links lacks that write, so it cannot serve the session.
    await assert.rejects(client({ session: db.session, on_session_loss: "wait" }, [US]).get("hits", "kept", NOW), KEPT);
});

void test("a session that some region serves is kept", async () => {
    // The bound fails in every region, but the first still has the session's write.
    const db = client({}, [EU, US]);
    await assert.rejects(db.get("hits", "stranded", { max_staleness_ms: 1, ...NOW }), KEPT);
    assert.equal((await db.get("hits", "stranded", NOW))?.value, 1);
});

void test("the feed goes on, and leaves the report to a call that needs the session", async () => {
    const { next } = await near.changes("now");
    await near.patch("hits", "feed", ONE);
    const db = client();
    const feed = db.follow(next, { table: "hits" });
    assert.equal((await feed.next()).value?.key, "feed");
    await feed.return();
    assert.equal((await db.get("hits", "feed", { consistency: "eventual" }))?.value, 1);
    await assert.rejects(db.get("hits", "feed"), LOST);
    assert.equal((await db.get("hits", "feed"))?.value, 1);
});

void test("a late answer does not bring the lost write back", async () => {
    const late: Fault = async (send) => {
        const response = await send();
        await assert.rejects(db.get("hits", "late", NOW), LOST);
        return response;
    };
    const db = client(meeting(late));
    await db.patch("hits", "late", ONE, { consistency: "eventual" });
    assert.equal((await db.get("hits", "late", NOW))?.value, 1);
});

void test("a write that may have been forwarded is not applied without its session", async () => {
    const db = client(meeting(answer(504, { code: "forward_unanswered", outcome: "unknown" })));
    const error = await db.patch("hits", "forwarded", ONE, NOW).catch((error: unknown) => error);
    assert.ok(error instanceof OutcomeUnknown);
    await assert.rejects(db.get("hits", "forwarded", NOW), LOST);
    await assert.rejects(error.repeat(), OutcomeUnknown);
    assert.equal(await db.get("hits", "forwarded", NOW), null);
});

void test("a region that stays silent gets no further write", async () => {
    let writes = 0;
    // A browser gives no reason for a failure, so each write to that region would end in doubt.
    const likeBrowser: ClientOptions["fetch"] = (url, init) => {
        if (!url.startsWith(cluster.urls[US])) return fetch(url, init);
        if (init.method !== "GET") writes += 1;
        return Promise.reject(new TypeError("Failed to fetch"));
    };
    const db = client({ fetch: likeBrowser }, [US, EU]);
    await assert.rejects(db.patch("hits", "silent", ONE, NOW), OutcomeUnknown);
    await assert.rejects(db.patch("hits", "silent", ONE, NOW), LOST);
    assert.deepEqual([(await db.patch("hits", "silent", ONE)).value, writes], [1, 1]);
});

void test("a loss that a region declares is reported once", async () => {
    const writer = client({ session: "", ...meeting(drop) });
    assert.equal((await writer.patch("hits", "declared", ONE)).value, 1);
    await assert.rejects(writer.patch("hits", "declared", ONE), LOST);
    const reader = client({ session: "", ...meeting(drop) });
    await assert.rejects(reader.get("hits", "declared"), LOST);
    for (const db of [writer, reader, client({ session: "", on_session_loss: "wait", ...meeting(drop) })]) {
        assert.equal((await db.get("hits", "declared"))?.value, 1);
    }
});

void test("a table changes once a majority has agreed, and the session covers that", async () => {
    const db = client({ session: "", retry_ms: 60_000 });
    assert.deepEqual(await db.defineTable("labels", { type: "set" }), await db.table("labels"));
    await assert.rejects(client({ session: db.session, on_session_loss: "wait" }, [US]).get("labels", "a", NOW), KEPT);
    assert.equal((await db.alterTable("labels", { ttl_ms: 60_000 })).ttl_ms, 60_000);
    await db.dropTable("labels");
    await assert.rejects(db.table("labels"), { code: "no_such_table" });
});

void test("an agreed change passes its warning on", async () => {
    const pending = answer(503, { code: "definition_pending", outcome: "applied_locally", warning: "few copies" });
    const table = await client(meeting(pending)).alterTable("hits", { ttl_ms: 60_000 });
    assert.equal(table.warning, "few copies");
});

void test("new quorums and an undecided definition stay in doubt", async () => {
    const pending = (outcome: string) => client(meeting(answer(503, { code: "definition_pending", outcome })));
    const quorums = { strategy: { mode: "quorum", r: 1 } } as const;
    await assert.rejects(pending("applied_locally").alterTable("votes", quorums), OutcomeUnknown);
    await assert.rejects(pending("unknown").defineTable("hits", { type: "counter" }), OutcomeUnknown);
});

void test("eight tasks write through the loss of their region", async () => {
    const db = new Client(cluster.urls, { retry_ms: 1000 });
    const confirmed: string[] = [];
    const doubtful = new Map<string, OutcomeUnknown>();
    const reports: unknown[] = [];
    let isDead = false;

    /** Counts each key once, until five writes that began after the kill have succeeded. */
    async function write(task: number): Promise<void> {
        for (let number = 0, left = 5; left > 0 && reports.length <= 8; number += 1) {
            const key = `task${task}-${number}`;
            const isLate = isDead;
            try {
                await db.patch("hits", key, ONE);
                confirmed.push(key);
                if (isLate) left -= 1;
            } catch (error) {
                if (error instanceof OutcomeUnknown) doubtful.set(key, error);
                else if (error instanceof Refused) reports.push([error.code, error.session_lost]);
                else throw error;
            }
        }
    }

    const writers = Promise.all(Array.from({ length: 8 }, (_, task) => write(task)));
    await until(() => confirmed.length >= 40);
    await cluster.whileDead(US, () => {
        isDead = true;
        return writers;
    });
    assert.deepEqual(reports, [["stale_replica", true]]);

    for (const error of doubtful.values()) await error.repeat();
    await links("resume");
    const everywhere = { prefix: "task", consistency: "quorum", r: 3 } as const;
    const items = await eventually(() => take(new Client(cluster.urls[AP]).scan("hits", everywhere)));
    assert.deepEqual(
        new Map(items.map((item) => [item.key, item.value])),
        new Map([...confirmed, ...doubtful.keys()].map((key) => [key, 1])),
    );
});

void test("a refused certificate is named without a repetition", async (context) => {
    const secure = await demo("--secure", "--regions", "us-east");
    context.after(secure.stop);
    let requests = 0;
    const counted: ClientOptions["fetch"] = (url, init) => {
        requests += 1;
        return fetch(url, init);
    };
    const db = new Client(secure.urls, { fetch: counted });
    const untrusted = { name: "Unreachable", message: /NODE_EXTRA_CA_CERTS names the cluster's certificate authority/ };
    await assert.rejects(db.put("notes", "a", 1), untrusted);
    await assert.rejects(db.follow("now").next(), untrusted);
    assert.equal(requests, 2);

    // A region with such a certificate does not stop the calls to the others.
    assert.equal((await new Client([...secure.urls, cluster.urls[EU]]).table("hits")).name, "hits");

    const tls = { ca: readFileSync(secure.said("ca=")), servername: "other.example" };
    const misnamed = (url: string) => new Promise<Response>((_, reject) => get(url, tls).on("error", reject));
    await assert.rejects(new Client(secure.urls, { fetch: misnamed }).tables(), /for another host/);
});
