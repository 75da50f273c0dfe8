// These tests make conflicts, and resolve them on a device or in the inbox.

import assert from "node:assert/strict";
import { test } from "node:test";
import { AP, Cluster, EU, US } from "../cluster.js";
import { assertSame, create, type Database, device, edit, type Fields } from "./databases.js";

const cluster = await Cluster.start();

interface Conflict {
    id: string;
    key: string;
    kept: { value: Fields };
    lost: { value: Fields };
}

async function inbox(region: number, table: string): Promise<Conflict[]> {
    await cluster.converged();
    const path = `/v1/conflicts?state=open&table=${table}`;
    return (await cluster.api<{ conflicts: Conflict[] }>(region, "GET", path)).conflicts;
}

async function losers(db: Database): Promise<string[]> {
    return (await db.get("note", { conflicts: true }))._conflicts ?? [];
}

/** Two devices edit one note offline, and return to different regions. The longer branch wins. */
async function diverge(table: string) {
    const [us, eu, ap] = await create(cluster, table);
    const [phone, laptop] = [device(), device()];
    await phone.put({ _id: "note" });
    await phone.sync(laptop);
    await edit(phone, "note", { text: "draft" });
    await edit(phone, "note", { text: "winner" });
    const lost = await edit(laptop, "note", { text: "loser" });
    const meet = async () => {
        await Promise.all([phone.replicate.to(us), laptop.replicate.to(eu)]);
        await cluster.converged();
        await Promise.all([phone.replicate.from(us), laptop.replicate.from(eu)]);
        await assertSame(phone, laptop, us, eu, ap);
    };
    await meet();
    assert.deepEqual([await losers(phone), await losers(ap)], [[lost], [lost]]);
    return { phone, lost, meet };
}

void test("a losing leaf stays in the inbox until a device deletes it", async () => {
    const { phone, lost, meet } = await diverge("device");
    const open = await inbox(AP, "device");
    assert.deepEqual(
        open.map(({ key, kept, lost }) => [key, kept.value.text, lost.value.text]),
        [["note", "winner", "loser"]],
    );
    assert.equal((await inbox(US, "device"))[0].id, open[0].id);
    await phone.remove("note", lost);
    await meet();
    for (const region of [US, EU, AP]) assert.deepEqual(await inbox(region, "device"), []);
});

for (const [decision, text] of Object.entries({ dismiss: "winner", restore: "loser" })) {
    void test(`${decision} in the inbox leaves the devices with the ${text} alone`, async () => {
        const { phone, meet } = await diverge(decision);
        const [{ id }] = await inbox(AP, decision);
        await cluster.api(AP, "POST", `/v1/conflicts/${id}/${decision}`);
        await meet();
        assert.deepEqual([(await phone.get("note")).text, await losers(phone)], [text, []]);
        assert.deepEqual(await inbox(US, decision), []);
    });
}

void test("across a cut, equal edits are one revision, others conflict, and an edit beats a deletion", async () => {
    const [us, eu, ap] = await create(cluster, "cut");
    await us.bulkDocs([{ _id: "equal" }, { _id: "note" }, { _id: "deleted" }]);
    await cluster.converged();
    const leaves = await cluster.whileCutOff(AP, async () => {
        assert.equal(await edit(us, "equal", { n: 1 }), await edit(ap, "equal", { n: 1 }));
        await us.remove("deleted", await edit(us, "deleted", { n: 1 }));
        await edit(ap, "deleted", { n: 2 });
        return [await edit(us, "note", { n: 1 }), await edit(ap, "note", { n: 2 })];
    });
    assert.deepEqual(
        (await inbox(EU, "cut")).map(({ key }) => key),
        ["note"],
    );
    assert.deepEqual([await losers(eu), (await eu.get("deleted")).n], [[leaves.sort()[0]], 2]);
    const phone = device();
    await phone.sync(eu);
    await assertSame(phone, us, eu, ap);
});

void test("1,000 conflicts on one document sync, and are resolved", async () => {
    const [us, eu, ap] = await create(cluster, "thousand");
    const [phone, laptop] = [device(), device()];
    const hash = (n: number) => n.toString(16).padStart(32, "0");
    const leaves = Array.from({ length: 1001 }, (_, n) => ({
        _id: "note",
        _rev: `2-${hash(n + 1)}`,
        _revisions: { start: 2, ids: [hash(n + 1), hash(0)] },
        n,
    }));
    // PouchDB takes seconds to store this many leaves, so only one device gets them all.
    await phone.bulkDocs(leaves.slice(0, 100), { new_edits: false });
    await Promise.all([phone.replicate.to(us), eu.bulkDocs(leaves.slice(100), { new_edits: false })]);
    await cluster.converged();
    await laptop.replicate.from(ap);
    await assertSame(laptop, us, eu, ap);
    const lost = await losers(laptop);
    assert.deepEqual([(await laptop.get("note")).n, lost.length], [1000, 1000]);

    await ap.bulkDocs(lost.map((_rev) => ({ _id: "note", _rev, _deleted: true })));
    await cluster.converged();
    assert.deepEqual([(await us.get("note")).n, await losers(us)], [1000, []]);
    assert.deepEqual(await inbox(US, "thousand"), []);
});
