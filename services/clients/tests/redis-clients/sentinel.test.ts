// Clients that list the regions as their sentinels go on when their region is killed.

import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { createInterface } from "node:readline";
import { test, type TestContext } from "node:test";
import { Redis } from "ioredis";
import { createSentinel } from "redis";
import { Cluster, EU } from "../cluster.js";

/** Adds a member to the set `writers`, and returns the region that has answered. */
type Writer = (phase: string) => Promise<string | undefined>;

const cluster = await Cluster.start();
const sentinels = cluster.urls.map((url) => ({ host: "127.0.0.1", port: Number(new URL(url).port) + 3 }));
const regionOf = (info: string) => /tombolo_region:(\S+)/.exec(info)?.[1];

function ioredis(t: TestContext): Writer {
    const client = new Redis({ name: "any-name", sentinels });
    t.after(() => client.disconnect());
    return async (phase) => {
        await client.sadd("writers", `ioredis ${phase}`);
        return regionOf(await client.info());
    };
}

async function nodeRedis(t: TestContext): Promise<Writer> {
    const client = createSentinel({ name: "another-name", sentinelRootNodes: [...sentinels] });
    // It reports each sentinel that it cannot reach.
    client.on("error", (error) => t.diagnostic(String(error)));
    t.after(() => client.destroy());
    await client.connect();
    return async (phase) => {
        await client.sAdd("writers", `node-redis ${phase}`);
        return regionOf(await client.info());
    };
}

function redisPy(t: TestContext): Writer {
    const ports = sentinels.map(({ port }) => String(port));
    const child = spawn("python3", ["-m", "sentinel_client", ...ports], { stdio: ["pipe", "pipe", "inherit"] });
    t.after(() => child.kill());
    const lines = createInterface(child.stdout)[Symbol.asyncIterator]();
    return async (phase) => {
        child.stdin.write(`${phase}\n`);
        return String((await lines.next()).value);
    };
}

void test("redis-py, ioredis and node-redis move to the next region by Sentinel alone", async (t) => {
    const writers = [redisPy(t), ioredis(t), await nodeRedis(t)];
    for (const write of writers) assert.equal(await write("before"), "us-east");
    await cluster.converged();
    await cluster.running.kill("us-east");
    for (const write of writers) assert.equal(await write("after"), "eu-west");
    const { value } = await cluster.api<{ value: string[] }>(EU, "GET", "/v1/tables/redis-0/items/writers");
    assert.equal(value.length, 2 * writers.length);
});
