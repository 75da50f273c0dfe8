// These tests sync PouchDB with healthy regions.

import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { test } from "node:test";
import { Cluster, eventually, US } from "../cluster.js";
import { assertSame, create, device, documents, edit, ids, LIVE, remote, tapped } from "./databases.js";

const cluster = await Cluster.start();

void test("documents sync in both directions, and reach every region", async () => {
    const [us, eu, ap] = await create(cluster, "both");
    const phone = device();
    const odd = ["a/b", "a b+c%2F?#", "🌍 Zürich", "_design/app"];
    await phone.bulkDocs(odd.map((_id) => ({ _id, nested: { list: [1.5, null, '\0"😀'], "": {} } })));
    await phone.bulkDocs(documents("phone", 246));
    await us.bulkDocs(documents("server", 250));
    const { push, pull } = await phone.sync(us);
    assert.deepEqual([push?.docs_written, pull?.docs_written], [250, 250]);
    await cluster.converged();
    await assertSame(phone, us, eu, ap);
    assert.equal((await ap.info()).doc_count, 500);
    for (const id of odd) assert.deepEqual(await eu.get(id), await phone.get(id));
});

void test("live sync carries edits between devices in two regions", async (context) => {
    const [us, , ap] = await create(cluster, "live");
    const [phone, laptop] = [device(), device()];
    for (const sync of [phone.sync(us, LIVE), laptop.sync(ap, LIVE)]) context.after(() => sync.cancel());
    await phone.put({ _id: "note", text: "milk" });
    await eventually(() => laptop.get("note"));
    const rev = await edit(laptop, "note", { text: "tea" });
    await eventually(async () => assert.deepEqual(await phone.get("note"), { _id: "note", _rev: rev, text: "tea" }));
    await phone.remove("note", rev);
    await eventually(() => assert.rejects(laptop.get("note"), { reason: "deleted" }));
});

void test("a checkpoint spares the next sync the old changes, and is no document", async () => {
    const [us] = await create(cluster, "checkpoints");
    const { db, reported } = tapped(us.name);
    const phone = device();
    await us.bulkDocs(documents("old", 150));
    await phone.replicate.from(db);
    assert.equal(reported.splice(0).length, 150);
    await us.put({ _id: "new" });
    await phone.replicate.from(db);
    await phone.replicate.from(db);
    assert.deepEqual(reported, ["new"]);
    assert.deepEqual([(await us.info()).doc_count, (await ids(us)).length], [151, 151]);
});

void test("a long offline history arrives whole, and later edits extend it", async () => {
    const [us, eu] = await create(cluster, "history");
    const phone = device();
    await phone.put({ _id: "note" });
    await phone.sync(us);
    for (let n = 0; n < 30; n++) await edit(phone, "note", { n });
    await phone.sync(us);
    await cluster.converged();
    assert.match(await edit(eu, "note", { n: "last" }), /^32-[0-9a-f]{32}$/);
    await phone.sync(eu);
    const options = { revs: true, conflicts: true };
    const note = await eu.get("note", options);
    assert.deepEqual([note._revisions?.ids.length, note._conflicts], [32, undefined]);
    assert.deepEqual(await phone.get("note", options), note);
});

void test("a deleted document syncs, and either side can create it again", async () => {
    const [us, eu] = await create(cluster, "again");
    const phone = device();
    await phone.put({ _id: "note" });
    for (const [deleter, creator] of [
        [phone, us],
        [us, phone],
    ]) {
        await deleter.remove(await deleter.get("note"));
        await phone.sync(us);
        await assert.rejects(creator.get("note"), { status: 404, reason: "deleted" });
        const newcomer = device();
        await newcomer.replicate.from(us);
        await assertSame(phone, newcomer);
        await creator.put({ _id: "note" });
        await phone.sync(us);
    }
    await cluster.converged();
    await assertSame(phone, us, eu);
    assert.match((await eu.get("note"))._rev, /^5-/);
});

void test("PouchDB defines and drops a table, and fills its successor from the start", async () => {
    const url = `${cluster.urls[US]}/couch/dropped`;
    const phone = device();
    await phone.bulkDocs(documents("note", 3));
    await phone.sync(remote(url));
    assert.equal((await cluster.api<{ type: string }>(US, "GET", "/v1/tables/dropped")).type, "revisions");
    await remote(url).destroy();
    await assert.rejects(cluster.api(US, "GET", "/v1/tables/dropped"), /no_such_table/);
    await remote(url).put({ _id: "successor" });
    const { push, pull } = await phone.sync(remote(url));
    assert.deepEqual([push?.docs_written, pull?.docs_written], [3, 1]);
});

void test("attachments keep their bytes and types through edits on both sides", async () => {
    const [us] = await create(cluster, "attachments");
    const phone = device();
    const files = { "a/b c.png": randomBytes(3000), empty: Buffer.alloc(0), removed: randomBytes(9) };
    let { rev } = await phone.put({ _id: "note" });
    for (const [name, data] of Object.entries(files)) {
        ({ rev } = await phone.putAttachment("note", name, rev, data, "image/png"));
    }
    await phone.sync(us);
    ({ rev } = await us.removeAttachment("note", "removed", await edit(us, "note", { seen: true })));
    await us.putAttachment("note", "added", rev, Buffer.from("hello"), "text/plain");
    await phone.sync(us);
    for (const db of [phone, us]) {
        const { _attachments = {} } = await db.get("note", { attachments: true });
        const found = Object.entries(_attachments).map(([name, file]) => [
            name,
            file.content_type,
            "data" in file && file.data,
        ]);
        assert.deepEqual(found.sort(), [
            ["a/b c.png", "image/png", files["a/b c.png"].toString("base64")],
            ["added", "text/plain", btoa("hello")],
            ["empty", "image/png", ""],
        ]);
    }
});

void test("an attachment of 8 MiB crosses regions, also in both branches of a conflict", async () => {
    const [us, , ap] = await create(cluster, "large");
    const [phone, laptop] = [device(), device()];
    const film = randomBytes(8 << 20);
    await phone.putAttachment("trip", "film", film, "video/mp4");
    await phone.replicate.to(us);
    await cluster.converged();
    const leaves = [await edit(ap, "trip", { title: "Sydney" }), await edit(phone, "trip", { title: "Boston" })];
    await phone.replicate.to(us);
    await cluster.converged();
    await laptop.replicate.from(ap);
    for (const rev of leaves) assert.ok(film.equals((await laptop.getAttachment("trip", "film", { rev })) as Buffer));
});

void test("doc_ids and selectors choose the documents that PouchDB itself chooses", async () => {
    const [us] = await create(cluster, "filters");
    const all = device();
    await all.bulkDocs(
        documents("n", 300).map((doc) => ({ ...doc, tags: [doc.n % 50], by: { name: `u${doc.n % 7}` } })),
    );
    await all.replicate.to(us);
    const filters: [PouchDB.Replication.ReplicateOptions, number][] = [
        [{ doc_ids: ["n0001", "n0299", "absent"] }, 2],
        [{ selector: { n: { $gte: 290, $ne: 295 } } }, 9],
        [{ selector: { "by.name": "u3", n: { $lt: 100 } } }, 14],
        [{ selector: { $or: [{ tags: { $elemMatch: { $eq: 49 } } }, { _id: { $regex: "^n000[12]$" } }] } }, 8],
        [{ selector: { n: { $in: [0, 299] }, absent: { $exists: false } } }, 2],
    ];
    for (const [filter, count] of filters) {
        const [expected, phone] = [device(), device()];
        const { db, reported } = tapped(us.name);
        await expected.replicate.from(all, { ...filter });
        await phone.replicate.from(db, { ...filter, batch_size: 5 });
        await assertSame(expected, phone);
        assert.equal(reported.length, count, JSON.stringify(filter));
    }
});

void test("a live selector passes a document once it matches", async (context) => {
    const [us, eu] = await create(cluster, "selected");
    const phone = device();
    const pull = phone.replicate.from(eu, { ...LIVE, selector: { shared: true } });
    context.after(() => pull.cancel());
    await us.bulkDocs([{ _id: "draft" }, { _id: "first", shared: true }]);
    await eventually(async () => assert.deepEqual(await ids(phone), ["first"]));
    await us.put({ _id: "private" });
    await edit(us, "draft", { shared: true });
    await eventually(async () => assert.deepEqual(await ids(phone), ["draft", "first"]));
});
