// These tests edit together in healthy regions.

import assert from "node:assert/strict";
import { test } from "node:test";
import * as prng from "lib0/prng";
import type { WebSocket } from "ws";
import * as Y from "yjs";
import { AP, Cluster, EU, eventually, US } from "../cluster.js";
import { agree, Pads, scribble } from "./editors.js";

const cluster = await Cluster.start();
const pads = await Pads.define(cluster);

void test("an edit reaches its room in every region, and no other room", async () => {
    const room = "team/Zürich notes";
    const [ann, bob, cy] = await pads.joinEverywhere(room);
    const [neighbour, outsider] = [await pads.join(US, room), await pads.join(US, "team")];
    ann.text.insert(0, "hello world");
    await cy.sees("hello world");
    cy.text.delete(5, 6);
    for (const editor of [ann, bob, neighbour]) await editor.sees("hello");
    await pads.holds(EU, room, "hello");
    assert.equal(outsider.text.length, 0);
});

void test("maps, arrays, XML and embeds reach editors and newcomers", async () => {
    const [ann, bob] = await pads.joinEverywhere("shapes");
    const values = { no: null, half: 0.5, large: 2 ** 40, bytes: new Uint8Array([0, 255]), deep: { a: ["😀"] } };
    const map = ann.doc.getMap("map");
    for (const [key, value] of Object.entries({ ...values, gone: new Y.Text("gone") })) map.set(key, value);
    map.set("list", Y.Array.from([1, 2, 3])).delete(1);
    map.delete("gone");
    const paragraph = new Y.XmlElement("p");
    const words = new Y.XmlText("hi there");
    bob.doc.getXmlFragment("page").insert(0, [paragraph]);
    paragraph.setAttribute("lang", "en");
    paragraph.insert(0, [words]);
    words.format(0, 2, { b: {} });
    bob.text.insert(0, "ab");
    bob.text.insertEmbed(1, { image: "tea.png" });
    await agree(ann, bob);
    await cluster.converged();
    const newcomer = await pads.join(AP, "shapes");
    await agree(ann, newcomer);
    for (const { doc } of [ann, bob, newcomer]) {
        assert.deepEqual(doc.getMap("map").toJSON(), { ...values, list: [1, 3] });
        assert.equal(doc.getXmlFragment("page").toJSON(), '<p lang="en"><b>hi</b> there</p>');
    }
    await pads.holds(AP, "shapes", "ab");
});

void test("REST edits in UTF-16 positions beside editors", async () => {
    await pads.rest(US, "PUT", "rest", "😀 tea");
    const [ann, bob, cy] = await pads.joinEverywhere("rest");
    await cy.sees("😀 tea");
    cy.provider.disconnect();
    cy.text.insert(6, "pot");
    cy.doc.getMap("map").set("kept", true);
    await pads.rest(US, "PATCH", "rest", { insert: { at: 3, text: "green " } });
    await bob.sees("😀 green tea");
    await pads.rest(EU, "PATCH", "rest", { delete: { at: 0, count: 3 } });
    cy.provider.connect();
    await ann.sees("green teapot");
    await pads.rest(US, "PUT", "rest", "coffee");
    await cy.sees("coffee");
    await agree(ann, bob, cy);
    assert.equal(ann.doc.getMap("map").get("kept"), true);
});

void test("awareness crosses regions, greets newcomers, ends with its socket, and is not stored", async () => {
    await cluster.converged();
    const stored = await cluster.admin(US, "GET", "/v1/digests");
    const [ann, bob] = [await pads.join(US, "aware"), await pads.join(EU, "aware")];
    ann.provider.awareness.setLocalState({ name: "Ann" });
    bob.provider.awareness.setLocalState({ name: "Bob" });
    await ann.meets("Ann", "Bob");
    const newcomer = await pads.join(AP, "aware");
    await newcomer.meets("Ann", "Bob");

    const origins: unknown[] = [];
    newcomer.provider.awareness.on("change", (_: unknown, origin: unknown) => origins.push(origin));
    bob.provider.shouldConnect = false;
    (bob.provider.ws as unknown as WebSocket).terminate();
    for (const editor of [ann, newcomer]) await editor.meets("Ann");
    assert.ok(!origins.includes("timeout"), "the client timed the state out by itself");
    assert.deepEqual(await cluster.admin(US, "GET", "/v1/digests"), stored);
});

void test("a lone editor hears its own awareness, which keeps it connected", async () => {
    const { provider } = await pads.join(US, "alone");
    let heard = "";
    provider.ws?.addEventListener("message", ({ data }) => (heard += Buffer.from(data as ArrayBuffer).toString()));
    provider.awareness.setLocalState({ name: "Ann" });
    await eventually(() => assert.match(heard, /"Ann"/));
});

void test("Yjs and the server agree on seeded concurrent edits with emoji and formatting", async (context) => {
    const seeds = process.env.TOMBOLO_SEED ? [Number(process.env.TOMBOLO_SEED)] : [1, 2, 3, 4, 5, 6, 7, 8];
    const copy = (from: Y.Doc, to: Y.Doc) => Y.applyUpdate(to, Y.encodeStateAsUpdate(from, Y.encodeStateVector(to)));
    for (const seed of seeds) {
        await context.test(`TOMBOLO_SEED=${seed}`, async () => {
            const random = prng.create(seed);
            const room = `seed-${seed}`;
            // The authors have no sockets, so the seed alone decides what each has seen.
            const authors = [1, 2 ** 31, 2 ** 32 - 1].map((clientID) => Object.assign(new Y.Doc(), { clientID }));
            const relay = await pads.join(US, room);
            for (let round = 0; round < 60; round++) {
                const author = prng.oneOf(random, authors);
                copy(prng.oneOf(random, authors), author);
                scribble(author.getText("text"), random, 5);
                copy(author, relay.doc);
            }
            await pads.holds(EU, room, relay.text.toJSON());
            await agree(relay, await pads.join(EU, room));
            assert.deepEqual(relay.closes, []);
        });
    }
});

void test("Yjs and the server agree on edits that split an emoji", async () => {
    const ann = await pads.join(US, "split");
    ann.text.insert(0, "a😀b😀c");
    await pads.holds(US, "split", "a😀b😀c");
    ann.text.delete(5, 1);
    ann.text.insert(2, "x");
    await pads.holds(EU, "split", "a\ufffdx\ufffdb\ufffdc");
    await agree(ann, await pads.join(EU, "split"));
});
