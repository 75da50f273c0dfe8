// These tests read `_changes` and `_all_docs` directly.

import assert from "node:assert/strict";
import { test } from "node:test";
import { call, Cluster, send } from "../cluster.js";
import { assertRefused, create, type Database, documents, edit } from "./databases.js";

interface Page {
    results: { id: string; seq: string }[];
    last_seq: string;
    pending: number;
}

const cluster = await Cluster.start();

const changes = (db: Database, query = "") => call<Page>("GET", `${db.name}/_changes?${query}`);
const listed = (page: Page) => page.results.map(({ id }) => id).join("");

void test("a small database is listed in update order, and each row resumes exactly", async () => {
    const [us, eu] = await create(cluster, "small");
    for (const _id of "cadb") await us.put({ _id });
    await edit(us, "a", { n: 1 });
    await cluster.converged();
    const [up, down] = [await changes(us), await changes(us, "descending=true")];
    assert.deepEqual([listed(up), listed(down)], ["cdba", "abdc"]);
    for (const { id, seq } of [...up.results, ...down.results]) {
        assert.equal(listed(await changes(eu, `since=${seq}`)), "cdba".split(id)[1]);
    }
});

void test("a checkpoint moves no sequence, and ends no long poll", async () => {
    const [us] = await create(cluster, "quiet");
    await us.put({ _id: "a" });
    const [{ last_seq }, info] = [await changes(us), await us.info()];
    const poll = await send("GET", `${us.name}/_changes?feed=longpoll&since=${last_seq}`);
    await us.put({ _id: "_local/checkpoint" });
    assert.deepEqual(await us.info(), info);
    const idle = await changes(us, `feed=longpoll&timeout=20&since=${last_seq}`);
    assert.deepEqual(idle, { results: [], last_seq, pending: 0 });
    await us.put({ _id: "b" });
    assert.equal(listed((await poll.json()) as Page), "b");
});

void test("a drop ends a live feed, whose sequence lists the successor from the start", async () => {
    const [us] = await create(cluster, "dropped");
    const feed = await send("GET", `${us.name}/_changes?feed=continuous&heartbeat=true`);
    await call("DELETE", us.name);
    const { last_seq } = (await feed.json()) as Page;
    await create(cluster, "dropped");
    await us.put({ _id: "a" });
    assert.equal(listed(await changes(us, `since=${last_seq}`)), "a");
});

void test("a large database is listed whole and counted exactly, within the feed's limits", async () => {
    const [us] = await create(cluster, "large");
    const { update_seq } = await us.info();
    await us.bulkDocs(documents("d", 10_001));
    await edit(us, "d0000", { _deleted: true });
    for (const since of [0, update_seq]) assert.equal((await changes(us, `since=${since}`)).results.length, 10_001);
    const { total_rows, rows } = await us.allDocs({ skip: 2_000, descending: true });
    assert.deepEqual([total_rows, rows.length, rows.at(-1)?.id], [10_000, 8_000, "d0001"]);
    assert.equal((await changes(us, "limit=100")).pending, 9_901);
    assert.equal(listed(await changes(us, "descending=true&limit=1")), "d0000");
    await assertRefused(send("GET", `${us.name}/_changes?descending=true`), 400, "bad_request");
    const doc_ids = ["d".repeat(1 << 20)];
    await assertRefused(send("POST", `${us.name}/_changes?filter=_doc_ids`, { doc_ids }), 413, "too_large");
});
