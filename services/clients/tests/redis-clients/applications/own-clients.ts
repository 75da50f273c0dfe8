// Our TypeScript client and both Python clients increment counters, by each kind of write at once.

import assert from "node:assert/strict";
import { Client, type Write } from "tombolo";
import type { Supervisor } from "./supervisor.js";

export const HOMED_TABLE = "homed";
export const LOCAL_TABLE = "local";
const ONE = { increment: 1 };

type Call = ["patch", string, string, object] | ["transact" | "batch", Write[]];
/** Makes the calls at the same time, and returns their results. */
type Send = (calls: Call[]) => Promise<unknown>;

class Writer {
    /** The number of increments that each counter has got. */
    done = 0;
    readonly #calls: Call[];
    readonly #counters: { table: string; key: string }[] = [];

    constructor(
        readonly name: string,
        readonly url: string,
        readonly send: Send,
    ) {
        const increment = (table: string) => {
            const counter = { table, key: `${name} ${this.#counters.length}` };
            this.#counters.push(counter);
            return { ...counter, patch: ONE };
        };
        this.#calls = [
            ["patch", HOMED_TABLE, increment(HOMED_TABLE).key, ONE],
            ["transact", [HOMED_TABLE, HOMED_TABLE].map(increment)],
            ["batch", [HOMED_TABLE, HOMED_TABLE].map(increment)],
            // A failover fails only one entry of this batch.
            ["batch", [LOCAL_TABLE, HOMED_TABLE].map(increment)],
        ];
    }

    async write(): Promise<void> {
        const results = (await this.send(this.#calls)) as object[];
        const failed = results.flat().filter((result) => "code" in result);
        assert.deepEqual(failed, []);
        this.done++;
    }

    async assertEachWriteCountedOnce(): Promise<void> {
        const items = await new Client(this.url).getMany(this.#counters);
        const values = items.map((item) => item?.value);
        assert.deepEqual({ [this.name]: values }, { [this.name]: this.#counters.map(() => this.done) });
    }
}

export function ownClients(supervisor: Supervisor, url: string): Writer[] {
    const db = new Client(url);
    const typescript = (call: Call) =>
        call[0] === "patch" ? db.patch(call[1], call[2], call[3]) : db[call[0]](call[1]);
    const python = (kind: string): Send => {
        const ask = supervisor.converse(["python3", "own_client.py", url], { TOMBOLO_TEST_CLIENT: kind });
        return (calls) => ask(...calls);
    };
    return [
        new Writer("TypeScript", url, (calls) => Promise.all(calls.map(typescript))),
        new Writer("Python", url, python("blocking")),
        new Writer("Python with asyncio", url, python("async")),
    ];
}
