// An editor that has met a limit goes on once its user has deleted the cause.

import assert from "node:assert/strict";
import { test } from "node:test";
import * as Y from "yjs";
import { Cluster, EU, US } from "../cluster.js";
import { Editor, Pads } from "./editors.js";

const settings = "items.item_bytes_max = 65536\nhttp.value_bytes_max = 16384";
const cluster = await Cluster.start({ settings });
const pads = await Pads.define(cluster);

function nested(levels: number, wrap: (inner: unknown) => unknown): unknown {
    return levels === 0 ? null : wrap(nested(levels - 1, wrap));
}

const EXCESSES: Record<string, [RegExp, () => unknown]> = {
    "a large image": [/^4413 /, () => new Uint8Array(3_000_000)],
    "many small nodes": [/^4413 /, () => Y.Array.from(Array.from({ length: 20_000 }, () => new Y.Text("cell")))],
    "a paste that overfills the item": [/^1013 /, () => "x".repeat(50_000)],
    "a deep value": [/^4400 .*nesting/, () => nested(500, (inner) => [inner])],
    "deep types": [/^4400 .*nesting/, () => nested(150, (inner) => new Y.Map([["inner", inner]]))],
};

/** Adds content that closes the socket, deletes it, types on, and connects again. */
async function exceedAndDelete(editor: Editor, name: string): Promise<void> {
    const [close, content] = EXCESSES[name];
    const map = editor.doc.getMap("map");
    // The editor keeps deleted content, and sends it, as long as it could be restored.
    new Y.UndoManager(map);
    map.set("kept", new Uint8Array(30_000));
    map.set("excess", content());
    await editor.isClosed(close);
    editor.closes.length = 0;
    map.delete("excess");
    editor.text.insert(0, "later");
    editor.provider.connect();
}

for (const name of Object.keys(EXCESSES)) {
    void test(`deleted content counts against no limit: ${name}`, async () => {
        const room = name.replaceAll(" ", "-");
        await exceedAndDelete(await pads.join(US, room), name);
        await pads.holds(EU, room, "later");
        assert.deepEqual([...(await pads.join(EU, room)).doc.getMap("map").keys()], ["kept"]);
    });
}

void test("deleted content counts as long as the table keeps history", async () => {
    await cluster.api(US, "PUT", "/v1/tables/essays", { type: "text", keep_history: true });
    const join = () => new Editor(pads.server(US, "essays"), "room").synced();
    const [ann, bob] = [await join(), await join()];
    await exceedAndDelete(ann, "a large image");
    await ann.isClosed(/^4413 /);
    await cluster.api(US, "PATCH", "/v1/tables/essays", { keep_history: false });
    ann.provider.connect();
    await bob.sees("later");
});

void test("one image replaces another, although the item cannot hold both", async () => {
    const ann = await pads.join(US, "replaced");
    for (let version = 1; version <= 10; version++) {
        ann.doc.getMap("map").set("image", new Uint8Array(50_000).fill(version));
        ann.text.insert(0, "x");
        await pads.holds(EU, "replaced", "x".repeat(version));
    }
    assert.deepEqual(ann.closes, []);
    assert.deepEqual((await pads.join(EU, "replaced")).doc.getMap("map").get("image"), new Uint8Array(50_000).fill(10));
});
