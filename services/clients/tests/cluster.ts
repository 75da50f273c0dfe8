// The cluster of `tombolo/testing`, with plain requests, and with faults that last for one piece of work.

import assert from "node:assert/strict";
import { after } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import PouchDB from "pouchdb-core";
import { type ClusterOptions, startCluster, type TestCluster } from "tombolo/testing";

export const [US, EU, AP] = [0, 1, 2];
export const NAMES = ["us-east", "eu-west", "ap-southeast"];
const PATIENCE_MS = 60_000;
/** A plain request is sent once, so a region must wait for a peer that a busy machine has stalled. */
const PATIENT_SETTINGS = `replication.definition_timeout_ms = ${PATIENCE_MS}
replication.forward_timeout_ms = ${PATIENCE_MS}`;

/** Requests that a library has sent and does not await. A cluster lets them finish before it ends a region. */
export const unawaited = new Set<Promise<unknown>>();

/** Repeats `check` until it passes. At the deadline it throws the last failure. */
export async function eventually<T>(check: () => Promise<T> | T, patienceMs = PATIENCE_MS): Promise<T> {
    const deadline = performance.now() + patienceMs;
    for (;;) {
        try {
            return await check();
        } catch (error) {
            if (performance.now() > deadline) throw error;
            await sleep(20);
        }
    }
}

/** Sends JSON. Unlike Node's own fetch, PouchDB's trusts the authorities of the global agent. */
export function send(method: string, url: string, body?: unknown, token?: string): Promise<Response> {
    const headers = { "Content-Type": "application/json", ...(token && { Authorization: `Bearer ${token}` }) };
    return PouchDB.fetch(url, { method, headers, body: JSON.stringify(body) });
}

/** Sends a request that must succeed, and returns the answer. */
export async function call<T>(method: string, url: string, body?: unknown, token?: string): Promise<T> {
    const response = await send(method, url, body, token);
    const text = await response.text();
    assert.ok(response.ok, `${method} ${url}: ${response.status} ${text}`);
    return JSON.parse(text || "null") as T;
}

/** Running regions, which may be of an earlier release. */
export class Regions {
    constructor(
        readonly urls: string[],
        readonly directory: string,
        readonly token?: string,
    ) {}

    api<T>(region: number, method: string, path: string, body?: unknown): Promise<T> {
        return call(method, this.urls[region] + path, body, this.token);
    }

    admin<T>(region: number, method: string, path: string, body?: unknown): Promise<T> {
        const url = this.urls[region].replace(/\d+$/, (port) => String(Number(port) + 1));
        return call(method, url + path, body, this.token);
    }
}

export class Cluster extends Regions {
    /** Starts regions that wait long for their peers, and stop after the file's last test. */
    static start(options: ClusterOptions = {}): Promise<Cluster> {
        return Cluster.startImpatient({ ...options, settings: `${PATIENT_SETTINGS}\n${options.settings ?? ""}` });
    }

    /** Starts regions with the usual timeouts, for tests that wait for one to pass. */
    static async startImpatient(options?: ClusterOptions): Promise<Cluster> {
        const running = await startCluster(options);
        after(async () => {
            await Promise.allSettled(unawaited);
            await running.close();
        });
        return new Cluster(running);
    }

    private constructor(readonly running: TestCluster) {
        super(running.urls, running.directory, running.token);
    }

    /** Waits for equal version vectors. The digests must then be equal at once. */
    async converged(): Promise<void> {
        const read = (region: number) =>
            this.admin<{ version_vector: object; digest: string }>(region, "GET", "/v1/digests");
        const states = await eventually(async () => {
            const states = await Promise.all([US, EU, AP].map(read));
            for (const state of states) assert.deepEqual(state.version_vector, states[US].version_vector);
            return states;
        });
        for (const state of states) assert.equal(state.digest, states[US].digest, "equal vectors, unequal digests");
    }

    /** Runs `work` while a region has no links. */
    async whileCutOff<T>(region: number, work: () => Promise<T>): Promise<T> {
        const peers = NAMES.filter((name) => name !== NAMES[region]);
        for (const peer of peers) await this.admin(region, "POST", `/v1/links/${peer}/pause`);
        try {
            return await work();
        } finally {
            for (const peer of peers) await this.admin(region, "POST", `/v1/links/${peer}/resume`);
        }
    }

    /** Kills a region, runs `work`, and starts the region again. */
    async whileDead(region: number, work: () => unknown): Promise<void> {
        await Promise.allSettled(unawaited);
        await this.running.kill(NAMES[region]);
        try {
            await work();
        } finally {
            await this.running.restart(NAMES[region]);
        }
    }

    /** Runs `work` while a region's process stands still. Its connections stay open. */
    async whileFrozen(region: number, work: () => unknown): Promise<void> {
        const { pid } = this.running.region(NAMES[region]);
        assert.ok(pid, `${NAMES[region]} does not run`);
        process.kill(pid, "SIGSTOP");
        try {
            await work();
        } finally {
            process.kill(pid, "SIGCONT");
        }
    }

    /** Kills a region and starts it again. */
    crash(region: number): Promise<void> {
        return this.whileDead(region, () => undefined);
    }
}
