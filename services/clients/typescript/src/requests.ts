// These functions turn the arguments of a method into a REST call. They send nothing.

import { type Call, tablePath } from "./attempt.js";
import type {
    Alteration,
    ChangesOptions,
    Consistency,
    ItemWriteOptions,
    Json,
    QueryOptions,
    ReadOptions,
    ScanOptions,
    Write,
    WriteOptions,
} from "./shapes.js";

/** The time for which a region waits by default until all others have confirmed a definition. */
const DEFINITION_WAIT_MS = 5000;

export type Query = Record<string, string | number | boolean | readonly string[] | null | undefined>;

/** A serialized entry of a transaction or a batch. */
export interface Entry {
    table: string;
    key: string;
    text: string;
}

export function readCall(
    path: string,
    { signal, filter, fields, ...options }: ReadOptions & Pick<ScanOptions, "filter" | "fields"> = {},
    query: Query = {},
): Call {
    const selection = { filter: filter === undefined ? undefined : selectorText(filter), field: fields };
    return {
        method: "GET",
        target: target(path, { ...options, ...selection, ...query }),
        signal,
        waitsMs: waitsMs(options),
        reportsLoss: needsSession(options),
    };
}

/** A region forbids caches to store a list, so the request need not. */
export function scanCall(table: string, options: ScanOptions, query: Query = {}): Call {
    return { ...readCall(tablePath(table, "items"), options, query), cache: "default" };
}

export function queryCall(table: string, index: string, options: QueryOptions, query: Query = {}): Call {
    // Each value travels as JSON, so that the string "7" does not become the number 7.
    const { equal, from, to, ...rest } = options;
    const bound = (value?: Json) => (value === undefined ? undefined : json(value));
    const range = { equal: equal?.map(json), from: bound(from), to: bound(to) };
    return { ...readCall(tablePath(table, "indexes", index), rest, { ...range, ...query }), cache: "default" };
}

/** A browser keeps a preflight for one URL, and each poll has another position. So a poll goes as a form. */
export function changesCall(since: string, options: ChangesOptions & ReadOptions): Call {
    return { ...readCall("/v1/changes", options, { since }), requires: ["changes", "next"], prefersForm: true };
}

export function streamCall(since: string, options: ChangesOptions): Call {
    const headers = { Accept: "text/event-stream" };
    return { ...readCall("/v1/changes", options, { since }), headers, isStream: true };
}

export function tableCall(method: string, table: string, definition?: Alteration, etag?: string): Call {
    const call: Call = {
        method,
        target: tablePath(table),
        headers: { "Idempotency-Key": randomKey(), ...(etag && { "If-Match": etag }) },
        waitsMs: DEFINITION_WAIT_MS,
        write: { tables: [], repeatsAnywhere: true },
    };
    if (method === "DELETE") return call;
    const headers = { ...call.headers, "Content-Type": "application/json" };
    const defines = { table, altersStrategy: method === "PATCH" && definition?.strategy !== undefined };
    return { ...call, headers, body: json(definition), defines };
}

export function entryOf(write: Write): Entry {
    checkCondition(write);
    return { table: write.table, key: write.key, text: json(write) };
}

export function entriesCall(path: string, entries: readonly Entry[], options: WriteOptions): Call {
    const body = `{"writes":[${entries.map((entry) => entry.text).join(",")}]}`;
    const tables = entries.map((entry) => entry.table);
    const read = (answer: object) => (answer as { results: unknown }).results;
    return { ...writeCall("POST", path, body, options, tables), read };
}

export function writeCall(
    method: string,
    path: string,
    body: string | undefined,
    options: ItemWriteOptions & { table?: string; key?: string },
    tables: string[],
): Call {
    checkCondition(options);
    const { idempotency_key, if_match, if_none_match, minimal, repeat_anywhere, signal, ...query } = options;
    const headers: Record<string, string> = {};
    if (body !== undefined) headers["Content-Type"] = "application/json";
    if (idempotency_key !== null) headers["Idempotency-Key"] = idempotency_key ?? randomKey();
    if (if_match) headers["If-Match"] = if_match === "*" ? "*" : `"${if_match}"`;
    if (if_none_match) headers["If-None-Match"] = if_none_match;
    if (minimal) headers.Prefer = "return=minimal";
    return {
        method,
        target: target(path, query),
        headers,
        body,
        signal,
        waitsMs: waitsMs(query),
        write: { tables, repeatsAnywhere: repeat_anywhere ?? false },
        reportsLoss: needsSession(query),
    };
}

function waitsMs({ wait_ms = 0, timeout_ms = 0 }: ReadOptions): number {
    return wait_ms + timeout_ms;
}

/** Refuses `{ owner: undefined }`, from which JSON would drop the condition, so that every item would match. */
function selectorText(filter: object): string {
    return JSON.stringify(filter, (name, member: unknown) => {
        if (member === undefined || member instanceof RegExp) {
            throw new TypeError(`"${name}" in the filter is ${String(member)}, which is not a JSON value`);
        }
        return finite(member);
    });
}

function needsSession({ consistency }: { consistency?: Consistency }): boolean {
    return consistency !== "eventual" && consistency !== "bounded" && consistency !== "quorum";
}

/** Refuses `if_match: item?.version` for a missing item, which would otherwise write without a condition. */
function checkCondition(options: { if_match?: string }): void {
    if ("if_match" in options && !options.if_match) throw new TypeError('if_match must be a version or "*"');
}

/** Serializes a value. `JSON.stringify` alone would turn NaN into null, which removes a field. */
export function json(value: unknown): string {
    if (value === undefined) throw new TypeError("undefined is not a JSON value");
    return JSON.stringify(value, (_, member: unknown) => finite(member));
}

function finite(member: unknown): unknown {
    if (typeof member === "number" && !Number.isFinite(member)) throw new TypeError(`${member} is not a JSON value`);
    return member;
}

function target(path: string, query: Query): string {
    const pairs = Object.entries(query).flatMap(([name, values]) =>
        [values ?? []].flat().map((value) => `${name}=${encodeURIComponent(value)}`),
    );
    return pairs.length > 0 ? `${path}?${pairs.join("&")}` : path;
}

/** `crypto.randomUUID` is missing on pages that are served without TLS. */
export function randomKey(): string {
    return Array.from(crypto.getRandomValues(new Uint8Array(16)), (byte) => byte.toString(16).padStart(2, "0")).join(
        "",
    );
}
