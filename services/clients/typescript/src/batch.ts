// A batch that exceeds one request travels in parts, one after the other, so entries on one key keep their order.
//
// The same entries always give the same parts and keys. A batch that fits one request is sent as it is.

import type { Call } from "./attempt.js";
import type { Cluster } from "./cluster.js";
import { BatchInterrupted, OutcomeUnknown, Refused, asError, refusal } from "./errors.js";
import { type Entry, entriesCall, entryOf, randomKey } from "./requests.js";
import type { BatchResult, Write, WriteOptions } from "./shapes.js";

/** Every region takes this much in one request, whatever its settings. */
const ENTRIES_MAX = 1000;
const BODY_BYTES_MAX = 4 << 20;
const KEY_LENGTH_MAX = 255;
/** The first entry needs no comma. */
const FRAME_BYTES = '{"writes":[]}'.length - 1;

interface Part {
    entries: Entry[];
    call: Call;
    results?: BatchResult[];
    /** The error of an attempt that may have arrived. Only its `repeat` may send the part again. */
    doubt?: OutcomeUnknown;
}

/** Returns a result for each write, in their order. */
export async function batch(cluster: Cluster, writes: readonly Write[], options: WriteOptions): Promise<BatchResult[]> {
    const { idempotency_key: key = randomKey() } = options;
    const parts = split(writes.map(entryOf)).map((entries, index) => ({
        entries,
        call: entriesCall("/v1/batch", entries, { ...options, idempotency_key: partKey(key, index) }),
    }));
    if (parts[0] && parts.length === 1) return (await cluster.call(parts[0].call)) as BatchResult[];
    return sendRest(cluster, parts, key, options.signal);
}

function split(entries: Entry[]): Entry[][] {
    const encoder = new TextEncoder();
    const parts: Entry[][] = [];
    let part: Entry[] = [];
    let bodyBytes = FRAME_BYTES;
    for (const entry of entries) {
        const entryBytes = encoder.encode(entry.text).length + 1;
        if (part.length === ENTRIES_MAX || (part.length > 0 && bodyBytes + entryBytes > BODY_BYTES_MAX)) {
            parts.push(part);
            part = [];
            bodyBytes = FRAME_BYTES;
        }
        part.push(entry);
        bodyBytes += entryBytes;
    }
    return [...parts, part];
}

function partKey(key: string | null, index: number): string | null {
    if (key === null || index === 0) return key;
    const suffix = `~part${index + 1}`;
    if (key.length + suffix.length > KEY_LENGTH_MAX) {
        throw new TypeError(`idempotency_key must leave room for "${suffix}" within ${KEY_LENGTH_MAX} characters`);
    }
    return key + suffix;
}

/** Sends the parts that have no results yet. */
async function sendRest(
    cluster: Cluster,
    parts: Part[],
    key: string | null,
    signal?: AbortSignal,
): Promise<BatchResult[]> {
    const results: BatchResult[] = [];
    for (const part of parts) {
        try {
            part.results ??= await sendPart(cluster, part, signal);
        } catch (caught) {
            let error = asError(caught);
            if (error instanceof OutcomeUnknown) part.doubt = error;
            if (results.length === 0 && !part.doubt) throw error;
            if (error instanceof Refused && error.index !== undefined) {
                error = refusal({ ...error.problem, index: results.length + error.index });
            }
            const unknown = part.doubt ? part.entries.length : 0;
            throw new BatchInterrupted(error, results, unknown, key ?? undefined, () => sendRest(cluster, parts, key));
        }
        results.push(...part.results);
    }
    return results;
}

async function sendPart(cluster: Cluster, part: Part, signal?: AbortSignal): Promise<BatchResult[]> {
    try {
        return (await (part.doubt ? part.doubt.repeat() : cluster.call({ ...part.call, signal }))) as BatchResult[];
    } catch (error) {
        // An entry that fits no request fails alone, like any other value that is too large.
        if (!(error instanceof Refused && error.status === 413 && part.entries.length === 1)) throw error;
        return part.entries.map(({ key }) => ({ ...error.problem, key }));
    }
}
