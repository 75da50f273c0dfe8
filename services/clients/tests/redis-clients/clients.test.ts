// These tests run Redis's tools and libraries, unchanged, against one demo.

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { once } from "node:events";
import type { AddressInfo } from "node:net";
import { test, type TestContext } from "node:test";
import { RedisStore } from "connect-redis";
import express from "express";
import session from "express-session";
import { Redis } from "ioredis";
import { RateLimiterRedis, RateLimiterRes } from "rate-limiter-flexible";
import { createClient, WatchError } from "redis";
import { AP, Cluster, EU, eventually, US } from "../cluster.js";

declare module "express-session" {
    interface SessionData {
        user: string;
    }
}

const HOST = "127.0.0.1";
/** The database that has a home. */
const HOMED = 1;

const cluster = await Cluster.start();
const ports = cluster.urls.map((url) => Number(new URL(url).port) + 3);
await cluster.api(US, "PUT", `/v1/tables/redis-${HOMED}`, {
    type: "redis",
    consistency: "strong",
    strategy: { mode: "leader_follower", home: "eu-west", acks: "semi_sync" },
});
for (const region of [US, EU, AP]) await eventually(() => cluster.api(region, "GET", `/v1/tables/redis-${HOMED}`));

function tool(program: string, region: number, args: string[], input?: string): string {
    return execFileSync(program, ["-h", HOST, "-p", String(ports[region]), ...args], { input, encoding: "utf8" });
}

function ioredis(t: TestContext, region: number, db = 0): Redis {
    const client = new Redis(ports[region], HOST, { db });
    t.after(() => client.disconnect());
    return client;
}

function nodeRedis(t: TestContext, region: number) {
    const client = createClient({ url: `redis://${HOST}:${ports[region]}` });
    t.after(() => client.destroy());
    return client.connect();
}

/** Serves a site that keeps its sessions in one region. */
async function site(t: TestContext, region: number) {
    const store = new RedisStore({ client: await nodeRedis(t, region) });
    const server = express()
        .use(session({ store, secret: "secret", resave: false, saveUninitialized: false }))
        .get("/login", (request, response) => response.send((request.session.user = "ann")))
        .get("/user", (request, response) => response.send(request.session.user ?? "nobody"))
        .get("/logout", (request, response) => request.session.destroy(() => response.send("bye")))
        .listen(0, HOST);
    t.after(() => server.close());
    await once(server, "listening");
    return { store, url: `http://${HOST}:${(server.address() as AddressInfo).port}` };
}

void test("redis-cli writes, loads and scans", async () => {
    assert.equal(tool("redis-cli", US, [], "HSET cli:a name ann\nWAIT 2 0\n"), "1\n2\n");
    assert.equal(tool("redis-cli", EU, ["--json", "HGETALL", "cli:a"]), '{"name":"ann"}\n');
    assert.match(tool("redis-cli", EU, ["--pipe"], "INCR cli:b\r\n".repeat(500)), /^errors: 0, replies: 500$/m);
    await cluster.converged();
    assert.equal(tool("redis-cli", AP, ["GET", "cli:b"]), "500\n");
    const scanned = tool("redis-cli", AP, ["--scan", "--pattern", "cli:*"]);
    assert.deepEqual(scanned.trim().split("\n").sort(), ["cli:a", "cli:b"]);
});

void test("redis-benchmark finishes its default tests", async () => {
    const report = tool("redis-benchmark", US, ["-n", "200", "--csv"]);
    assert.equal(
        report.match(/(?<=^")[A-Z]\w+/gm)?.join(" "),
        "PING_INLINE PING_MBULK SET GET INCR LPUSH RPUSH LPOP RPOP SADD HSET SPOP ZADD ZPOPMIN " +
            "LPUSH LRANGE_100 LRANGE_300 LRANGE_500 LRANGE_600 MSET",
    );
    await cluster.converged();
    assert.equal(tool("redis-cli", EU, [], "GET counter:__rand_int__\nLLEN mylist\n"), "200\n200\n");
});

void test("ioredis commits, runs a script, and hears another region", async (t) => {
    const [us, eu, listener] = [US, EU, AP].map((region) => ioredis(t, region));
    const bytes = Buffer.from([0, 255, 13, 10]);
    assert.deepEqual(await us.multi().set("io:bytes", bytes).zadd("io:board", 2, "ann", 1.5, "bob").exec(), [
        [null, "OK"],
        [null, 2],
    ]);
    assert.equal(await us.wait(2, 0), 2);
    assert.deepEqual(await eu.getBuffer("io:bytes"), bytes);
    assert.deepEqual(await eu.eval("return redis.call('ZPOPMIN', KEYS[1])", 1, "io:board"), ["bob", "1.5"]);
    await listener.subscribe("news");
    const heard = once(listener, "message");
    assert.equal(await us.publish("news", "hello"), 0);
    assert.deepEqual(await heard, ["news", "hello"]);
});

void test("node-redis watches and pops the writes of another region", async (t) => {
    const [us, eu] = await Promise.all([US, EU].map((region) => nodeRedis(t, region)));
    await us.watch("node:user");
    assert.equal(await eu.hSet("node:user", { name: "ann", age: 30 }), 2);
    assert.equal(await eu.wait(2, 0), 2);
    await assert.rejects(us.multi().del("node:user").exec(), WatchError);
    assert.deepEqual({ ...(await us.hGetAll("node:user")) }, { name: "ann", age: "30" });
    const popped = us.blPop("node:jobs", 0);
    await eu.rPush("node:jobs", "first");
    assert.deepEqual(await popped, { key: "node:jobs", element: "first" });
});

void test("a login and a logout of connect-redis hold in another region", async (t) => {
    const [us, eu] = await Promise.all([US, EU].map((region) => site(t, region)));
    const login = await fetch(`${us.url}/login`);
    assert.equal(await login.text(), "ann");
    const headers = { Cookie: login.headers.getSetCookie()[0].split(";")[0] };
    const visit = async (url: string) => {
        await cluster.converged();
        return (await fetch(url, { headers })).text();
    };
    assert.equal(await visit(`${eu.url}/user`), "ann");
    assert.equal(await eu.store.length(), 1);
    assert.equal(await visit(`${eu.url}/logout`), "bye");
    assert.equal(await visit(`${us.url}/user`), "nobody");
    assert.equal(await us.store.length(), 0);
});

function limiters(t: TestContext, db: number): RateLimiterRedis[] {
    const limit = { points: 5, duration: 3600 };
    return [US, EU, AP].map((region) => new RateLimiterRedis({ storeClient: ioredis(t, region, db), ...limit }));
}

void test("with a home, rate-limiter-flexible grants exactly its points", async (t) => {
    const hits = limiters(t, HOMED).flatMap((limiter) => [1, 2, 3].map(() => limiter.consume("bob")));
    const granted: number[] = [];
    for (const hit of await Promise.allSettled(hits)) {
        if (hit.status === "fulfilled") granted.push(hit.value.consumedPoints);
        else assert.ok(hit.reason instanceof RateLimiterRes, String(hit.reason));
    }
    assert.deepEqual(granted.sort(), [1, 2, 3, 4, 5]);
});

void test("redis-py, Django and Celery pass the tests of libraries.py", () => {
    const env = { ...process.env, REDIS_URLS: ports.map((port) => `redis://${HOST}:${port}`).join(" ") };
    execFileSync("python3", ["-m", "unittest", "libraries"], { env, encoding: "utf8", timeout: 240_000 });
});

// This test is the last, so that no other meets a link that is still down.
void test("rate-limiter-flexible adds up the hits of both sides of a partition", async (t) => {
    const [us, eu, ap] = limiters(t, 0);
    await cluster.whileCutOff(AP, async () => {
        assert.equal((await us.consume("ann", 2)).consumedPoints, 2);
        assert.equal((await ap.consume("ann", 3)).consumedPoints, 3);
    });
    await cluster.converged();
    await assert.rejects(eu.consume("ann"), { consumedPoints: 6, remainingPoints: 0 });
});
