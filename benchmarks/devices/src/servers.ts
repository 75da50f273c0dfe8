// Starts the servers on loopback. They and their data end with this process.

import assert from "node:assert/strict";
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { type AddressInfo, createServer } from "node:net";
import { resolve } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";

const HOST = "127.0.0.1";
const WORK = resolve(import.meta.dirname, "..");
const PEERS = `${WORK}/peers/node_modules`;
const PATIENCE_MS = 60_000;
const MS_PER_TICK = 10;

export interface Server {
    url: string;
    /** Returns the processor time of the whole process so far. */
    cpuMs: () => number;
}

const data = mkdtempSync(`${WORK}/data-`);
const children: ChildProcess[] = [];
for (const signal of ["SIGINT", "SIGTERM"]) process.on(signal, () => process.exit(1));
process.on("exit", () => {
    for (const child of children) child.kill("SIGKILL");
    rmSync(data, { recursive: true, maxRetries: 5 });
});

/** Starts one region with default settings. */
export async function tombolo(binary: string): Promise<Server> {
    const [api, admin, replication] = await freePorts(3);
    const settings = `
        region = { name = "us-east", data_dir = "tombolo" }
        listen = { api = "${HOST}:${api}", admin = "${HOST}:${admin}", replication = "${HOST}:${replication}" }
        log = { level = "error" }`;
    writeFileSync(`${data}/tombolo.toml`, settings);
    return start([resolve(binary), "serve", "--config", "tombolo.toml"], api, "/readyz");
}

export async function pouchdbServer(): Promise<Server> {
    const [port] = await freePorts(1);
    writeFileSync(`${data}/config.json`, JSON.stringify({ log: { level: "error" } }));
    const options = ["--host", HOST, "--port", port, "--dir", "pouchdb", "--no-stdout-logs"];
    return start([process.execPath, `${PEERS}/pouchdb-server/bin/pouchdb-server`, ...options], port, "/");
}

export async function yWebsocketServer(): Promise<Server> {
    const [port] = await freePorts(1);
    return start([process.execPath, `${PEERS}/@y/websocket-server/src/server.js`], port, "/", { HOST, PORT: port });
}

/** Lets the servers exit by themselves. Only then does an instrumented binary write its profile. */
export async function stopServers(): Promise<void> {
    for (const child of children) {
        child.removeAllListeners("exit").kill("SIGTERM");
        await once(child, "exit", { signal: AbortSignal.timeout(PATIENCE_MS) });
    }
}

/** Sends a request that must succeed, and returns the answer. */
export async function call<T>(method: string, url: string, body?: unknown): Promise<T> {
    const headers = { "Content-Type": "application/json", Prefer: "return=minimal" };
    const response = await fetch(url, { method, headers, body: JSON.stringify(body) });
    const text = await response.text();
    assert.ok(response.ok, `${method} ${url}: ${response.status} ${text}`);
    return JSON.parse(text) as T;
}

export async function waitFor(what: string, condition: () => Promise<boolean> | boolean): Promise<void> {
    const deadline = performance.now() + PATIENCE_MS;
    while (!(await condition())) {
        assert.ok(performance.now() < deadline, `Timed out waiting for ${what}`);
        await sleep(50);
    }
}

async function start(command: string[], port: string, probe: string, env = {}): Promise<Server> {
    const child = spawn(command[0], command.slice(1), { cwd: data, env, stdio: ["ignore", "ignore", "inherit"] });
    children.push(child.on("exit", () => assert.fail(`${command.join(" ")} has ended`)));
    const url = `http://${HOST}:${port}`;
    await waitFor(command.join(" "), () =>
        fetch(url + probe).then(
            ({ ok }) => ok,
            () => false,
        ),
    );
    const cpuMs = () => {
        const [user, system] = readFileSync(`/proc/${String(child.pid)}/stat`, "utf8")
            .split(") ")[1]
            .split(" ")
            .slice(11);
        return (Number(user) + Number(system)) * MS_PER_TICK;
    };
    return { url, cpuMs };
}

async function freePorts(count: number): Promise<string[]> {
    const listeners = Array.from({ length: count }, () => createServer().listen(0, HOST));
    await Promise.all(listeners.map((listener) => once(listener, "listening")));
    const ports = listeners.map((listener) => String((listener.address() as AddressInfo).port));
    await Promise.all(listeners.map((listener) => once(listener.close(), "close")));
    return ports;
}
