// A cluster chooses the region for each attempt of a call, and repeats the call where that is safe.
//
// A call that has had no effect may go to any region. A write that may have arrived stays with its region, which
// recognizes its key. It moves only if every region would recognize the key, or if a second application is harmless.

import { OutcomeUnknown, Refused, Unreachable, isTransient, refusal } from "./errors.js";
import { Session } from "./session.js";
import type { BatchResult, ClientOptions, Problem, Table } from "./shapes.js";

const PAUSE_MS_MIN = 50;
export const PAUSE_MS_MAX = 1000;
/** A region that has failed is asked last for this long. */
const AVOID_MS = 30_000;
/** Node's codes for a failure before the request was sent. A browser gives no code. */
const NOT_SENT = /^(ECONNREFUSED|ENOTFOUND|EAI_AGAIN|UND_ERR_CONNECT_TIMEOUT)$|CERT|^UNABLE_TO_VERIFY/;

/** A request, and what decides about its repetitions. */
export interface Call {
    method: string;
    target: string;
    headers?: Record<string, string>;
    body?: string | undefined;
    signal?: AbortSignal | undefined;
    /** The time that the request allows the region to wait. */
    waitsMs?: number;
    write?: { tables: string[]; repeatsAnywhere: boolean };
    /** Turns a successful response into the call's result. The default reads its JSON. */
    read?: (response: Response) => Promise<unknown>;
}

interface Region {
    url: string;
    avoidedUntil: number;
}

/** A failed attempt. */
class Failure extends Error {
    constructor(
        readonly error: Error,
        readonly mayHaveApplied: boolean,
        readonly retryAfterMs = 0,
    ) {
        super(error.message);
    }
}

export class Cluster {
    readonly session: Session;
    readonly #regions: Region[];
    readonly #options: ClientOptions;

    constructor(urls: readonly string[], options: ClientOptions) {
        if (urls.length === 0) throw new TypeError("A client needs at least one region");
        this.#regions = urls.map((url) => {
            if (!/^https?:\/\/[^/]/.test(url)) {
                throw new TypeError(`Region "${url}" must begin with http:// or https:// and a host`);
            }
            return { url: new URL(url).href.replace(/\/+$/, ""), avoidedUntil: 0 };
        });
        this.#options = options;
        this.session = new Session(options.session ?? "");
    }

    /** Returns the call's result. `reached` is a region that an earlier attempt of a write may have reached. */
    async call(call: Call, reached?: Region): Promise<unknown> {
        const deadline = performance.now() + (this.#options.retry_ms ?? 10_000);
        const key = call.headers?.["Idempotency-Key"];
        const tried = new Set<Region>();
        let isFree = call.write?.repeatsAnywhere ?? false;
        let pauseMs = PAUSE_MS_MIN;
        let region = reached && !isFree ? reached : this.#best();
        let error: Error | undefined;
        for (;;) {
            let failure: Failure;
            try {
                const result = await this.#attempt(region, call, await this.#header(region, call));
                return reached && Array.isArray(result) ? doubtRefusals(result as BatchResult[]) : result;
            } catch (caught) {
                failure = caught instanceof Failure ? caught : new Failure(asError(caught), false);
            }
            tried.add(region);
            // A region's answer says more than another region's silence.
            if (!(error instanceof Refused && failure.error instanceof Unreachable)) error = failure.error;
            if (call.write && failure.mayHaveApplied) reached ??= region;
            if (!isTransient(failure.error) || (reached && !key && !isFree)) break;
            // A rate limit is a request to wait, not a fault of the region.
            if (!(failure.error instanceof Refused && failure.error.status === 429)) {
                region.avoidedUntil = performance.now() + AVOID_MS;
                if (reached) isFree ||= await this.#haveDurableHomes(call);
                region = reached && !isFree ? reached : this.#best();
            }
            if (tried.has(region)) {
                const waitMs = Math.max(failure.retryAfterMs, (pauseMs * (1 + Math.random())) / 2);
                if (performance.now() + waitMs > deadline) break;
                await pause(waitMs, call.signal);
                pauseMs = Math.min(2 * pauseMs, PAUSE_MS_MAX);
            }
        }
        if (!reached) throw error;
        // A refusal of a repetition does not prove that the first attempt had no effect.
        throw new OutcomeUnknown(error, reached.url, key, () => this.call({ ...call, signal: undefined }, reached));
    }

    /** Returns the first healthy region, or else the one whose failure is oldest. */
    #best(): Region {
        const now = performance.now();
        const rank = (region: Region) => (region.avoidedUntil > now ? region.avoidedUntil : 0);
        return this.#regions.reduce((best, region) => (rank(region) < rank(best) ? region : best));
    }

    /** Returns true if a home decides each repetition, and does so through a failover. */
    async #haveDurableHomes({ write, signal }: Call): Promise<boolean> {
        for (const table of new Set(write?.tables)) {
            try {
                const call = { method: "GET", target: tablePath(table), signal };
                const { strategy } = (await this.#attempt(this.#best(), call, "")) as Table;
                if (strategy.mode !== "leader_follower" || strategy.acks === "async") return false;
            } catch {
                return false;
            }
        }
        return true;
    }

    #header(region: Region, { signal }: Call): Promise<string> {
        return this.session.header(async (tokens) => {
            try {
                await this.#attempt(region, { method: "GET", target: "/livez", signal }, tokens);
            } catch (caught) {
                throw caught instanceof Failure ? new Failure(caught.error, false) : caught;
            }
        });
    }

    async #attempt(region: Region, call: Call, session: string): Promise<unknown> {
        const { token, timeout_ms = 10_000, fetch: send = fetch } = this.#options;
        const headers = new Headers(call.headers);
        if (session) headers.set("Tombolo-Session", session);
        if (token) headers.set("Authorization", `Bearer ${typeof token === "string" ? token : await token()}`);
        call.signal?.throwIfAborted();
        const limit = new AbortController();
        const timer = setTimeout(() => limit.abort(new Error("timed out")), timeout_ms + (call.waitsMs ?? 0));
        const signal = call.signal ? AbortSignal.any([call.signal, limit.signal]) : limit.signal;
        let response: Response;
        let text: string;
        try {
            const { method, body } = call;
            response = await send(region.url + call.target, {
                method,
                headers,
                body,
                signal,
                cache: "no-store",
                redirect: "manual",
            });
            this.session.update(session, response.headers.get("Tombolo-Session"));
            if (response.status === 204) return undefined;
            if (response.ok) return await (call.read ? call.read(response) : response.json());
            text = await response.text();
        } catch (caught) {
            if (call.signal?.aborted) throw new Failure(asError(call.signal.reason), true);
            const cause: Error & { code?: unknown } = asError(asError(caught).cause ?? caught);
            const reason = cause.message || String(cause.code);
            throw new Failure(
                new Unreachable(`${region.url}: ${reason}`, { cause }),
                !NOT_SENT.test(String(cause.code)),
            );
        } finally {
            clearTimeout(timer);
        }
        const failure = failureOf(region, response, text);
        if (call.method === "DELETE" && failure.error instanceof Refused && failure.error.code === "no_such_item")
            return undefined;
        throw failure;
    }
}

/** Marks the failed entries of a repeated batch, which its first attempt may have written. */
function doubtRefusals(results: BatchResult[]): BatchResult[] {
    return results.map((result) => (result.code ? { ...result, outcome: "unknown" } : result));
}

function failureOf(region: Region, { status, headers }: Response, text: string): Failure {
    const problem = parseProblem(text);
    if (problem) {
        return new Failure(
            refusal(problem),
            problem.outcome !== "not_applied",
            1000 * Number(headers.get("Retry-After")) || 0,
        );
    }
    // A proxy has answered. Only a 4xx says that it did not pass the request on.
    const detail = `${region.url} answered with status ${String(status)} and an unexpected body`;
    if (status < 400 || status >= 500) return new Failure(new Unreachable(detail), true);
    return new Failure(
        new Refused({ status, code: "http_error", detail, outcome: "not_applied", retryable: false }),
        false,
    );
}

function parseProblem(text: string): Problem | undefined {
    try {
        const body = JSON.parse(text) as Partial<Problem>;
        return body.code && body.outcome ? (body as Problem) : undefined;
    } catch {
        return undefined;
    }
}

function asError(thrown: unknown): Error {
    return thrown instanceof Error ? thrown : new Error(String(thrown));
}

/** Waits, and ends early if the signal aborts. */
export function pause(ms: number, signal?: AbortSignal): Promise<void> {
    return new Promise((resolve) => {
        const end = () => {
            clearTimeout(timer);
            signal?.removeEventListener("abort", end);
            resolve();
        };
        const timer = setTimeout(end, signal?.aborted ? 0 : ms);
        signal?.addEventListener("abort", end);
    });
}

/** Returns the path of a table, or of a resource below it. */
export function tablePath(...names: string[]): string {
    // `fetch` resolves dots in a path, which would then name another resource.
    const dots = names.find((name) => /^\.{0,2}$/.test(name));
    if (dots !== undefined) throw new TypeError(`"${dots}" is not the name of a table or an index`);
    return `/v1/tables/${names.map(encodeURIComponent).join("/")}`;
}
