// A table of each type moves to another cluster, and its own client finds it unchanged.

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { mkdirSync, readdirSync } from "node:fs";
import { afterEach, test } from "node:test";
import { gzipSync } from "node:zlib";
import { Cluster, US } from "../cluster.js";
import { agree } from "../yjs/editors.js";
import { backUp, editorOf, fill, read, redisOf, TABLES, tripsOf } from "./tables.js";

const RELEASES = "tests/whole/releases";

const source = await Cluster.start({ regions: ["us-east"] });
const target = await Cluster.start({ regions: ["us-east"] });
await fill(source);

function run(cluster: Cluster, args: string[], input?: Buffer): Buffer {
    const options = { input, maxBuffer: Infinity, stdio: "pipe" } as const;
    return execFileSync(process.env.TOMBOLO_BIN ?? "tombolo", ["--url", cluster.urls[US], ...args], options);
}

function restoreAll(backup: string): void {
    for (const table of TABLES) run(target, ["restore", "--from", backup, "--table", table, "--as", table]);
}

/** Adds a deadline, and items that exceed a request or a page. */
async function grow(): Promise<void> {
    await source.api(US, "PUT", "/v1/tables/registers/items/brief?ttl_ms=3600000", 1);
    const redis = redisOf(source);
    const elements = Array.from({ length: 5_000 }, (_, n) => String(n).padEnd(1_000, "."));
    await redis.rpush("list", ...elements);
    await redis.hset("hash", ...elements);
    await redis.quit();
    const leaves = ["a", "b", "c"].map((hash) => ({
        _id: "film",
        _rev: `1-${hash}`,
        _attachments: { film: { content_type: "video/mp4", data: Buffer.alloc(2 << 20, hash).toString("base64") } },
    }));
    await tripsOf(source).bulkDocs(leaves, { new_edits: false });
    const editor = await editorOf(source);
    editor.text.insert(0, "long ".repeat(400_000));
    await agree(editor, await editorOf(source));
}

afterEach(() => Promise.all(TABLES.map((table) => target.api(US, "DELETE", `/v1/tables/${table}`))));

for (const archive of readdirSync(RELEASES)) {
    const release = archive.replace(".tar.gz", "");
    void test(`each table returns from a backup of ${release}`, async () => {
        const backup = `${target.directory}/release-${release}`;
        mkdirSync(backup);
        execFileSync("tar", ["-xzf", `${RELEASES}/${archive}`, "-C", backup]);
        restoreAll(backup);
        assert.deepEqual(await read(target), await read(source));
    });
}

void test("each table goes through a whole export, and a second load changes nothing", async () => {
    await grow();
    const files = TABLES.map((table) => run(source, ["export", table, "--whole"]));
    const expected = await read(source);
    for (const inputs of [files, files.map((file) => gzipSync(file))]) {
        TABLES.forEach((table, n) => run(target, ["put", table, "--from", "-"], inputs[n]));
        assert.deepEqual(await read(target), expected);
    }
});

void test("each table returns from a backup", async () => {
    restoreAll(await backUp(source));
    assert.deepEqual(await read(target), await read(source));
});
