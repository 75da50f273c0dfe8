// Replays an editing trace through REST and through a socket, and weighs the compacted text.

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { gunzipSync } from "node:zlib";
import * as prng from "lib0/prng";
import * as Y from "yjs";
import * as yrs from "ywasm";
import { join } from "./keystrokes.js";
import { atMost, type Figure } from "./report.js";
import { call, type Server, waitFor } from "./servers.js";

const BATCH = 1000;

/** Deletes `count` characters at a position, and then inserts `text` there. */
type Edit = [at: number, count: number, text: string];

/** The shape of the public trace. A run is a series of adjacent insertions, or of adjacent deletions. */
const PAPER = { insertions: 182_315, insertionRuns: 6288, deletions: 77_463, deletionRuns: 4424, jumps: 5490 };
export const PAPER_EDITS = PAPER.insertions + PAPER.deletions;

/** Reads a sequential trace of josephg/editing-traces. */
export function readTrace(path: string): Edit[] {
    const json = gunzipSync(new Uint8Array(readFileSync(path))).toString();
    return (JSON.parse(json) as { txns: { patches: Edit[] }[] }).txns.flatMap(({ patches }) => patches);
}

export function generateTrace(count: number): Edit[] {
    const random = prng.create(1);
    const runs = PAPER.insertionRuns + PAPER.deletionRuns;
    const edits: Edit[] = [];
    let [at, length] = [0, 0];
    while (edits.length < count) {
        if (random.next() < PAPER.jumps / runs) at = prng.int32(random, 0, length);
        if (at === 0 || random.next() < PAPER.insertionRuns / runs) {
            do {
                edits.push([at++, 0, prng.letter(random)]);
                length++;
            } while (random.next() > PAPER.insertionRuns / PAPER.insertions);
        } else {
            do {
                edits.push([--at, 1, ""]);
                length--;
            } while (at > 0 && random.next() > PAPER.deletionRuns / PAPER.deletions);
        }
    }
    return edits.slice(0, count);
}

export async function trace(server: Server, edits: Edit[], rounds: number): Promise<Figure[]> {
    const expected = replayLocally(edits);
    await call("PUT", `${server.url}/v1/tables/papers`, { type: "text" });
    const keys = Array.from({ length: rounds }, (_, round) => `round-${round}`);
    const seconds: number[] = [];
    for (const key of keys) seconds.push(await replay(server, key, edits));
    const sizes = await Promise.all(keys.map((key) => compactedBytes(server, key, expected.text)));
    const ratios = sizes.map((bytes) => bytes / expected.bytes);
    const relayed: number[] = [];
    for (const key of keys) relayed.push(await relay(server, `socket-${key}`, expected.updates, expected.text));
    const count = edits.length.toLocaleString("en");
    return [
        { name: `${count} edits in batches, as Yjs updates: s`, rounds: relayed, goal: atMost(3) },
        { name: `${count} edits in batches, through REST: s`, rounds: seconds, goal: atMost(3) },
        { name: "their bytes after compaction ÷ yrs's encoding", rounds: ratios, goal: atMost(3) },
        { name: "Tombolo: bytes", rounds: sizes },
        { name: "yrs: bytes", rounds: [expected.bytes] },
    ];
}

/** Returns the final text according to Yjs, one update per batch, and the size in which yrs encodes that document. */
function replayLocally(edits: Edit[]) {
    const doc = Object.assign(new Y.Doc(), { clientID: 2 ** 31 });
    const text = doc.getText("text");
    const updates: Uint8Array[] = [];
    doc.on("update", (update) => updates.push(update));
    for (let first = 0; first < edits.length; first += BATCH) {
        doc.transact(() => {
            for (const [at, count, inserted] of edits.slice(first, first + BATCH)) {
                text.delete(at, count);
                text.insert(at, inserted);
            }
        });
    }
    const copy = new yrs.YDoc({});
    yrs.applyUpdate(copy, Y.encodeStateAsUpdate(doc), undefined);
    return { text: text.toJSON(), updates, bytes: yrs.encodeStateAsUpdate(copy).length };
}

/** Returns the seconds until another editor has all updates. Each waits for the one before it. */
async function relay(server: Server, room: string, updates: Uint8Array[], expected: string): Promise<number> {
    const [writer, reader] = [await join(server, room, "papers"), await join(server, room, "papers")];
    const started = performance.now();
    for (const update of updates) {
        await new Promise((resolve) => {
            reader.doc.once("update", resolve);
            Y.applyUpdate(writer.doc, update);
        });
    }
    const seconds = (performance.now() - started) / 1000;
    assert.ok(reader.text.toJSON() === expected, "The other editor's text differs");
    for (const { doc } of [writer, reader]) doc.destroy();
    return seconds;
}

/** Returns the seconds until the last edit is durable. */
async function replay({ url }: Server, key: string, edits: Edit[]): Promise<number> {
    const writes = edits.map(([at, count, text]) => ({
        table: "papers",
        key,
        patch: { ...(count > 0 && { delete: { at, count } }), ...(text && { insert: { at, text } }) },
    }));
    const started = performance.now();
    for (let at = 0; at < writes.length; at += BATCH) {
        const { results } = await call<{ results: { status: number }[] }>("POST", `${url}/v1/batch`, {
            writes: writes.slice(at, at + BATCH),
        });
        assert.equal(
            results.find(({ status }) => status >= 300),
            undefined,
        );
    }
    return (performance.now() - started) / 1000;
}

async function compactedBytes({ url }: Server, key: string, expected: string): Promise<number> {
    const item = `${url}/v1/tables/papers/items/${key}`;
    const stored = async () =>
        (await call<{ stored: { updates: number; bytes: number } }>("GET", `${item}/history`)).stored;
    await waitFor("compaction", async () => (await stored()).updates === 1);
    assert.ok((await call<{ value: string }>("GET", item)).value === expected, "The text differs from that of Yjs");
    return (await stored()).bytes;
}
