// These tests run couchbackup and couchrestore, which compress their requests with gzip.

import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { readFile } from "node:fs/promises";
import { createRequire } from "node:module";
import { join } from "node:path";
import { test } from "node:test";
import { promisify } from "node:util";
import { Cluster, US } from "../../cluster.js";
import { assertSame, create, type Database, documents } from "../databases.js";

const cluster = await Cluster.start();

async function run(program: string, db: Database, options: string[], input?: string): Promise<string> {
    const script = createRequire(import.meta.url).resolve(`@cloudant/couchbackup/bin/${program}.bin.js`);
    const name = db.name.slice(db.name.lastIndexOf("/") + 1);
    const target = ["--url", `${cluster.urls[US]}/couch`, "--db", name];
    const running = promisify(execFile)(process.execPath, [script, ...target, "--quiet", ...options]);
    running.child.stdin?.end(input);
    return (await running).stdout;
}

void test("a backup and a restore keep conflicts, deletions, histories and attachments", async () => {
    const [source] = await create(cluster, "source");
    const _attachments = { "map.png": { content_type: "image/png", data: "iVBORw==" } };
    await source.bulkDocs([...documents("n", 30), { _id: "trip", _attachments }]);
    const _revisions = { start: 2, ids: ["d", "c"] };
    const leaves = [
        { _id: "split", _rev: "1-a" },
        { _id: "split", _rev: "1-b" },
        { _id: "gone", _rev: "2-d", _deleted: true, _revisions },
    ];
    await source.bulkDocs(leaves, { new_edits: false });

    const log = join(cluster.directory, "couchbackup.log");
    const dump = await run("couchbackup", source, ["--attachments", "--buffer-size", "10", "--log", log]);
    const [copy] = await create(cluster, "copy");
    await run("couchrestore", copy, ["--attachments"], dump);

    await assertSame(source, copy);
    assert.deepEqual((await copy.get("gone", { rev: "2-d", revs: true }))._revisions, _revisions);
    const picture = await fetch(`${copy.name}/trip/map.png`);
    assert.equal(picture.headers.get("content-type"), "image/png");
    assert.equal(Buffer.from(await picture.arrayBuffer()).toString("base64"), "iVBORw==");
});

void test("a backup of CouchDB is restored with its text attachments", async () => {
    const path = join(process.env.TOMBOLO_ROOT ?? "", "services/files/tests/programs/couchbackup.txt");
    const [trips] = await create(cluster, "trips");
    await run("couchrestore", trips, ["--attachments"], await readFile(path, "utf8"));
    const note = await fetch(`${trips.name}/may/note.txt`);
    assert.deepEqual([note.headers.get("content-type"), await note.text()], ["text/plain", "hi"]);
});

void test("a shallow backup pages through all documents", async () => {
    const [source] = await create(cluster, "shallow");
    await source.bulkDocs(documents("n", 30));
    const dump = await run("couchbackup", source, ["--mode", "shallow", "--buffer-size", "7"]);
    const [copy] = await create(cluster, "shallow-copy");
    await run("couchrestore", copy, [], dump);
    await assertSame(source, copy);
});
