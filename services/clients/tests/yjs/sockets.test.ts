// These tests check which sockets stay open, and why the others close.

import assert from "node:assert/strict";
import { once } from "node:events";
import { connect } from "node:net";
import { test } from "node:test";
import * as encoding from "lib0/encoding";
import * as Y from "yjs";
import { Cluster, EU, US } from "../cluster.js";
import { agree, Editor, Pads } from "./editors.js";

const [SYNC, AWARENESS] = [0, 1];
const [STATE_VECTOR, UPDATE] = [0, 2];

// These times end sooner than that for a request's head, which is no setting.
const settings = `[http]
keep_alive_s = 3
body_timeout_ms = 3000
stall_timeout_ms = 3000
cors_allow_origins = ["https://listed.example"]`;
const cluster = await Cluster.start({ settings });
const pads = await Pads.define(cluster);

function message(kinds: number[], payload: ArrayLike<number>): Uint8Array {
    return encoding.encode((encoder) => {
        for (const kind of kinds) encoding.writeVarUint(encoder, kind);
        encoding.writeVarUint8Array(encoder, Uint8Array.from(payload));
    });
}

void test("an idle socket outlives the HTTP timeouts", async () => {
    const [ann, bob] = [await pads.join(US, "idle"), await pads.join(US, "idle")];
    ann.text.insert(0, "before");
    await bob.sees("before");
    const younger = connect(Number(new URL(cluster.urls[US]).port), "127.0.0.1");
    younger.write("GET /livez HTTP/1.1\r\n");
    await once(younger.resume(), "close");
    ann.text.insert(6, " and after");
    await bob.sees("before and after");
    assert.deepEqual([ann.closes, bob.closes], [[], []]);
});

void test("both protocols refuse a page of an unlisted origin", async () => {
    const statuses = async (origin: string) => {
        const urls = [`${cluster.urls[US]}/couch/`, `${cluster.urls[US]}/yjs/absent/room`];
        const responses = await Promise.all(urls.map((url) => fetch(url, { headers: { origin } })));
        return responses.map(({ status }) => status);
    };
    for (const origin of ["https://other.example", "null"]) assert.deepEqual(await statuses(origin), [403, 403]);
    assert.deepEqual(await statuses("https://listed.example"), [200, 404]);
});

void test("a table that is missing, of another type or dropped refuses the socket", async () => {
    await cluster.api(US, "PUT", "/v1/tables/plain", { type: "register" });
    await cluster.api(US, "PUT", "/v1/tables/dropped", { type: "text" });
    await new Editor(pads.server(US, "absent"), "room").isClosed(/response: 404/);
    await new Editor(pads.server(US, "plain"), "room").isClosed(/response: 409/);
    const ann = await new Editor(pads.server(US, "dropped"), "room").synced();
    await cluster.api(US, "DELETE", "/v1/tables/dropped");
    await ann.isClosed(/^4404 .*dropped/);
});

void test("garbage closes its socket with a reason, stores nothing, and disturbs no other editor", async () => {
    const [ann, bob] = [await pads.join(US, "garbage"), await pads.join(EU, "garbage")];
    ann.text.insert(0, "clean");
    await bob.sees("clean");
    const stranger = new Y.Doc();
    for (const word of ["first", "second"]) stranger.getText("text").insert(0, word);
    const update = Buffer.from(Y.encodeStateAsUpdate(stranger));
    const letter = update.indexOf("second");
    const billions = [0xff, 0xff, 0xff, 0xff, 0x0f];
    const frames = {
        "a text frame": "hello",
        "an endless number": new Uint8Array(32).fill(0xff),
        "an unknown step": message([SYNC, 9], []),
        "a length beyond the frame": Uint8Array.of(SYNC, UPDATE, ...billions),
        "half an update": message([SYNC, UPDATE], update.subarray(0, letter)),
        "text that is not UTF-8": message([SYNC, UPDATE], Buffer.from(update).fill(0xff, letter, letter + 1)),
        "an update of billions of clients": message([SYNC, UPDATE], billions),
        "a state vector of billions of clients": message([SYNC, STATE_VECTOR], billions),
        "awareness that is not JSON": message([AWARENESS], [1, 7, 1, 1, ...Buffer.from("{")]),
        "an oversized frame": new Uint8Array(33 << 20),
    };
    for (const [name, frame] of Object.entries(frames)) {
        const sender = await pads.join(US, "garbage");
        sender.provider.ws?.send(typeof frame === "string" ? frame : Buffer.from(frame));
        await assert.doesNotReject(sender.isClosed(/^\d+ \w/), name);
        sender.leave();
    }
    ann.text.insert(0, "still ");
    await bob.sees("still clean");
    await agree(ann, bob, await pads.join(US, "garbage"));
    assert.deepEqual([ann.closes, bob.closes], [[], []]);
});
