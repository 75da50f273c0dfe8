// PouchDB and y-websocket need only the prefix in their address, at a member and at an outsider.

import assert from "node:assert/strict";
import { test } from "node:test";
import { Cluster, EU, eventually, send, US } from "./cluster.js";
import { assertSame, device, documents, ids, LIVE, remote } from "./pouchdb/databases.js";
import { Editor } from "./yjs/editors.js";

const cluster = await Cluster.start({ regions: ["us-east", "eu-west"], spaces: { eu: { regions: ["eu-west"] } } });
const [outsider, member] = cluster.urls.map((url) => `${url}/spaces/eu`);

void test("devices synchronize within a space", async () => {
    const [phone, laptop] = [device(), device()];
    await phone.bulkDocs(documents("note", 3));
    await phone.replicate.to(remote(`${member}/couch/notes`));
    const live = laptop.sync(remote(`${outsider}/couch/notes`), LIVE);
    try {
        await laptop.put({ _id: "with/slash" });
        await eventually(async () => {
            await phone.replicate.from(remote(`${member}/couch/notes`));
            assert.equal((await ids(phone)).length, 4);
            await assertSame(phone, laptop);
        });
    } finally {
        live.cancel();
    }
    assert.equal((await send("GET", `${cluster.urls[EU]}/couch/notes`)).status, 404);
});

void test("editors meet in a space until it is dropped", async () => {
    await cluster.api(EU, "PUT", "/spaces/eu/v1/tables/pads", { type: "text" });
    const join = (url: string) => new Editor(`${url.replace("http", "ws")}/yjs/pads`, "room").synced();
    const [ann, bob] = await Promise.all([member, outsider].map(join));
    ann.text.insert(0, "Hello");
    await bob.sees("Hello");
    bob.text.insert(5, " back");
    await ann.sees("Hello back");
    await cluster.admin(US, "DELETE", "/v1/spaces/eu");
    for (const editor of [ann, bob]) await eventually(() => assert.match(editor.closes.join(), /404/));
});
