// Times keystrokes from one editor to another.

import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import * as prng from "lib0/prng";
import { WebSocket } from "ws";
import { WebsocketProvider } from "y-websocket";
import * as Y from "yjs";
import { atMost, compete, type Figure, quantile } from "./report.js";
import { call, type Server, waitFor } from "./servers.js";

const LINE_LENGTH = 100;
/** The writer types this many letters at one place and erases them, so the text keeps its size. */
const RUN_LENGTH = 25;
const WARM_UP = 200;

export async function keystrokes(ours: Server, theirs: Server, count: number, rounds: number): Promise<Figure[]> {
    await call("PUT", `${ours.url}/v1/tables/pads`, { type: "text" });
    const figure = await compete(rounds, {
        theirs: () => measure(theirs, 1000, count),
        small: () => measure(ours, 1000, count),
        large: () => measure(ours, 1_000_000, count),
    });
    return [
        figure(
            "a keystroke, ms beyond the y-websocket server: p50",
            ({ small, theirs }) => small.p50 - theirs.p50,
            atMost(2),
        ),
        figure("Tombolo: p50 ms", ({ small }) => small.p50),
        figure("y-websocket server: p50 ms", ({ theirs }) => theirs.p50),
        figure("Tombolo: p99 ms", ({ small }) => small.p99),
        figure("y-websocket server: p99 ms", ({ theirs }) => theirs.p99),
        figure("a keystroke in 1 MB ÷ in 1 kB: p50", ({ large, small }) => large.p50 / small.p50, atMost(2)),
        figure("a keystroke in 1 MB ÷ in 1 kB: cpu", ({ large, small }) => large.cpuUs / small.cpuUs, atMost(2)),
        figure("in 1 kB: cpu µs", ({ small }) => small.cpuUs),
        figure("in 1 MB: cpu µs", ({ large }) => large.cpuUs),
    ];
}

export async function join(server: Server, room: string, table = "pads") {
    const doc = new Y.Doc();
    const provider = new WebsocketProvider(`${server.url.replace("http", "ws")}/yjs/${table}`, room, doc, {
        WebSocketPolyfill: WebSocket as unknown as typeof globalThis.WebSocket,
        // Otherwise the editors of one process would meet without the server.
        disableBc: true,
    });
    provider.on("connection-close", (event) => event && assert.fail(`Socket closed: ${event.code} ${event.reason}`));
    doc.on("destroy", () => provider.destroy());
    await waitFor("an editor's sync", () => provider.synced);
    return { doc, text: doc.getText("text") };
}

async function measure(server: Server, length: number, count: number) {
    const [room, random] = [randomUUID(), prng.create(1)];
    const [writer, reader] = [await join(server, room), await join(server, room)];
    const deliver = (edit: () => void) =>
        new Promise((resolve) => {
            reader.doc.once("update", resolve);
            writer.doc.transact(edit);
        });
    const type = async (keys: number) => {
        const timesMs: number[] = [];
        for (let key = 0, at = 0; key < keys; key++) {
            const step = key % (2 * RUN_LENGTH);
            if (step === 0) at = prng.int32(random, 0, length);
            const started = performance.now();
            await deliver(() =>
                step < RUN_LENGTH ? writer.text.insert(at++, prng.letter(random)) : writer.text.delete(--at, 1),
            );
            timesMs.push(performance.now() - started);
        }
        return timesMs;
    };

    // Lines that are written in reverse stay separate blocks, as in a text with a history.
    await deliver(() => {
        while (writer.text.length < length) writer.text.insert(0, prng.word(random, LINE_LENGTH, LINE_LENGTH));
    });
    await type(WARM_UP);
    const cpuMs = server.cpuMs();
    const timesMs = await type(count);
    const cpuUs = ((server.cpuMs() - cpuMs) * 1000) / count;

    for (const { doc, text } of [reader, await join(server, room)]) {
        assert.ok(text.toJSON() === writer.text.toJSON(), "The editors' texts differ");
        assert.ok(Y.equalSnapshots(Y.snapshot(doc), Y.snapshot(writer.doc)), "An editor lacks keystrokes");
        doc.destroy();
    }
    writer.doc.destroy();
    return { p50: quantile(timesMs, 0.5), p99: quantile(timesMs, 0.99), cpuUs };
}
