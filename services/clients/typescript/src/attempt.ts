// An attempt sends a call to one region, and turns the answer into a result or a failure.

import { Refused, Unreachable, asError, isProxyRefusal, refusal } from "./errors.js";
import { type Header, headerText } from "./session.js";
import type { ClientOptions, Problem } from "./shapes.js";

/** Node's codes for a failure to connect, and for a refused certificate. A browser gives no code. */
const NOT_CONNECTED = /^(ECONNREFUSED|ENOTFOUND|EAI_AGAIN|UND_ERR_CONNECT_TIMEOUT)$/;
const NOT_TRUSTED = /CERT_|_CERT$|^UNABLE_TO_VERIFY|^(INVALID_CA|INVALID_PURPOSE|PATH_LENGTH_EXCEEDED)$/;
/** Regions refuse far shorter tokens. A much longer one would break the connection, which counts as an outage. */
const TOKEN_LENGTH_MAX = 32 << 10;
export const TIMEOUT_MS = 10_000;
/** A region that takes no form is asked with GET for this long. It may be upgraded meanwhile. */
const NO_FORMS_MS = 600_000;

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
    /** The members that a region's answer has. An answer without them comes from a proxy. */
    requires?: readonly string[];
    /** Turns the JSON of a successful answer into the call's result. */
    read?: (body: object, headers: Headers) => unknown;
    /** True if the result is the answer's unread stream of events. */
    isStream?: boolean;
    /** The default is "no-store". With that, Chromium repeats its preflight for each request. */
    cache?: RequestCache;
    /** True if a GET may go as a POST, with its parameters as a form. Its URL then needs only one preflight. */
    prefersForm?: boolean;
    /** True if the call may fail in order to report that the session has lost changes. */
    reportsLoss?: boolean;
    /** The table that the call defines or alters. */
    defines?: { table: string; altersStrategy: boolean };
    /**
     * The session of an attempt that may have arrived. Its region may have forwarded it to one that has the session's
     * changes. Without them in the session, it would apply a repetition itself.
     */
    firstHeader?: Header | undefined;
    /** The monotonic time from which a write that may have arrived is no longer repeated. */
    repeatsUntil?: number;
}

export interface Region {
    url: string;
    /** The start of every path. */
    prefix: string;
    /** Its part in the client's space, and the time until which that counts as known. */
    role: "member" | "relays" | "refuses";
    roleUntil: number;
    avoidedUntil: number;
    /** The time until which it counts as taking no form. */
    noFormsUntil?: number;
    /** True from a request without an answer until the next answer. */
    isSilent?: boolean;
    hasAnswered?: boolean;
    /** The error with which the latest connection refused the region's certificate. */
    distrust?: Unreachable | undefined;
}

/** A failed attempt. */
export class Failure extends Error {
    constructor(
        readonly error: Error,
        readonly mayHaveApplied: boolean,
        readonly retryAfterMs = 0,
    ) {
        super(error.message);
    }
}

/** The end of an attempt. It has a `result` unless it has a `failure`. */
export interface Reply {
    result?: unknown;
    failure?: Failure;
    /** The region's name, and the session's new token. */
    region?: string | undefined;
    token?: string | undefined;
    /** True if the region has dropped changes from the session. */
    hasLoss?: boolean;
    /** True if another region has answered through this one. */
    isRelayed?: boolean;
    /** The answer's `Retry-After`, also if a proxy has sent it. */
    retryAfterMs?: number;
}

/** Makes one attempt. It never throws. */
export type Send = (region: Region, call: Call, session?: string) => Promise<Reply>;

export function sender(options: ClientOptions): Send {
    return (region, call, session = "") =>
        attempt(options, region, call, session).catch((caught: unknown) => ({
            failure: new Failure(asError(caught), false),
        }));
}

/** Returns the error that the region answered with, if it did. */
export function refusalOf({ failure }: Reply): Refused | undefined {
    return failure?.error instanceof Refused ? failure.error : undefined;
}

async function attempt(options: ClientOptions, region: Region, call: Call, session: string): Promise<Reply> {
    const { token } = options;
    const headers = { ...call.headers };
    if (session) headers["Tombolo-Session"] = session;
    const credential = typeof token === "function" ? await token() : token;
    if (credential) headers.Authorization = `Bearer ${headerText(credential).slice(0, TOKEN_LENGTH_MAX)}`;
    call = { ...call, headers };
    if (!call.prefersForm || performance.now() < (region.noFormsUntil ?? 0)) return exchange(options, region, call);
    const posted = await exchange(options, region, asForm(call));
    // A region of an earlier release answers 405. A proxy that passes only GET may choose another status.
    if (refusalOf(posted)?.status !== 405 && !isProxyRefusal(posted.failure?.error)) return posted;
    const reply = await exchange(options, region, call);
    if (!reply.failure) region.noFormsUntil = performance.now() + NO_FORMS_MS;
    return reply;
}

/**
 * Turns a GET into a POST with a form. It needs no "no-store", because the region forbids caches to store the answer.
 * A poll by GET keeps that option, because earlier releases do not forbid it.
 */
function asForm(call: Call): Call {
    const [target = "", body] = call.target.split("?");
    const headers = { ...call.headers, "Content-Type": "application/x-www-form-urlencoded" };
    return { ...call, method: "POST", target, headers, body, cache: "default" };
}

/** Sends one request. It times out after a silence, so a slow answer may take any time. */
async function exchange(options: ClientOptions, region: Region, call: Call): Promise<Reply> {
    const { timeout_ms = TIMEOUT_MS, fetch: send = fetch } = options;
    const { method, body, cache = "no-store" } = call;
    const headers = new Headers(call.headers);
    call.signal?.throwIfAborted();
    const limit = new AbortController();
    const signal = call.signal ? AbortSignal.any([call.signal, limit.signal]) : limit.signal;
    let timer: ReturnType<typeof setTimeout> | undefined;
    const restartTimer = () => {
        clearTimeout(timer);
        timer = setTimeout(() => limit.abort(new Error("timed out")), timeout_ms + (call.waitsMs ?? 0));
    };
    try {
        restartTimer();
        const init = { method, headers, body, signal, cache, redirect: "manual" } as const;
        const response = await send(region.url + region.prefix + call.target, init);
        restartTimer();
        region.isSilent = false;
        region.hasAnswered = true;
        region.distrust = undefined;
        const servedBy = response.headers.get("Tombolo-Served-By");
        const outcome =
            call.isStream && isEventStream(response)
                ? { result: response.body }
                : outcomeOf(region, call, response, parse(await textOf(response, restartTimer)));
        return {
            ...outcome,
            region: response.headers.get("Tombolo-Region") ?? undefined,
            token: response.headers.get("Tombolo-Session") ?? undefined,
            hasLoss: response.headers.has("Tombolo-Session-Lost"),
            isRelayed: servedBy !== null && servedBy !== response.headers.get("Tombolo-Region"),
            retryAfterMs: retryAfterMs(response),
        };
    } catch (caught) {
        if (call.signal?.aborted) return { failure: new Failure(asError(call.signal.reason), true) };
        return { failure: silenceOf(region, asError(asError(caught).cause ?? caught)) };
    } finally {
        clearTimeout(timer);
    }
}

function isEventStream({ status, headers }: Response): boolean {
    return status === 200 && (headers.get("Content-Type")?.startsWith("text/event-stream") ?? true);
}

async function textOf(response: Response, onPiece: () => void): Promise<string> {
    // Some replacements for `fetch` have no stream of this kind.
    const reader = (response.body as Partial<ReadableStream<Uint8Array>> | null)?.getReader?.();
    if (!reader) return response.text();
    const decoder = new TextDecoder();
    let text = "";
    for (let piece = await reader.read(); !piece.done; piece = await reader.read()) {
        onPiece();
        text += decoder.decode(piece.value, { stream: true });
    }
    return text + decoder.decode();
}

/** Returns the JSON object of a body, if it has one. */
function parse(text: string): object | undefined {
    try {
        const body: unknown = JSON.parse(text);
        return typeof body === "object" && body !== null ? body : undefined;
    } catch {
        return undefined;
    }
}

function outcomeOf(region: Region, call: Call, response: Response, body: object | undefined): Reply {
    const { requires = [], read } = call;
    if (response.status === 204 && requires.length === 0 && !call.isStream) return {};
    if (response.ok && body && !call.isStream && requires.every((name) => name in body)) {
        return { result: read ? read(body, response.headers) : body };
    }
    // The answer was cut off, or came from a portal. Neither shows that the region is there.
    if (response.ok) region.isSilent = true;
    const reply = { failure: failureOf(region, response, body) };
    return call.method === "DELETE" && refusalOf(reply)?.code === "no_such_item" ? {} : reply;
}

/** Records that a region gave no answer, and returns the failure. */
function silenceOf(region: Region, cause: Error & { code?: unknown }): Failure {
    const code = String(cause.code);
    const isUntrusted = NOT_TRUSTED.test(code);
    const advice = isUntrusted ? adviceFor(code) : "";
    const error = new Unreachable(`${region.url}: ${advice}${cause.message || code}`, { cause });
    region.isSilent = true;
    region.distrust = isUntrusted ? error : undefined;
    return new Failure(error, !isUntrusted && !NOT_CONNECTED.test(code));
}

function adviceFor(code: string): string {
    return code === "ERR_TLS_CERT_ALTNAME_INVALID"
        ? "the certificate is for another host; use a name that it lists: "
        : "the certificate is not trusted; check that NODE_EXTRA_CA_CERTS names the cluster's certificate authority: ";
}

function failureOf(region: Region, response: Response, body: Partial<Problem> | undefined): Failure {
    const { status } = response;
    if (body?.code && body.outcome) {
        return new Failure(refusal(body as Problem), body.outcome !== "not_applied", retryAfterMs(response));
    }
    // A proxy has answered. Only a 4xx says that it did not pass the request on.
    const detail = `${region.url} answered with status ${String(status)} and an unexpected body`;
    if (status < 400 || status >= 500) return new Failure(new Unreachable(detail), true);
    return new Failure(
        new Refused({ status, code: "http_error", detail, outcome: "not_applied", retryable: false }),
        false,
    );
}

function retryAfterMs({ headers }: Response): number {
    return 1000 * Number(headers.get("Retry-After")) || 0;
}

/** Returns the path of a table, or of a resource below it. */
export function tablePath(...names: string[]): string {
    return `/v1/tables/${segments(...names)}`;
}

/** Joins names to a part of a path. */
export function segments(...names: string[]): string {
    // `fetch` resolves dots in a path, which would then name another resource.
    const dots = names.find((name) => /^\.{0,2}$/.test(name));
    if (dots !== undefined) throw new TypeError(`"${dots}" is not the name of a table, an index or a conflict`);
    return names.map(encodeURIComponent).join("/");
}
