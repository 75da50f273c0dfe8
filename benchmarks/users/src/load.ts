// Paces the users, and counts what becomes of their writes.

import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";

/** The writes of one user that may wait for one region. Further ones are not sent. */
const PENDING_MAX = 256;
const PATIENCE_MS = 120_000;

/** The benchmark's orders. A user with a rate of 0, or without devices, does not run. */
export interface Plan {
    regions: { api: string; admin: string; redis_port: number }[];
    token: string;
    control_port: number;
    /** The life of idempotency keys and of short-lived items. */
    period_s: number;
    shop_rate: number;
    cache_rate: number;
    devices: number;
}

export interface User {
    name: string;
    roundsPerS: number;
    /** Makes the writes of one round. */
    round: (nth: number) => Promise<unknown>;
    /** Fails unless every region comes to hold the acknowledged writes. */
    check: () => Promise<void>;
}

export const counts = {
    writes: {} as Record<string, { due: number; acknowledged: number }>,
    /** The answers of each region that said that it lacks room. */
    refusals: [] as number[],
    /** Refusals and failed calls, by user and cause. */
    errors: {} as Record<string, number | undefined>,
};

export function writesOf(user: string) {
    return (counts.writes[user] ??= { due: 0, acknowledged: 0 });
}

export function countError(user: string, error: unknown): void {
    const { code, name, message } = Object(error) as { code?: string; name?: string; message?: string };
    // Numbers would make each message a cause of its own.
    const text = code ?? (name === "OutcomeUnknown" ? name : (message ?? String(error)));
    const cause = `${user}: ${text.replaceAll(/\b\d{4,}\b/g, "N").slice(0, 70)}`;
    counts.errors[cause] = (counts.errors[cause] ?? 0) + 1;
}

/** Counts an answer if it is a refusal for lack of room. It sees those that a client repeats, too. */
export async function watch(user: string, region: number, response: Response): Promise<Response> {
    if (![429, 503, 507].includes(response.status)) return response;
    const { code, error } = (await response.clone().json()) as { code?: string; error?: string };
    // A session waits for changes of a region that is down.
    if (code === "stale_replica") return response;
    counts.refusals[region] += 1;
    countError(user, `answer ${response.status} ${code ?? error ?? ""}`);
    return response;
}

/** Begins each round when it is due, whether or not the earlier ones have ended. Returns once all have ended. */
export async function pace(user: User, signal: AbortSignal): Promise<void> {
    const began = performance.now();
    const running = new Set<Promise<unknown>>();
    for (let nth = 0; !signal.aborted; nth++) {
        await sleep(Math.max(0, began + (1000 * nth) / user.roundsPerS - performance.now()));
        const round = user
            .round(nth)
            .catch((error: unknown) => countError(user.name, error))
            .finally(() => running.delete(round));
        running.add(round);
    }
    await Promise.all(running);
}

export type Outcome = "applied" | "not_applied" | "unknown";

/** Returns a function that makes one write of a user, and counts it. `judge` tells the effect of a failed one. */
export function writer(user: string, judge: (error: unknown, region: number) => Outcome) {
    const writes = writesOf(user);
    const pending = counts.refusals.map(() => 0);
    return async (region: number, send: () => Promise<unknown>): Promise<Outcome> => {
        writes.due += 1;
        if (pending[region] >= PENDING_MAX) {
            countError(user, "not sent, because too many writes wait");
            return "not_applied";
        }
        pending[region] += 1;
        try {
            await send();
            writes.acknowledged += 1;
            return "applied";
        } catch (error) {
            countError(user, error);
            return judge(error, region);
        } finally {
            pending[region] -= 1;
        }
    };
}

/** A counter's increments. Its value shows a write that was lost, or done twice. */
export class Tally {
    readonly #outcomes = { applied: 0, not_applied: 0, unknown: 0 };

    constructor(readonly key: string) {}

    async add(increment: Promise<Outcome>): Promise<void> {
        const outcome = await increment;
        this.#outcomes[outcome] += 1;
    }

    check(region: number, value: number): void {
        const { applied, unknown } = this.#outcomes;
        const found = `${this.key} is ${value} in region ${region}`;
        assert.ok(value >= applied && value <= applied + unknown, `${found}: ${applied} applied, ${unknown} unknown`);
    }
}

/** Repeats `check` until it passes. At the deadline it throws the last failure. */
export async function eventually(check: () => Promise<unknown>): Promise<void> {
    const deadline = performance.now() + PATIENCE_MS;
    for (;;) {
        try {
            await check();
            return;
        } catch (error) {
            if (performance.now() > deadline) throw error;
            await sleep(250);
        }
    }
}
