// Random documents must read the same from a region as from Yjs alone.
// TOMBOLO_SEED selects other documents, and TOMBOLO_DOCUMENTS sets their number.

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { on, once } from "node:events";
import { test } from "node:test";
import * as decoding from "lib0/decoding";
import * as encoding from "lib0/encoding";
import { WebSocket } from "ws";
import * as Y from "yjs";
import { AP, Cluster, EU, eventually, US } from "../cluster.js";
import { describe, randomDocument } from "./random-documents.js";

const SYNC = 0;
const [STATE_VECTOR, DIFFERENCE, UPDATE] = [0, 1, 2];

const first = Number(process.env.TOMBOLO_SEED ?? 1);
const seeds = Array.from({ length: Number(process.env.TOMBOLO_DOCUMENTS ?? 20) }, (_, n) => first + n);
const documents = seeds.map((seed) => ({ seed, ...randomDocument(seed, 300) }));
const cluster = await Cluster.start();

/** Sends `updates` to a room, and returns its whole document. A provider would tidy formats, and so add edits. */
async function exchange(region: number, room: string, updates: Uint8Array[] = []): Promise<Uint8Array> {
    const socket = new WebSocket(`${cluster.urls[region].replace("http", "ws")}/yjs/${room}`);
    const messages = on(socket, "message", { close: ["close"] }) as AsyncIterable<[Buffer]>;
    const closed = once(socket, "close");
    const send = (step: number, payload: Uint8Array) => {
        const encoder = encoding.createEncoder();
        encoding.writeUint8Array(encoder, Uint8Array.of(SYNC, step));
        encoding.writeVarUint8Array(encoder, payload);
        socket.send(encoding.toUint8Array(encoder));
    };
    await once(socket, "open");
    for (const update of updates) send(UPDATE, update);
    send(STATE_VECTOR, Uint8Array.of(0));
    for await (const [message] of messages) {
        if (message[0] !== SYNC || message[1] !== DIFFERENCE) continue;
        socket.close();
        return decoding.readVarUint8Array(decoding.createDecoder(Uint8Array.from(message.subarray(2))));
    }
    throw new Error(`${room} has closed: ${(await closed).join(" ")}`);
}

function load(updates: Uint8Array[]): Y.Doc {
    const doc = new Y.Doc({ gc: false });
    doc.transact(() => updates.forEach((update) => Y.applyUpdate(doc, update)));
    return doc;
}

/** Yjs spoils a surrogate pair whose halves are deleted by two updates, unless those are merged. So all count as spoiled. */
function describeVersion(doc: Y.Doc, snapshot: Y.Snapshot): string {
    return describe(Y.createDocFromSnapshot(doc, snapshot)).replace(/[\ud800-\udfff]/g, "\ufffd");
}

async function assertExact(region: number, table: string, hasHistory: boolean): Promise<void> {
    for (const { seed, updates, snapshots } of documents) {
        const read = (doc: Y.Doc) => ({
            seed,
            vector: Y.encodeStateVector(doc),
            now: describe(doc),
            earlier: hasHistory && snapshots.map((snapshot) => describeVersion(doc, snapshot)),
        });
        const expected = load(updates);
        const { value } = await cluster.api<{ value: string }>(region, "GET", `/v1/tables/${table}/items/${seed}`);
        assert.equal(value, expected.getText("text").toJSON(), `seed ${seed}`);
        assert.deepEqual(read(load([await exchange(region, `${table}/${seed}`)])), read(expected));
    }
}

/** Writes a third of each document, and waits for the compactions. */
async function writeThird(region: number, table: string, third: number): Promise<void> {
    for (const { seed, updates } of documents) {
        const part = updates.filter((_, n) => Math.floor((3 * n) / updates.length) === third);
        await exchange(region, `${table}/${seed}`, part);
    }
    for (const seed of seeds) {
        const path = `/v1/tables/${table}/items/${seed}/history`;
        await eventually(async () => {
            const { stored } = await cluster.api<{ stored: { updates: number } }>(region, "GET", path);
            assert.equal(stored.updates, 1);
        });
    }
    await cluster.converged();
}

function tombolo(args: string[], input?: Buffer): Buffer {
    const options = { input, maxBuffer: Infinity, stdio: "pipe" } as const;
    return execFileSync(process.env.TOMBOLO_BIN ?? "tombolo", ["--url", cluster.urls[EU], ...args], options);
}

for (const [table, keep_history] of Object.entries({ plain: false, history: true })) {
    void test(`random documents outlast compactions, a restart and an export: ${table}`, async () => {
        const copy = `${table}-copy`;
        for (const name of [table, copy]) {
            await cluster.api(US, "PUT", `/v1/tables/${name}`, { type: "text", keep_history });
        }
        for (const [third, region] of [US, AP, EU].entries()) await writeThird(region, table, third);
        await assertExact(US, table, keep_history);
        await cluster.crash(EU);
        await assertExact(EU, table, keep_history);
        tombolo(["put", copy, "--from", "-"], tombolo(["export", table, "--whole"]));
        await assertExact(EU, copy, keep_history);
    });
}
