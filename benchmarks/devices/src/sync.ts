// Times the first sync of an empty PouchDB.

import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import * as prng from "lib0/prng";
import http from "pouchdb-adapter-http";
import memory from "pouchdb-adapter-memory";
import PouchDB from "pouchdb-core";
import replication from "pouchdb-replication";
import { below, compete, type Figure } from "./report.js";
import { call, type Server } from "./servers.js";

PouchDB.plugin(http).plugin(memory).plugin(replication);

const BULK = 500;

export async function firstSync(ours: Server, theirs: Server, count: number, rounds: number): Promise<Figure[]> {
    const random = prng.create(1);
    const hex = () => Buffer.from(prng.uint8Array(random, 16)).toString("hex");
    const docs = Array.from({ length: count }, () => ({
        _id: hex(),
        _rev: `1-${hex()}`,
        text: prng.word(random, 200, 200),
    }));
    const expected = docs.toSorted((a, b) => (a._id < b._id ? -1 : 1));

    const prepare = async (server: Server, path: string) => {
        const url = server.url + path;
        await call("PUT", url);
        for (let at = 0; at < count; at += BULK) {
            await call("POST", `${url}/_bulk_docs`, { docs: docs.slice(at, at + BULK), new_edits: false });
        }
        return async () => {
            const device = new PouchDB(randomUUID(), { adapter: "memory" });
            const [started, cpuMs] = [performance.now(), server.cpuMs()];
            await device.replicate.from(url);
            const result = { s: (performance.now() - started) / 1000, cpuS: (server.cpuMs() - cpuMs) / 1000 };
            const { rows } = await device.allDocs({ include_docs: true });
            assert.deepEqual(
                rows.map(({ doc }) => doc),
                expected,
            );
            await device.destroy();
            return result;
        };
    };

    const figure = await compete(rounds, {
        ours: await prepare(ours, "/couch/notes"),
        theirs: await prepare(theirs, "/notes"),
    });
    const name = `first sync of ${count.toLocaleString("en")} documents: time ÷ pouchdb-server's`;
    return [
        figure(name, ({ ours, theirs }) => ours.s / theirs.s, below(1)),
        figure("Tombolo: s", ({ ours }) => ours.s),
        figure("pouchdb-server: s", ({ theirs }) => theirs.s),
        figure("Tombolo: cpu s", ({ ours }) => ours.cpuS),
        figure("pouchdb-server: cpu s", ({ theirs }) => theirs.cpuS),
    ];
}
