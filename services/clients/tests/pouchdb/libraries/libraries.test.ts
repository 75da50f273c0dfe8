// These tests check what the manual says of RxDB and nano.

import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { once } from "node:events";
import { test, type TestContext } from "node:test";
import Nano from "nano";
import { createRxDatabase, defaultConflictHandler, type RxCollection } from "rxdb";
import { getFetchWithCouchDBAuthorization, replicateCouchDB } from "rxdb/plugins/replication-couchdb";
import { getRxStorageMemory } from "rxdb/plugins/storage-memory";
import { AP, Cluster, eventually, US } from "../../cluster.js";
import { create, ids } from "../databases.js";

interface Note {
    id: string;
    text: string;
}

interface SyncOptions {
    isStorable?: (note: Note) => boolean;
    live?: boolean;
}

const cluster = await Cluster.start();

const properties = { id: { type: "string", maxLength: 100 }, text: { type: "string" } };
const schema = { version: 0, primaryKey: "id", type: "object", properties };

/** Starts a device. Its conflict handler joins both texts. */
async function device(context: TestContext, url: string, { isStorable, live = true }: SyncOptions = {}) {
    const storage = getRxStorageMemory();
    const db = await createRxDatabase<{ notes: RxCollection<Note> }>({
        name: `d${randomUUID()}`,
        storage,
        multiInstance: false,
    });
    const seen = { conflicts: 0, errors: [] as string[] };
    const resolve = ({ realMasterState, newDocumentState }: { realMasterState: Note; newDocumentState: Note }) => {
        seen.conflicts++;
        return Promise.resolve({ ...realMasterState, text: `${realMasterState.text}+${newDocumentState.text}` });
    };
    await db.addCollections({ notes: { schema, conflictHandler: { ...defaultConflictHandler, resolve } } });
    const replication = replicateCouchDB<Note>({
        replicationIdentifier: "notes",
        collection: db.notes,
        url: `${url}/`,
        fetch: getFetchWithCouchDBAuthorization("device", "unused"),
        live,
        retryTime: 50,
        pull: {},
        push: { modifier: (note) => (isStorable?.(note) === false ? null : note) },
    });
    replication.error$.subscribe((error) => seen.errors.push(error.code));
    context.after(() => db.close());
    const sees = (text: string) =>
        eventually(async () => assert.equal((await db.notes.findOne("a").exec())?.text, text));
    return { notes: db.notes, replication, seen, sees };
}

void test("RxDB's conflict handler sees an edit that its region has, and none made during a cut", async (context) => {
    const [us, , ap] = await create(cluster, "conflicts");
    const ann = await device(context, us.name);
    const bob = await device(context, ap.name);
    await Promise.all([ann, bob].map(({ replication }) => replication.awaitInitialReplication()));
    await cluster.whileCutOff(AP, async () => {
        await ann.notes.insert({ id: "a", text: "ann" });
        await bob.notes.insert({ id: "a", text: "bob" });
        for (const region of [us, ap]) await eventually(() => region.get("a"));
    });
    await cluster.converged();
    const winner = await us.get<Note>("a", { conflicts: true });
    for (const { sees } of [ann, bob]) await sees(winner.text);
    const inbox = await cluster.api<{ conflicts: unknown[] }>(US, "GET", "/v1/conflicts?table=conflicts");
    assert.deepEqual([ann.seen.conflicts, bob.seen.conflicts, inbox.conflicts.length], [0, 0, 1]);

    await ann.replication.pause();
    await ann.notes.upsert({ id: "a", text: "offline" });
    await us.put({ ...winner, text: "online" });
    await ann.replication.start();
    await bob.sees("online+offline");
});

void test("RxDB does not create its database", async (context) => {
    const { seen, replication } = await device(context, `${cluster.urls[US]}/couch/absent`, { live: false });
    await eventually(() => assert.ok(seen.errors.includes("RC_PULL")));
    await create(cluster, "absent");
    await replication.awaitInitialReplication();
});

void test("RxDB repeats a push with an unstorable document, unless a modifier leaves that out", async (context) => {
    const [us] = await create(cluster, "unstorable");
    const notes = [
        { id: "a", text: "good" },
        { id: "b", text: "x".repeat(1 << 20) },
    ];
    const stuck = await device(context, us.name);
    await stuck.notes.bulkInsert(notes);
    await eventually(() => assert.deepEqual(stuck.seen.errors.slice(0, 2), ["RC_PUSH", "RC_PUSH"]));
    assert.deepEqual(await ids(us), []);
    await stuck.replication.cancel();
    await (await device(context, us.name, { isStorable: ({ text }) => text.length < 100_000 })).notes.bulkInsert(notes);
    await eventually(async () => assert.deepEqual(await ids(us), ["a"]));
});

void test("nano works with parseUrl off, and without its cookies and queries", async () => {
    const url = `${cluster.urls[US]}/couch`;
    const options = { url, parseUrl: false };
    const nano = Nano(options);
    await nano.db.create("nano");
    await assert.rejects((Nano(`${url}/nano`) as unknown as Nano.DocumentScope<Note>).info(), { statusCode: 404 });
    const db = nano.use<{ text?: string }>("nano");
    const { rev } = await db.insert({ text: "Buy tea" }, "tea");
    await db.attachment.insert("tea", "photo", Buffer.from("png"), "image/png", { rev });
    assert.equal(String(await db.attachment.get("tea", "photo")), "png");
    await db.bulk({ docs: [{ _id: "milk" }] });
    assert.equal((await db.list({ include_docs: true })).rows[1].doc?.text, "Buy tea");
    const [changes] = (await once(db.changesReader.spool({ since: "0" }), "batch")) as [unknown[]];
    assert.equal(changes.length, 2);
    await assert.rejects(nano.auth("ann", "token"), { statusCode: 404 });
    await assert.rejects(db.find({ selector: {} }), { statusCode: 501 });
});
