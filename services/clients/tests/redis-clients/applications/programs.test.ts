// These tests run RQ, django-cacheops, Laravel's queue and redis_exporter, unchanged, each as a program.

import assert from "node:assert/strict";
import { execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import type { TestContext } from "node:test";
import { promisify } from "node:util";
import { Redis } from "ioredis";
import { eventually } from "../../cluster.js";
import { type Database, FOLDER, HOMED, LOCAL, startSetups, url } from "./setups.js";

/** Only the exporter's test writes to this database. */
const MONITORED = 2;

const testInEach = await startSetups();

/** Runs a program of this folder, and returns the JSON that it prints. */
async function run(t: TestContext, program: string, ...args: string[]): Promise<unknown> {
    const { stdout } = await promisify(execFile)(program, args, { cwd: FOLDER, signal: t.signal });
    return JSON.parse(stdout);
}

function connect(t: TestContext, database: Database): Redis {
    const client = new Redis(database);
    t.after(() => client.disconnect());
    return client;
}

testInEach("RQ runs, delays, chains and retries jobs", HOMED, async (t, here, there) => {
    assert.deepEqual(await run(t, "python3", "rq_jobs.py", url(here), url(there)), {
        results: [42, 5, 3],
        error: "ZeroDivisionError",
        retries_left: 0,
        workers: ["ann"],
    });
});

testInEach("Laravel's queue runs, delays and retries jobs", HOMED, async (t, here, there) => {
    assert.deepEqual(await run(t, "php", "laravel.php", url(here), url(there)), {
        queued: 4,
        attempts: { "Zoë/plain": [1], delayed: [1], flaky: [1, 2], broken: [1, 2, 3] },
        failed: ["broken"],
    });
});

testInEach("django-cacheops shares a query's result, and drops it on a save", LOCAL, async (t, here, there) => {
    const folder = await mkdtemp(`${tmpdir()}/cacheops-`);
    t.after(() => rm(folder, { recursive: true }));
    const followers = here.port === there.port ? "0" : "1";
    const request = (database: Database, ...title: string[]) =>
        run(t, "python3", "cached_site.py", url(database), followers, `${folder}/site.db`, ...title);
    assert.deepEqual(await request(here, "first"), { titles: ["first"], queries: 1 });
    assert.deepEqual(await request(there), { titles: ["first"], queries: 0 });
    assert.deepEqual(await request(there, "second"), { titles: ["first", "second"], queries: 1 });
    assert.deepEqual(await request(here), { titles: ["first", "second"], queries: 0 });
});

async function scrape(address: string): Promise<Record<string, number>> {
    const text = await (await fetch(`http://${address}/metrics`)).text();
    return Object.fromEntries([...text.matchAll(/^redis_(.+) (\S+)$/gm)].map(([, name, value]) => [name, +value]));
}

testInEach("redis_exporter reports keys, memory, hits and clients", MONITORED, async (t, here, there) => {
    // The cluster reserves ten ports for each region, and nothing listens on the last.
    const address = `${there.host}:${there.port + 5}`;
    const args = [`--redis.addr=${url(there)}`, `--web.listen-address=${address}`];
    const exporter = spawn("prometheus-redis-exporter", args, { stdio: "ignore" });
    t.after(() => exporter.kill());
    await once(exporter, "spawn");

    await connect(t, here).multi().set("page", "text", "EX", 3600).rpush("mails", "a", "b").exec();
    const before = await eventually(async () => {
        const metrics = await scrape(address);
        assert.equal(metrics[`db_keys{db="db${MONITORED}"}`], 2);
        return metrics;
    });
    assert.deepEqual(await connect(t, there).mget("page", "page", "absent"), ["text", "text", null]);
    const after = await scrape(address);
    assert.equal(after.up, 1);
    assert.equal(after['exporter_last_scrape_error{err=""}'], 0);
    assert.equal(after[`db_keys_expiring{db="db${MONITORED}"}`], 1);
    assert.equal(after.keyspace_hits_total - before.keyspace_hits_total, 2);
    assert.equal(after.keyspace_misses_total - before.keyspace_misses_total, 1);
    assert.ok(after.memory_used_bytes > 0);
    // The exporter is a client too.
    const clients = here.port === there.port ? 3 : 2;
    await eventually(async () => assert.equal((await scrape(address)).connected_clients, clients));
});
