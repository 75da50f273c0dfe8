// These tests move PouchDB between regions that lag, die and restart. A feed may repeat changes, and must skip none.

import assert from "node:assert/strict";
import type { EventEmitter } from "node:events";
import { rm } from "node:fs/promises";
import { test } from "node:test";
import PouchDB from "pouchdb-core";
import { AP, Cluster, EU, eventually, US } from "../cluster.js";
import { assertSame, create, type Database, device, documents, edit, type Fields, ids, LIVE, remote, tapped } from "./databases.js";

const cluster = await Cluster.start();

/** Opens a database under one address that leads to changing regions, as geographic DNS does. */
function roaming(name: string, region: () => number): Database {
    return remote(`${cluster.urls[US]}/couch/${name}`, {
        fetch: (url, init) => PouchDB.fetch((url as string).replace(cluster.urls[US], cluster.urls[region()]), init),
    });
}

/** Takes one sequence from region to region, and keeps the last revision that it saw of each document. */
class Follower {
    readonly seen = new Map<string, string>();
    #since: string | number = 0;

    async read(db: Database, limit?: number): Promise<string[]> {
        const { results, last_seq } = await db.changes({ since: this.#since, ...(limit && { limit }) });
        for (const { id, changes } of results) this.seen.set(id, changes[0].rev);
        this.#since = last_seq;
        return results.map(({ id }) => id);
    }

    async assertCatchesUp(db: Database): Promise<void> {
        await this.read(db);
        assert.deepEqual(this.seen, new Map((await db.allDocs()).rows.map(({ id, value }) => [id, value.rev])));
    }
}

void test("a device that moves to another region goes on from its checkpoint", async () => {
    const [us, eu] = await create(cluster, "moving");
    const phone = device();
    await us.bulkDocs(documents("old", 120));
    await phone.replicate.from(us);
    await us.put({ _id: "new" });
    await cluster.converged();
    const { db, reported } = tapped(eu.name);
    await phone.replicate.from(db);
    assert.deepEqual(reported, ["new"]);
    await assertSame(phone, eu);
});

void test("a device carries documents into a cut-off region and back", async () => {
    const [us, eu, ap] = await create(cluster, "courier");
    let region = US;
    const [phone, nearest] = [device(), roaming("courier", () => region)];
    await phone.put({ _id: "phone" });
    await phone.sync(nearest);
    await cluster.converged();
    await cluster.whileCutOff(AP, async () => {
        await us.bulkDocs(documents("us", 20));
        await ap.bulkDocs(documents("ap", 20));
        for (region of [US, AP, US]) await phone.sync(nearest);
        await assertSame(phone, us, ap);
    });
    await cluster.converged();
    await assertSame(phone, us, eu, ap);
    assert.equal((await ids(eu)).length, 41);
});

void test("a first sync skips nothing if each page comes from another region, beside writes", async () => {
    const regions = await create(cluster, "pages");
    await regions[US].bulkDocs(documents("n", 60));
    await cluster.converged();
    const follower = new Follower();
    for (const { _id, n } of documents("n", 12)) {
        await follower.read(regions[n % 3], 7);
        await edit(regions[(n + 1) % 3], _id, { edited: true });
        await regions[(n + 2) % 3].put({ _id: `a${n}` });
    }
    await cluster.converged();
    await follower.assertCatchesUp(regions[EU]);
});

void test("a sequence works in a cut-off region that lacks its changes", async () => {
    const [us, eu, ap] = await create(cluster, "lagging");
    const [finished, halfway] = [new Follower(), new Follower()];
    await cluster.whileCutOff(AP, async () => {
        await us.bulkDocs(documents("m", 20));
        await ap.bulkDocs([{ _id: "a" }, { _id: "z" }]);
        await finished.read(us);
        await halfway.read(us, 10);
        for (const follower of [finished, halfway]) {
            assert.deepEqual(new Set(await follower.read(ap)), new Set(["a", "z"]));
        }
        await edit(us, "m0000", { edited: true });
    });
    await cluster.converged();
    await finished.assertCatchesUp(ap);
    await halfway.assertCatchesUp(eu);
});

void test("the sequence of each single change resumes in another region", async () => {
    const [us, eu] = await create(cluster, "rows");
    const { update_seq } = await us.info();
    await us.bulkDocs(documents("n", 6));
    await cluster.converged();
    for (const since of [0, update_seq]) {
        const { results } = await us.changes({ since });
        assert.equal(results.length, 6);
        for (const [row, { seq }] of results.entries()) {
            const seen = [...results.slice(0, row + 1), ...(await eu.changes({ since: seq })).results];
            assert.equal(new Set(seen.map(({ id }) => id)).size, 6);
        }
    }
});

void test("sequences, checkpoints and attachments outlive a crash", async () => {
    const [us, eu] = await create(cluster, "crash");
    const [finished, halfway] = [new Follower(), new Follower()];
    await eu.bulkDocs(documents("n", 20));
    await finished.read(eu);
    await halfway.read(eu, 10);
    await eu.put({ _id: "_local/mark", n: 1 });
    await eu.putAttachment("before", "file", Buffer.from("kept"), "text/plain");
    await cluster.whileDead(EU, () => us.put({ _id: "during" }));
    await eu.put({ _id: "after" });
    await cluster.converged();
    await finished.assertCatchesUp(eu);
    await halfway.assertCatchesUp(eu);
    assert.deepEqual([finished.seen.size, (await eu.get("_local/mark")).n], [23, 1]);
    assert.equal(((await eu.getAttachment("before", "file")) as Buffer).toString(), "kept");
});

void test("a push that loses its region halfway ends in another", async () => {
    const [us, eu, ap] = await create(cluster, "halfway");
    const phone = device();
    await phone.bulkDocs(documents("n", 200));
    const push = phone.replicate.to(eu, { batch_size: 20 });
    const { pid } = cluster.running.region("eu-west");
    assert.ok(pid);
    void push.once("change", () => process.kill(pid, "SIGSTOP"));
    const failed = assert.rejects(push);
    await new Promise((resolve) => void push.once("change", resolve));
    await cluster.whileDead(EU, async () => {
        await failed;
        await phone.replicate.to(us);
        await assertSame(phone, us);
    });
    await cluster.converged();
    await assertSame(phone, us, eu, ap);
});

void test("live sync survives a killed region, whether the device moves or waits", async (context) => {
    const [us, eu, ap] = await create(cluster, "killed");
    let region = AP;
    const [mover, waiter] = [device(), device()];
    const nearest = roaming("killed", () => region);
    const fixed = remote(ap.name);
    // These syncs go on through the kill, and PouchDB would leave a failure of `info` unhandled.
    const info = await ap.info();
    for (const db of [nearest, fixed]) db.info = () => Promise.resolve(info);
    for (const sync of [mover.sync(nearest, LIVE), waiter.sync(fixed, LIVE)]) context.after(() => sync.cancel());
    await mover.put({ _id: "before" });
    await eventually(() => waiter.get("before"));
    await cluster.whileDead(AP, async () => {
        await Promise.all([mover.put({ _id: "mover" }), waiter.put({ _id: "waiter" }), us.put({ _id: "server" })]);
        region = EU;
        await eventually(() => Promise.all([us.get("mover"), mover.get("server")]));
    });
    await eventually(() => assertSame(mover, waiter, us, eu, ap));
    assert.deepEqual(await ids(waiter), ["before", "mover", "server", "waiter"]);
});

/** Pushes to a region, and returns the ids that the device has offered it. */
async function offered(phone: Database, region: Database): Promise<string[]> {
    const offers: string[] = [];
    const db = remote(region.name, {
        fetch: (url, init) => {
            if ((url as string).includes("/_revs_diff")) {
                offers.push(...Object.keys(JSON.parse(init?.body as string) as Fields));
            }
            return PouchDB.fetch(url, init);
        },
    });
    await phone.replicate.to(db);
    return offers;
}

/** Starts a live push. `hold` delays it until the next `store`, which returns once its document is checkpointed. */
function livePush(phone: Database, region: Database) {
    let gate: Promise<void> | undefined;
    let open: (() => void) | undefined;
    const db = remote(region.name, {
        fetch: async (url, init) => {
            await gate;
            return PouchDB.fetch(url, init);
        },
    });
    const push = phone.replicate.to(db, { live: true });
    let checkpoint: unknown;
    (push as unknown as EventEmitter).on("checkpoint", (event: Fields) => (checkpoint = event.checkpoint ?? checkpoint));
    return {
        hold: () => void (gate = new Promise((resolve) => (open = resolve))),
        cancel: () => push.cancel(),
        async store(_id: string): Promise<void> {
            await phone.put({ _id });
            open?.();
            const { update_seq } = await phone.info();
            await eventually(() => assert.equal(checkpoint, update_seq));
        },
    };
}

void test("a push goes on from its checkpoint in whichever connected region it reaches", async () => {
    const regions = await create(cluster, "touring");
    const phone = device();
    for (const [n, region] of [US, US, EU, US, AP, EU, EU, AP].entries()) {
        await phone.put({ _id: `n${n}` });
        assert.deepEqual(await offered(phone, regions[region]), [`n${n}`]);
        await cluster.converged();
    }
});

void test("a region that has only the start of a live push gets the rest, and a pull still resumes there", async () => {
    const [us, eu] = await create(cluster, "behind");
    const phone = device();
    const push = livePush(phone, us);
    await push.store("before");
    await phone.replicate.from(us);
    await cluster.converged();
    await cluster.whileCutOff(US, async () => {
        await push.store("during");
        push.cancel();
        await phone.put({ _id: "after" });
        assert.deepEqual(await offered(phone, eu), ["before", "during", "after"]);
        await phone.put({ _id: "later" });
        assert.deepEqual(await offered(phone, eu), ["later"]);
        const { db, reported } = tapped(eu.name);
        await phone.replicate.from(db);
        assert.deepEqual(reported.sort(), ["after", "during", "later"]);
        await phone.replicate.to(us);
        await assertSame(phone, us, eu);
    });
});

for (const [place, second] of Object.entries({ same: US, other: EU })) {
    void test(`a live push is not trusted after a second one to the ${place} region has overtaken it`, async () => {
        const regions = await create(cluster, `overtaken-${place}`);
        const phone = device();
        const push = livePush(phone, regions[US]);
        await push.store("first");
        await cluster.converged();
        push.hold();
        await phone.put({ _id: "second" });
        await phone.replicate.to(regions[second]);
        await cluster.converged();
        await cluster.whileCutOff(US, async () => {
            await push.store("third");
            push.cancel();
            await phone.replicate.to(regions[EU]);
            await assertSame(phone, regions[EU]);
        });
    });
}

void test("a push brings back what its region lost with its disk", async () => {
    const [us, eu] = await create(cluster, "lost");
    const phones = [device(), device()];
    const pushes = phones.map((phone) => livePush(phone, eu));
    for (const [n, push] of pushes.entries()) await push.store(`kept${n}`);
    await cluster.converged();
    await cluster.whileCutOff(EU, async () => {
        for (const [n, push] of pushes.entries()) {
            await push.store(`lost${n}`);
            push.cancel();
        }
        await cluster.whileDead(EU, () => rm(`${cluster.directory}/eu-west`, { recursive: true }));
    });
    await cluster.converged();
    await phones[0].replicate.to(eu);
    await phones[1].replicate.to(us);
    await cluster.converged();
    assert.deepEqual(await ids(eu), ["kept0", "kept1", "lost0", "lost1"]);
});
