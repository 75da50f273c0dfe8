// These tools run a demo or the shop for a test, and kill regions.

import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { connect } from "node:net";
import { createInterface } from "node:readline";
import { setTimeout as sleep } from "node:timers/promises";

export interface Running {
    urls: string[];
    pids: number[];
    /** Returns the rest of the line that begins with `start`. */
    said: (start: string) => string;
    stop: () => Promise<unknown>;
}

/** Starts a program that prints a line for each region, and waits for the line that begins with `last`. */
export async function start(program: string, args: string[], last: string): Promise<Running> {
    const child = spawn(program, args, { stdio: ["pipe", "pipe", "inherit"] });
    process.on("exit", () => child.kill("SIGINT"));
    const ended = once(child, "exit");
    const lines: string[] = [];
    for await (const line of createInterface(child.stdout)) {
        lines.push(line);
        if (!line.startsWith(last)) continue;
        const regions = [...lines.join("\n").matchAll(/^region (\S+) pid=(\d+)/gm)];
        return {
            urls: regions.map((region) => region[1]),
            pids: regions.map((region) => Number(region[2])),
            said: (start) => lines.find((line) => line.startsWith(start))?.slice(start.length) ?? "",
            stop: () => (child.kill("SIGINT"), ended),
        };
    }
    throw new Error(`${program} ended before it was ready`);
}

const demoScript = (origins: string[]) => `
import signal, sys
from demo import demo
signal.signal(signal.SIGINT, lambda *_: sys.exit())
with demo("--wan", "none", *sys.argv[1:], origins=${JSON.stringify(origins)}) as cluster:
    for url, pid in zip(cluster.urls, cluster.pids):
        print(f"region {url} pid={pid}")
    print(f"data={cluster.data}", f"ca={cluster.ca}", f"token={cluster.token}", "ready", sep="\\n", flush=True)
    sys.stdin.read()
`;

/** Starts a demo that pages of any origin may call. It also ends if the test's process does. */
export function demo(...args: string[]): Promise<Running> {
    return start("python3", ["-c", demoScript(["*"]), ...args], "ready");
}

/** Starts a demo that only its own pages may call. */
export function plainDemo(...args: string[]): Promise<Running> {
    return start("python3", ["-c", demoScript([]), ...args], "ready");
}

/** Runs a command of the binary, and returns its output. */
export function tombolo(...args: string[]): string {
    return execFileSync(process.env.TOMBOLO_BIN ?? "tombolo", args, { encoding: "utf8" }).trim();
}

/** Waits for a condition. The test's time limit ends the wait. */
export async function until(condition: () => Promise<boolean> | boolean): Promise<void> {
    while (!(await condition())) await sleep(20);
}

/** Kills a region, and waits until its port is closed. */
export async function kill({ pids, urls }: Running, region: number): Promise<void> {
    process.kill(pids[region], "SIGKILL");
    await until(async () => {
        const probe = connect(Number(new URL(urls[region]).port), "127.0.0.1");
        const isClosed = await once(probe, "connect").then(
            () => false,
            () => true,
        );
        probe.destroy();
        return isClosed;
    });
}

/** Collects the first `count` values. */
export async function take<T>(values: AsyncIterator<T, void>, count = Infinity): Promise<T[]> {
    const taken: T[] = [];
    while (taken.length < count) {
        const next = await values.next();
        if (next.done) break;
        taken.push(next.value);
    }
    return taken;
}

export const keys = (items: { key?: string }[]) => items.map((item) => item.key);
