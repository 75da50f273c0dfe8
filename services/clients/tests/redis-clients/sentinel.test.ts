// Clients that list the regions as their sentinels go on when their region is killed or frozen.

import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { createInterface } from "node:readline";
import { test, type TestContext } from "node:test";
import { Redis } from "ioredis";
import { createSentinel, type RedisSentinelOptions } from "redis";
import { AP, Cluster, EU, eventually, US } from "../cluster.js";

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

async function nodeRedis(t: TestContext, options: RedisSentinelOptions): Promise<Writer> {
    const client = createSentinel(options);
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

/** Makes node-redis name us-east and ask the sentinel of `first`. It waits until the client is in us-east. */
async function nodeRedisOfUs(t: TestContext, first: number, options?: Partial<RedisSentinelOptions>): Promise<Writer> {
    const sentinelRootNodes = [...sentinels.slice(first), ...sentinels.slice(0, first)];
    const write = await nodeRedis(t, { name: "us-east", sentinelRootNodes, ...options });
    await awaitRegion(write, "us-east");
    return write;
}

function awaitRegion(write: Writer, region: string): Promise<void> {
    return eventually(async () => assert.equal(await write("before"), region));
}

void test("node-redis stays in its region while its sentinel is cut off", async (t) => {
    const sentinel = new Redis(sentinels[AP]);
    t.after(() => sentinel.disconnect());
    const awaitHeard = (count: number) =>
        eventually(async () => {
            const others = (await sentinel.call("SENTINEL", "SENTINELS", "us-east")) as string[][];
            assert.equal(others.filter((fields) => fields.includes("sentinel")).length, count);
        });
    await awaitHeard(2);
    const connected = await nodeRedisOfUs(t, AP);
    await cluster.whileCutOff(AP, async () => {
        await awaitHeard(0);
        const late = await nodeRedisOfUs(t, AP);
        for (const write of [connected, late]) assert.equal(await write("before"), "us-east");
    });
    await awaitHeard(2);
});

void test("node-redis leaves a frozen region and returns, with timeouts if that is its sentinel", async (t) => {
    const sentinelClientOptions = { pingInterval: 1000, socket: { socketTimeout: 3000 } };
    const writers = [await nodeRedisOfUs(t, EU), await nodeRedisOfUs(t, US, { sentinelClientOptions })];
    await cluster.whileFrozen(US, async () => {
        for (const write of writers) await awaitRegion(write, "ap-southeast");
    });
    for (const write of writers) await awaitRegion(write, "us-east");
});

void test("redis-py, ioredis and node-redis move to the next region by Sentinel alone", async (t) => {
    const options = { name: "another-name", sentinelRootNodes: [...sentinels] };
    const writers = [redisPy(t), ioredis(t), await nodeRedis(t, options)];
    for (const write of writers) assert.equal(await write("before"), "us-east");
    await cluster.converged();
    await cluster.running.kill("us-east");
    for (const write of writers) assert.equal(await write("after"), "eu-west");
    const { value } = await cluster.api<{ value: string[] }>(EU, "GET", "/v1/tables/redis-0/items/writers");
    assert.equal(value.length, 2 * writers.length);
});
