// These tests edit with Tiptap and with bare providers, without tokens.

import assert from "node:assert/strict";
import { test } from "node:test";
import { Editor } from "@tiptap/core";
import Bold from "@tiptap/extension-bold";
import Collaboration from "@tiptap/extension-collaboration";
import Document from "@tiptap/extension-document";
import Paragraph from "@tiptap/extension-paragraph";
import Text from "@tiptap/extension-text";
import { Window } from "happy-dom";
import { AP, Cluster, EU, eventually, US } from "../../cluster.js";
import { Pads } from "../editors.js";
import { Socket, VERSIONS } from "./providers.js";

const cluster = await Cluster.start();
const pads = await Pads.define(cluster);
const { urls } = cluster;

const window = new Window();
for (const name of ["window", "document", "navigator", "Node", "getComputedStyle"] as const) {
    Object.defineProperty(globalThis, name, { value: Reflect.get(window, name) });
}

void test("two Tiptap editors write together in two regions, through a cut link", async (context) => {
    const join = async (region: number) => {
        const client = await new Socket(urls[region]).open("plan").saved();
        const extensions = [Document, Paragraph, Text, Bold, Collaboration.configure({ document: client.doc })];
        const editor = new Editor({ extensions });
        context.after(() => editor.destroy());
        return { client, editor, shows: (html: string) => eventually(() => assert.equal(editor.getHTML(), html)) };
    };
    const ann = await join(US);
    const bob = await join(AP);
    ann.editor.commands.setContent("<p>Buy tea</p>");
    await bob.shows("<p>Buy tea</p>");
    await cluster.whileCutOff(AP, async () => {
        ann.editor.chain().setTextSelection({ from: 1, to: 4 }).setBold().run();
        bob.editor.commands.insertContentAt(8, " and 🍰");
        bob.editor.commands.insertContentAt(bob.editor.state.doc.content.size, "<p>Today</p>");
        await Promise.all([ann.client.saved(), bob.client.saved()]);
        await ann.shows("<p><strong>Buy</strong> tea</p>");
        await bob.shows("<p>Buy tea and 🍰</p><p>Today</p>");
    });
    for (const { shows } of [ann, bob, await join(EU)])
        await shows("<p><strong>Buy</strong> tea and 🍰</p><p>Today</p>");
    await pads.holds(EU, "plan", "");
    await cluster.converged();
});

for (const version of VERSIONS) {
    void test(`version ${version} shares edits and awareness with y-websocket`, async () => {
        const ann = await new Socket(urls[US], version).open(`mixed/${version}`).saved();
        const bob = await pads.join(EU, `mixed/${version}`);
        ann.provider.setAwarenessField("name", "ann");
        bob.provider.awareness.setLocalStateField("name", "bob");
        ann.provider.sendStateless("for a hook");
        ann.text.insert(0, "a");
        await bob.sees("a");
        await bob.meets("ann", "bob");
        bob.text.insert(1, "b");
        await ann.sees("ab");
        await eventually(() => assert.equal(ann.provider.awareness?.getStates().get(bob.doc.clientID)?.name, "bob"));
        ann.provider.forceSync();
        await ann.saved();
        assert.deepEqual([ann.provider.unsyncedChanges, ann.socket.closes], [0, []]);
        ann.provider.destroy();
        await bob.meets("bob");
    });

    void test(`version ${version} has all of a long document once it is synced`, async () => {
        await pads.rest(US, "PUT", `long${version}`, "x".repeat(500_000));
        const ann = new Socket(urls[US], version).open(`long${version}`);
        ann.text.insert(0, "early");
        const length = new Promise((resolve) => ann.provider.on("synced", () => resolve(ann.text.length)));
        assert.equal(await length, 500_005);
    });

    void test(`the documents on a socket of version ${version} end alone`, async () => {
        const socket = new Socket(urls[US], version);
        const name = (word: string) => `${word}${version}`;
        // React's strict mode does this while the socket connects.
        socket.open(name("kept")).provider.destroy();
        const [kept, closed, deleted] = ["kept", "closed", "deleted"].map((word) => socket.open(name(word)));
        for (const client of [kept, closed, deleted]) {
            (await client.saved()).text.insert(0, client.provider.configuration.name);
            await client.saved();
        }
        await socket.open("x".repeat(513)).isDenied(/Invalid document name/);
        closed.provider.destroy();
        await pads.rest(US, "DELETE", name("deleted"));
        await deleted.isDenied(/was deleted/);
        kept.text.insert(0, "!");
        await pads.holds(EU, name("kept"), name("!kept"));
        await socket.open(name("closed")).sees(name("closed"));
        assert.deepEqual(socket.closes, []);
        await new Socket(urls[US], version, "absent").open("a").isDenied(/absent/);
    });
}

void test("two providers of one document share a socket", async () => {
    const socket = new Socket(urls[US]);
    const [ann, bob] = [1, 2].map(() => socket.open("twice", { sessionAwareness: true }));
    ann.text.insert(0, "a");
    await bob.sees("a");
    await pads.holds(US, "twice", "a");
});

void test("edits made while the region is dead arrive, and once acknowledged they outlive a crash", async () => {
    const clients = await Promise.all(VERSIONS.map((version) => new Socket(urls[EU], version).open("crash").saved()));
    await cluster.whileDead(EU, () => clients.forEach(({ text }) => text.insert(0, "x")));
    for (const client of clients) await client.saved();
    await cluster.whileDead(EU, () => clients.forEach(({ provider }) => provider.destroy()));
    await pads.holds(EU, "crash", "xxx");
});

void test("a lone idle editor keeps getting messages, and a socket without a document is closed", async () => {
    const empty = new Socket(urls[US]);
    const sockets = VERSIONS.map((version) => new Socket(urls[US], version));
    for (const socket of sockets) await socket.open(`idle${socket.version}`, { awareness: null }).saved();
    const idleSince = Date.now();
    for (const { shared, closes } of sockets) {
        await eventually(() => assert.ok(shared.lastMessageReceived > idleSince));
        assert.deepEqual(closes, []);
    }
    await eventually(() => assert.match(empty.closes[0], /^1008 No document/));
});

void test("a socket takes a thousand documents", async () => {
    const socket = new Socket(urls[US]);
    const options = { awareness: null, sessionAwareness: true };
    for (const client of Array.from({ length: 1000 }, () => socket.open("many", options))) await client.saved();
    await socket.open("more").isDenied(/at most 1000 documents/);
});

void test("a page of an unlisted origin is refused", async () => {
    const response = await fetch(`${urls[US]}/hocuspocus/pads`, { headers: { origin: "https://other.example" } });
    assert.equal(response.status, 403);
});
