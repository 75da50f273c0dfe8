// These tests edit through cuts, crashes and compaction.

import assert from "node:assert/strict";
import { test } from "node:test";
import * as prng from "lib0/prng";
import { AP, Cluster, EU, eventually, US } from "../cluster.js";
import { agree, type Editor, Pads, scribble } from "./editors.js";

const cluster = await Cluster.start();
const pads = await Pads.define(cluster);

/** Asserts that the editors, every region and a newcomer to each end with one document. */
async function assertSettled(room: string, first: Editor, ...others: Editor[]): Promise<void> {
    await agree(first, ...others);
    for (const region of [US, EU, AP]) await pads.holds(region, room, first.text.toJSON());
    await agree(first, ...(await pads.joinEverywhere(room)));
    await cluster.converged();
}

void test("three editors in three regions meet through cuts and restarts", async () => {
    const random = prng.create(1);
    const [ann, bob, cy] = await pads.joinEverywhere("storm");
    const write = () => [ann, bob, cy].forEach(({ text }) => scribble(text, random, 25));
    write();
    await agree(ann, bob, cy);
    await cluster.whileCutOff(AP, async () => {
        write();
        await agree(ann, bob);
        await pads.holds(AP, "storm", cy.text.toJSON());
        assert.notEqual(cy.text.toJSON(), ann.text.toJSON());
        write();
        await cluster.whileDead(EU, write);
    });
    write();
    await cluster.whileDead(AP, write);
    write();
    await assertSettled("storm", ann, bob, cy);
});

void test("an edit that another editor has seen outlives a crash", async () => {
    const [ann, bob] = [await pads.join(EU, "durable"), await pads.join(EU, "durable")];
    await cluster.whileCutOff(EU, async () => {
        const seen = new Promise((resolve) => bob.text.observe(resolve));
        ann.text.insert(0, "seen");
        await seen;
        await cluster.whileDead(EU, () => [ann, bob].forEach((editor) => editor.leave()));
        assert.equal((await pads.join(EU, "durable")).text.toJSON(), "seen");
    });
});

void test("an editor takes its edits to a region that lacks them, and none is doubled", async () => {
    const [ann, bob, cy] = await pads.joinEverywhere("moving");
    await cluster.whileCutOff(AP, async () => {
        ann.text.insert(0, "one two");
        await bob.sees("one two");
        ann.provider.disconnect();
        ann.text.insert(7, " three");
        ann.provider.serverUrl = pads.server(AP);
        ann.provider.connect();
        await cy.sees("one two three");
        bob.text.delete(0, 4);
    });
    await cy.sees("two three");
    await assertSettled("moving", ann, bob, cy);
});

void test("offline deletions, which no state vector shows, sync in both directions", async () => {
    const [ann, bob] = await pads.joinEverywhere("deletions");
    ann.text.insert(0, "abc");
    await bob.sees("abc");
    bob.provider.disconnect();
    bob.text.delete(0, 1);
    ann.text.delete(2, 1);
    await pads.holds(EU, "deletions", "ab");
    bob.provider.connect();
    for (const editor of [ann, bob]) await editor.sees("b");
});

void test("REST edits on both sides of a cut and of a crash all hold", async () => {
    const insert = (region: number, at: number, text: string) =>
        pads.rest(region, "PATCH", "rest", { insert: { at, text } });
    await pads.rest(US, "PUT", "rest", "b");
    const ann = await pads.join(EU, "rest");
    await cluster.converged();
    await cluster.whileCutOff(AP, () => Promise.all([insert(US, 0, "a"), insert(AP, 1, "c")]));
    await cluster.crash(AP);
    await pads.holds(AP, "rest", "abc");
    await insert(AP, 3, "d");
    await ann.sees("abcd");
    await assertSettled("rest", ann);
});

void test("compaction on both sides of a cut keeps digests equal, and an old editor can return", async () => {
    const [ann, away, cy] = await pads.joinEverywhere("compacted");
    ann.text.insert(0, "the first draft");
    await agree(ann, away, cy);
    away.provider.disconnect();
    away.text.insert(4, "OFFLINE");
    ann.text.delete(0, 15);
    await cy.sees("");
    const writeAndCompact = async (region: number, { text }: Editor) => {
        scribble(text, prng.create(region + 1), 100);
        // A small change would wait half a minute for its compaction.
        text.insert(0, "tea ".repeat(1000));
        await pads.holds(region, "compacted", text.toJSON());
        const path = "/v1/tables/pads/items/compacted/history";
        await eventually(async () => {
            const { stored } = await cluster.api<{ stored: { updates: number } }>(region, "GET", path);
            assert.equal(stored.updates, 1);
        });
    };
    await cluster.whileCutOff(AP, () => Promise.all([writeAndCompact(US, ann), writeAndCompact(AP, cy)]));
    await agree(ann, cy);
    await cluster.crash(EU);
    away.provider.connect();
    await assertSettled("compacted", ann, away, cy);
    assert.match(cy.text.toJSON(), /OFFLINE/);
});
