// A failed call throws one of these errors. Only `OutcomeUnknown` means that a write may have taken effect.

import type { BatchResult, Problem } from "./shapes.js";

export const SESSION_LOST: Problem = {
    status: 503,
    code: "stale_replica",
    detail: "The session held changes that no reachable region has; it goes on without them",
    outcome: "not_applied",
    retryable: true,
    session_lost: true,
};

const REPEAT = "Call repeat() on this error, or read the item. A new call can apply the write twice.";
const READ_FIRST = "Read the present state before you write again. A new call can apply the write twice.";

/** The base of all errors of a call. */
export class TomboloError extends Error {
    override name = "TomboloError";
    /** The next step, if it is known. */
    remedy: string | undefined;
}

/** No region answered, and nothing was written. */
export class Unreachable extends TomboloError {
    override name = "Unreachable";
}

/** The regions' certificates do not match the client's authority or their URLs. A call does not wait for a cure. */
export class Untrusted extends Unreachable {}

/** A proxy or a captive portal has refused a request of a feed. */
export class Intercepted extends Unreachable {}

/** A region answered with an error. Decide by `code`, which is stable. */
export class Refused extends TomboloError {
    override name = "Refused";
    readonly status: number;
    readonly code: string;
    readonly index: number | undefined;
    /** True if the session has given up changes, so that the next call goes on without them. */
    readonly session_lost: boolean;

    constructor(readonly problem: Problem) {
        super(`${problem.detail} (${problem.code})${problem.remedy ? `\nhelp: ${problem.remedy}` : ""}`);
        this.remedy = problem.remedy;
        this.status = problem.status;
        this.code = problem.code;
        this.index = problem.index;
        this.session_lost = problem.session_lost ?? false;
    }
}

/** `if_match` or `if_none_match` did not hold. In a transaction, `index` names the entry. */
export class ConditionFailed extends Refused {
    override name = "ConditionFailed";
}

/** The region lacks the changes since the position. Scan again, and follow from the scan's position. */
export class PositionExpired extends Refused {
    override name = "PositionExpired";
}

/** A write was not confirmed, and may have taken effect. */
export class OutcomeUnknown extends TomboloError {
    override name = "OutcomeUnknown";

    constructor(
        override readonly cause: Error,
        readonly region: string,
        readonly idempotency_key: string | undefined,
        /**
         * Sends the write again with its key, to a region where that is safe. Returns what the call would have.
         * After half of the client's `idempotency_ttl_s` it sends nothing, and throws this error again.
         */
        readonly repeat: () => Promise<unknown>,
    ) {
        // The cause's remedy may advise a retry, because it does not know of the earlier attempt.
        const remedy = idempotency_key ? REPEAT : READ_FIRST;
        super(`The write to ${region} may have taken effect: ${withoutHelp(cause)}\nhelp: ${remedy}`);
        this.remedy = remedy;
    }
}

/** A batch of several requests has stopped midway. `repeat()` goes on from there, and returns all results. */
export class BatchInterrupted extends OutcomeUnknown {
    override name = "BatchInterrupted";

    constructor(
        error: Error,
        /** The results of the first entries. */
        readonly results: BatchResult[],
        /** The number of entries after those that may have been written. All later ones were not. */
        readonly unknown: number,
        key: string | undefined,
        override readonly repeat: () => Promise<BatchResult[]>,
    ) {
        const doubt = error instanceof OutcomeUnknown ? error : undefined;
        super(doubt?.cause ?? error, doubt?.region ?? "", key, repeat);
        const progress = `The batch stopped after ${results.length} entries, ${unknown} more in doubt`;
        this.message = `${progress}: ${withoutHelp(error)}\nhelp: ${key ? REPEAT : READ_FIRST}`;
    }
}

function withoutHelp(error: Error): string {
    return error.message.replace(/\nhelp: .*$/, "");
}

export function asError(thrown: unknown): Error {
    return thrown instanceof Error ? thrown : new Error(String(thrown));
}

/** Returns the error for a problem's code. */
export function refusal(problem: Problem): Refused {
    if (problem.code === "version_mismatch") return new ConditionFailed(problem);
    return problem.code === "position_expired" ? new PositionExpired(problem) : new Refused(problem);
}

/** Returns true if a region lacks changes that the request requires. */
export function isStale(error: unknown): boolean {
    return error instanceof Refused && error.code === "stale_replica";
}

/** Returns true if a region does not hold the space, and does not relay. */
export function isOutside(error: unknown): boolean {
    return error instanceof Refused && error.code === "outside_space";
}

/** Returns true if something other than a region has refused a request, and has not asked for a repetition. */
export function isProxyRefusal(error: unknown): boolean {
    return error instanceof Refused && error.code === "http_error" && !isTransient(error);
}

/** Returns true if a region has failed for a client's session or token, and may serve all others. */
export function isPersonal(error: unknown): boolean {
    if (error instanceof Intercepted) return true;
    return isStale(error) || (error instanceof Refused && error.code === "jwks_unavailable");
}

/** Returns true if a later attempt or another region may succeed. */
export function isTransient(error: unknown): boolean {
    if (!(error instanceof Refused)) return error instanceof Unreachable && !(error instanceof Untrusted);
    if (error.code === "not_a_member" || isOutside(error)) return true;
    return error.status >= 500 || error.status === 408 || error.status === 429;
}
