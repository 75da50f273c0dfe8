// A throwaway cluster for tests, under any runner. It needs Node and the `tombolo` binary.
//
// `tombolo test-cluster` owns the regions and their directory. It removes both when this process ends in any way.

/// <reference types="node" />

import { spawn } from "node:child_process";
import { Socket } from "node:net";
import { createInterface } from "node:readline";
import { Client } from "./client.js";
import type { ClientOptions } from "./shapes.js";

export interface ClusterOptions {
    /** Names that `tombolo demo --list` shows. The default is us-east, eu-west and ap-southeast. */
    regions?: readonly string[];
    /** The spaces to create, by name. */
    spaces?: Record<string, SpaceGoal>;
    /** Further settings of every region, as TOML. */
    settings?: string;
    /** Requires access tokens or JWTs, over plain HTTP. */
    tokens?: boolean;
    /** Requires TLS, and tokens too. */
    tls?: boolean;
    /** With "real", the links have the latency between the real places. */
    wan?: "none" | "real";
    /** The range in which free ports are found. The default is TOMBOLO_TEST_PORTS, or "10000-19999". */
    ports?: string;
    /** The default is TOMBOLO_BIN, or `tombolo` in the PATH. */
    binary?: string;
}

/** The body of `PUT /v1/spaces/NAME`. */
export interface SpaceGoal {
    regions?: readonly string[];
    witness?: string | null;
    outside?: "relay" | "refuse";
}

export interface TestRegion {
    name: string;
    url: string;
    admin_url: string;
    redis_url: string;
    /** It is null after `stop` and `kill`. */
    pid: number | null;
}

interface Description {
    regions: TestRegion[];
    directory: string;
    token: string | null;
    ca: string | null;
}

/** The cluster did not start, or could not do what a test asked. */
export class ClusterError extends Error {
    override name = "ClusterError";
}

interface Supervisor {
    ask(command: object): Promise<unknown>;
    close(): Promise<void>;
}

/** Runs `tombolo test-cluster`, which answers each line with a line. It keeps Node alive only during a call. */
function supervise(binary: string): Supervisor {
    // In a process group of its own, it survives a kill of the runner's group, and cleans up.
    const child = spawn(binary, ["test-cluster"], { detached: true, stdio: ["pipe", "pipe", "inherit"] });
    const lines = createInterface(child.stdout)[Symbol.asyncIterator]();
    const ended = new Promise<string>((resolve) => {
        child.on("error", ({ message }) => {
            resolve(`Cannot run "${binary}" (${message}); put tombolo in the PATH, or name it in TOMBOLO_BIN`);
        });
        child.on("close", (code, signal) => {
            if (code === 2) resolve(`"${binary}" lacks the command test-cluster; upgrade it`);
            else resolve(code === 0 ? "The cluster is closed" : `The cluster has ended (${String(code ?? signal)})`);
        });
    });
    // A write fails only if the process has ended, and `ended` gives the cause.
    child.stdin.on("error", () => undefined);
    const handles = child.stdout instanceof Socket ? [child, child.stdout] : [child];
    let calls = 0;

    async function keepingAlive<T>(promise: Promise<T>): Promise<T> {
        if (calls++ === 0) for (const handle of handles) handle.ref();
        try {
            return await promise;
        } finally {
            if (--calls === 0) for (const handle of handles) handle.unref();
        }
    }

    return {
        async ask(command) {
            child.stdin.write(`${JSON.stringify(command)}\n`);
            const line = await keepingAlive(lines.next());
            if (line.done) throw new ClusterError(await keepingAlive(ended));
            const answer = JSON.parse(line.value) as { error?: string };
            if (answer.error) throw new ClusterError(answer.error);
            return answer;
        },
        async close() {
            child.stdin.end();
            await keepingAlive(ended);
        },
    };
}

/** Starts a cluster on free ports, and waits until its regions are linked. */
export async function startCluster({ binary, ...options }: ClusterOptions = {}): Promise<TestCluster> {
    const supervisor = supervise(binary ?? (process.env.TOMBOLO_BIN || "tombolo"));
    try {
        return new TestCluster(supervisor, (await supervisor.ask(options)) as Description);
    } catch (error) {
        await supervisor.close();
        throw error;
    }
}

export type { TestCluster };

/** A running cluster. It executes its calls one after the other. */
class TestCluster {
    /** The API listeners, in the order of the regions. */
    readonly urls: string[];
    /** It holds each region's data, REGION.toml and REGION.log. */
    readonly directory: string;
    /** An administrator's token, with the option `tokens` or `tls`. */
    readonly token: string | undefined;
    /** The PEM file of the CA, with the option `tls`. */
    readonly ca: string | undefined;
    readonly #supervisor: Supervisor;
    #regions: TestRegion[];

    constructor(supervisor: Supervisor, { regions, directory, token, ca }: Description) {
        this.#supervisor = supervisor;
        this.#regions = regions;
        this.urls = regions.map((region) => region.url);
        this.directory = directory;
        this.token = token ?? undefined;
        this.ca = ca ?? undefined;
    }

    get regions(): readonly TestRegion[] {
        return this.#regions;
    }

    region(name: string): TestRegion {
        const found = this.#regions.find((region) => region.name === name);
        if (!found) throw new ClusterError(`the cluster has no region "${name}"`);
        return found;
    }

    /** Returns a new client of one region, or of all. It is an administrator, unless `options` has a token. */
    client(region?: string, options: ClientOptions = {}): Client {
        const urls = region === undefined ? this.urls : this.region(region).url;
        return new Client(urls, { token: this.token, ...options });
    }

    /** Returns a JWT that the regions accept. `iss`, `aud` and `exp` have defaults. */
    async signJwt(claims: Record<string, unknown>): Promise<string> {
        return ((await this.#supervisor.ask({ sign_jwt: claims })) as { jwt: string }).jwt;
    }

    /** Creates or changes a space, and waits until it is active. */
    putSpace(name: string, goal: SpaceGoal): Promise<void> {
        return this.#execute({ put_spaces: { [name]: goal } });
    }

    /** Cuts the link between two regions, or all links of one. Clients still reach both. */
    cut(region: string, peer?: string): Promise<void> {
        return this.#execute({ cut: peer === undefined ? [region] : [region, peer] });
    }

    /** Heals one link, those of one region, or all, and waits until they are up. */
    heal(region?: string, peer?: string): Promise<void> {
        return this.#execute({ heal: [region, peer].filter((end) => end !== undefined) });
    }

    /** Shuts a region down in order. */
    stop(region: string): Promise<void> {
        return this.#execute({ stop: region });
    }

    /** Ends a region as a crash does. */
    kill(region: string): Promise<void> {
        return this.#execute({ kill: region });
    }

    /** Starts a region again, with its data and ports. A running one is stopped first. */
    restart(region: string): Promise<void> {
        return this.#execute({ restart: region });
    }

    /** Waits until all running regions have the same data and access tokens. */
    converged({ timeout_ms = 30_000 } = {}): Promise<void> {
        return this.#execute({ converged: { timeout_ms } });
    }

    /** Ends the regions, and deletes their data. */
    close(): Promise<void> {
        return this.#supervisor.close();
    }

    async #execute(command: object): Promise<void> {
        this.#regions = ((await this.#supervisor.ask(command)) as Description).regions;
    }
}
