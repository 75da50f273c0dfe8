// PouchDB's databases, on a device and in the regions.

import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import http from "pouchdb-adapter-http";
import memory from "pouchdb-adapter-memory";
import PouchDB from "pouchdb-core";
import replication from "pouchdb-replication";
import { type Cluster, unawaited, US } from "../cluster.js";

PouchDB.plugin(http).plugin(memory).plugin(replication);

export type Fields = Record<string, unknown>;
export type Database = PouchDB.Database<Fields>;

export const LIVE = { live: true, retry: true, back_off_function: () => 50 };

export function device(): Database {
    return new PouchDB(randomUUID(), { adapter: "memory" });
}

export function remote(url: string, options?: PouchDB.Configuration.RemoteDatabaseConfiguration): Database {
    const db = new PouchDB<Fields>(url, options);
    // A replication calls `info` after each batch, to show its progress, and leaves a failure of that call unhandled.
    const info = db.info.bind(db);
    db.info = () => {
        const answer = info();
        unawaited.add(answer);
        return answer.finally(() => unawaited.delete(answer));
    };
    return db;
}

/** Creates a database, and opens it in each region. The `name` of each is its URL. */
export async function create(cluster: Cluster, name: string): Promise<Database[]> {
    await cluster.api(US, "PUT", `/couch/${name}`);
    await cluster.converged();
    const auth = cluster.token ? { username: "operator", password: cluster.token } : undefined;
    return cluster.urls.map((url) => remote(`${url}/couch/${name}`, { auth }));
}

/** Opens a database, and records the ids that its feed reports. */
export function tapped(url: string, password?: string): { db: Database; reported: string[] } {
    const reported: string[] = [];
    const db = remote(url, {
        auth: password ? { username: "device", password } : undefined,
        fetch: async (target, init) => {
            const response = await PouchDB.fetch(target, init);
            if (!response.ok || !response.url.includes("/_changes")) return response;
            const page = (await response.json()) as { results: { id: string }[] };
            reported.push(...page.results.map((change) => change.id));
            return Response.json(page);
        },
    });
    return { db, reported };
}

/** Returns documents in the order of their ids. */
export function documents(prefix: string, count: number) {
    return Array.from({ length: count }, (_, n) => ({ _id: prefix + String(n).padStart(4, "0"), n }));
}

export async function ids(db: Database): Promise<string[]> {
    return (await db.allDocs()).rows.map((row) => row.id);
}

export async function edit(db: Database, id: string, fields: Fields): Promise<string> {
    return (await db.put({ ...(await db.get(id)), ...fields })).rev;
}

/** Asserts that all databases have the same winners and the same leaves, deleted ones included. */
export async function assertSame(first: Database, ...others: Database[]): Promise<void> {
    const expected = await contents(first);
    for (const db of others) assert.deepEqual(await contents(db), expected);
}

async function contents(db: Database) {
    const { results } = await db.changes({ style: "all_docs", include_docs: true, batch_size: 1000 });
    return new Map(results.map(({ id, doc, changes }) => [id, { doc, leaves: changes.map(({ rev }) => rev).sort() }]));
}

/** Asserts that an answer is one of CouchDB's errors. */
export async function assertRefused(answer: Promise<Response>, status: number, error: string): Promise<void> {
    const response = await answer;
    const body = (await response.json()) as Fields;
    assert.deepEqual([response.status, body.error], [status, error]);
    assert.match(body.reason as string, /\w/);
}
