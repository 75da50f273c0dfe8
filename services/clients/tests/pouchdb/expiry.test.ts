// These tests let checkpoints expire.
//
// A pause as long as the retention lets a checkpoint in use expire, so the retention is far longer than any request.

import assert from "node:assert/strict";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import PouchDB from "pouchdb-core";
import { AP, call, Cluster, eventually, send } from "../cluster.js";
import { assertSame, create, type Database, device, documents, edit, LIVE, remote } from "./databases.js";

const RETENTION_MS = 12_000;
/** An idle checkpoint expires within this time. */
const PERIOD_MS = 2 * RETENTION_MS;
const settings = `changes.checkpoint_retention_s = ${RETENTION_MS / 1_000}`;
const cluster = await Cluster.start({ settings });

/** Opens a database, and records the sequences from which its feed is read. */
function observed(url: string): { db: Database; since: (string | null)[] } {
    const since: (string | null)[] = [];
    const db = remote(url, {
        fetch: (target, init) => {
            const { pathname, searchParams } = new URL(target as string);
            if (pathname.endsWith("/_changes")) since.push(searchParams.get("since"));
            return PouchDB.fetch(target, init);
        },
    });
    return { db, since };
}

/** Counts the local documents that regions have deleted as idle. A read of one would renew it. */
async function expired(): Promise<number> {
    let count = 0;
    for (const url of cluster.urls) {
        const admin = url.replace(/\d+$/, (port) => String(Number(port) + 1));
        const metrics = await (await send("GET", `${admin}/metrics`)).text();
        count += Number(/^tombolo_couch_checkpoints_expired_total\S* (\d+)/m.exec(metrics)?.[1]);
    }
    return count;
}

/** Syncs, and returns the number of documents that the push has offered. */
async function offered(phone: Database, db: Database): Promise<number> {
    let count = 0;
    const counting = remote(db.name, {
        fetch: (target, init) => {
            if ((target as string).includes("/_revs_diff")) {
                count += Object.keys(JSON.parse(init?.body as string) as object).length;
            }
            return PouchDB.fetch(target, init);
        },
    });
    await phone.replicate.to(counting);
    return count;
}

/** Waits until a region has deleted a local document. Unlike a read, a refused creation does not renew it. */
async function awaitDeletion(url: string): Promise<void> {
    const { rev } = await eventually(() => call<{ rev: string }>("PUT", url, {}));
    await call("DELETE", `${url}?rev=${rev}`);
}

/** Repeats `use` for one period. */
async function keepUsing(use: () => Promise<unknown>): Promise<void> {
    const until = performance.now() + PERIOD_MS;
    while (performance.now() < until) {
        await use();
        await sleep(200);
    }
}

void test("idle checkpoints expire, and a device that returns misses nothing", async () => {
    const [us, eu, ap] = await create(cluster, "notes");
    const away = device();
    await us.put({ _id: "_local/own", theme: "dark" });
    await us.bulkDocs(documents("server", 3));
    await away.bulkDocs(documents("away", 3));
    const checkpoints = new Set<string>();
    const recording = remote(us.name, {
        fetch: (target, init) => {
            if (init?.method === "PUT" && (target as string).includes("/_local/")) checkpoints.add(target as string);
            return PouchDB.fetch(target, init);
        },
    });
    await away.sync(recording);
    await edit(away, "away0000", { n: 7 });
    await edit(us, "server0000", { _deleted: true });

    assert.equal(checkpoints.size, 2);
    for (const url of checkpoints) await awaitDeletion(url);
    await eventually(async () => assert.ok((await expired()) >= 2));
    const returned = observed(us.name);
    await away.replicate.from(returned.db);
    assert.equal(returned.since[0], "0");
    assert.equal(await offered(away, us), 6);
    await eventually(() => assertSame(away, us, eu, ap));
    assert.equal((await eu.get("_local/own")).theme, "dark");
});

void test("the checkpoints of a device that polls and of a live sync stay", async () => {
    const [us, eu] = await create(cluster, "polled");
    const [watched] = await create(cluster, "watched");
    for (const db of [us, watched]) await db.bulkDocs(documents("server", 3));

    const polling = device();
    const live = device();
    await live.sync(watched);
    await live.sync(watched);
    const sync = live.sync(watched, LIVE);
    try {
        await polling.sync(us);
        await polling.sync(us);
        await cluster.converged();
        // This device reads its checkpoints in another region than the one that has written them.
        const poller = observed(eu.name);
        await keepUsing(async () => {
            await polling.replicate.from(poller.db);
            assert.equal(await offered(polling, eu), 0);
        });
        assert.ok(!poller.since.includes("0"));
    } finally {
        sync.cancel();
    }
    const viewer = observed(watched.name);
    await live.replicate.from(viewer.db);
    assert.ok(!viewer.since.includes("0"));
    assert.equal(await offered(live, watched), 0);
});

void test("no checkpoint expires while a member is away", async () => {
    const [us, , ap] = await create(cluster, "cut");
    await us.put({ _id: "note" });

    const phone = device();
    await phone.replicate.from(us);
    await cluster.converged();
    const poller = observed(ap.name);
    const poll = async () => {
        await phone.replicate.from(poller.db);
    };
    await cluster.whileCutOff(AP, () => keepUsing(poll));
    const resumed = observed(us.name);
    await phone.replicate.from(poller.db);
    await cluster.converged();
    await phone.replicate.from(resumed.db);
    assert.ok(![...poller.since, ...resumed.since].includes("0"));
});
