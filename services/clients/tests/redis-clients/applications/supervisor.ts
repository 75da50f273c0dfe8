// A supervisor runs the programs and loops of one test. It restarts nothing: an exit or an error fails the test.

import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { createInterface } from "node:readline";
import type { TestContext } from "node:test";
import { eventually } from "../../cluster.js";
import { FOLDER } from "./setups.js";

const LOG_TAIL_LENGTH = 3000;

type Environment = Record<string, string>;

/** Sends a line of JSON to a program, and returns the line of JSON that it answers with. */
export type Ask = (...request: unknown[]) => Promise<unknown>;

export class Supervisor {
    readonly #failures: string[] = [];
    readonly #loops: Promise<void>[] = [];
    #repeats = true;

    constructor(readonly t: TestContext) {
        t.after(() => (this.#repeats = false));
    }

    fail(name: string, cause: unknown): void {
        this.#failures.push(`${name}: ${String(cause)}`);
    }

    /** Waits until `check` passes. Any failure of the supervised work ends the wait, and is thrown. */
    async eventually(check: () => unknown): Promise<void> {
        await eventually(() => this.#failures.length > 0 || check());
        this.#assertNoFailure();
    }

    /** Repeats `step` until `endRepetitions`. */
    repeat(name: string, step: () => Promise<void>): void {
        const loop = async () => {
            while (this.#repeats) await step();
        };
        this.#loops.push(loop().catch((error: unknown) => this.fail(name, error)));
    }

    async endRepetitions(): Promise<void> {
        this.#repeats = false;
        await Promise.all(this.#loops);
        this.#assertNoFailure();
    }

    /** Starts a program, and passes on each line of its output. */
    listen(command: string[], environment: Environment, onLine: (line: string) => void): void {
        createInterface(this.#start(command, environment).child.stdout).on("line", onLine);
    }

    /** Starts a program that answers each line with a line. */
    converse(command: string[], environment: Environment): Ask {
        const { child, ended } = this.#start(command, environment);
        const lines = createInterface(child.stdout)[Symbol.asyncIterator]();
        return async (...request) => {
            child.stdin.write(`${JSON.stringify(request)}\n`);
            const line = await lines.next();
            if (line.done) throw new Error(await ended);
            return JSON.parse(line.value) as unknown;
        };
    }

    #start(command: string[], environment: Environment) {
        const name = command.join(" ");
        const child = spawn(command[0], command.slice(1), { cwd: FOLDER, env: { ...process.env, ...environment } });
        this.t.after(() => child.kill("SIGKILL"));
        let log = "";
        for (const output of [child.stdout, child.stderr]) {
            output.on("data", (text: Buffer) => (log = (log + text.toString()).slice(-LOG_TAIL_LENGTH)));
        }
        child.stdin.on("error", (error) => this.fail(name, error));
        const ended = new Promise<string>((resolve) => {
            child.on("error", (error) => resolve(error.message));
            child.on("exit", (code, signal) => resolve(`It has exited (${String(code ?? signal)}):\n${log}`));
        });
        void ended.then((cause) => this.fail(name, cause));
        return { child, ended };
    }

    #assertNoFailure(): void {
        assert.ok(this.#failures.length === 0, this.#failures.join("\n"));
    }
}
