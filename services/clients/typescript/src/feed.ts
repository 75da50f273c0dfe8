// A feed makes the calls of one `watch` or `follow`, which must outlive a bad network.
//
// On a train, the token function cannot renew a login, and a captive portal answers 403. An ordinary call fails with
// such an error, so that its caller can decide. A feed has no such caller, so it takes both for an outage.
// A watch also outlives a refused certificate, because that is how a portal answers `https`.

import { type Call, Failure, type Region, type Reply, TIMEOUT_MS, sender } from "./attempt.js";
import { type Cluster, pause } from "./cluster.js";
import { Intercepted, Unreachable, asError, isProxyRefusal, isTransient } from "./errors.js";
import type { ClientOptions } from "./shapes.js";

const PAUSE_MS_MIN = 500;
const PAUSE_MS_MAX = 4000;
/** A portal may ask for hours, although the device soon leaves its network. */
const RETRY_AFTER_MS_MAX = 60_000;

/** The token function has failed. It is no `TomboloError`, because it says nothing about a region. */
class NoToken extends Error {}

/** Returns true unless a region has refused for good, or the program has a mistake. */
export function isOutage(error: unknown): error is Error {
    return error instanceof NoToken || error instanceof Unreachable || isTransient(error);
}

export class Feed {
    readonly #cluster: Cluster;
    readonly #options: ClientOptions;
    #pauseMs = PAUSE_MS_MIN;
    /** The `Retry-After` of the latest attempt. */
    #retryAfterMs = 0;
    /** The time that the token function took last. It gets that much more, so that a slow one succeeds in the end. */
    #tokenMs = 0;

    constructor(cluster: Cluster) {
        this.#options = cluster.options;
        this.#cluster = cluster.withSender((region, call, session) => this.#send(region, call, session));
    }

    /** Returns the call's result. A feed does not end for a lost session, so it leaves the report to another call. */
    async call(call: Call): Promise<unknown> {
        const result = await this.#cluster.call({ ...call, reportsLoss: false });
        this.#pauseMs = PAUSE_MS_MIN;
        return result;
    }

    /** Waits after a failed call, and longer after each further one. */
    async backOff(signal?: AbortSignal): Promise<void> {
        await pause(this.#retryAfterMs + this.#pauseMs * Math.random(), signal);
        this.#pauseMs = Math.min(2 * this.#pauseMs, PAUSE_MS_MAX);
    }

    async #send(region: Region, call: Call, session?: string): Promise<Reply> {
        this.#retryAfterMs = 0;
        let token: string | undefined;
        try {
            token = await this.#token(call.signal);
        } catch (cause) {
            const error = new NoToken(`The token function has failed: ${asError(cause).message}`, { cause });
            return { failure: new Failure(error, false) };
        }
        const reply = await sender({ ...this.#options, token: token ?? "" })(region, call, session);
        if (!reply.failure) return reply;
        this.#retryAfterMs = Math.min(reply.retryAfterMs ?? 0, RETRY_AFTER_MS_MAX);
        const { error } = reply.failure;
        const outage = isProxyRefusal(error) ? new Intercepted(error.message) : error;
        return { ...reply, failure: new Failure(outage, false, this.#retryAfterMs) };
    }

    async #token(signal?: AbortSignal): Promise<string | undefined> {
        const { token, timeout_ms = TIMEOUT_MS } = this.#options;
        if (typeof token !== "function") return token;
        const startedAt = performance.now();
        const done = new AbortController();
        const limit = pause(timeout_ms + this.#tokenMs, signal ? AbortSignal.any([signal, done.signal]) : done.signal);
        try {
            return await Promise.race([token(), limit.then(() => Promise.reject(new Error("timed out")))]);
        } finally {
            done.abort();
            this.#tokenMs = performance.now() - startedAt;
        }
    }
}
