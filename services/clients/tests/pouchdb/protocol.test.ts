// These tests send what PouchDB never does: the requests of CouchDB's own replicator, and bad ones.

import assert from "node:assert/strict";
import { createHash, randomBytes } from "node:crypto";
import { once } from "node:events";
import { get, type IncomingMessage } from "node:http";
import { createInterface } from "node:readline";
import { test } from "node:test";
import { gzipSync } from "node:zlib";
import { call, Cluster, eventually, send, US } from "../cluster.js";
import { assertRefused, create, device, edit, type Fields, ids } from "./databases.js";

const [A, B] = ["a".repeat(32), "b".repeat(32)];

const cluster = await Cluster.start();

/** A MIME part. Each character of its body is one byte. */
interface Part {
    type: string;
    body: string;
}

function split({ type, body }: Part): Part[] {
    const boundary = /boundary="?([^";]+)/.exec(type)?.[1];
    assert.ok(boundary, `${type} has no boundary`);
    const parts = `\r\n${body}`.split(`\r\n--${boundary}`).slice(1);
    assert.equal(parts.pop()?.trim(), "--");
    return parts.map((part) => {
        const end = part.indexOf("\r\n\r\n");
        return { type: /^content-type: (.*)/im.exec(part.slice(0, end))?.[1] ?? "", body: part.slice(end + 4) };
    });
}

/** Returns revision `2-B` of a document, followed by its attachment. */
function related(id: string, file: Buffer, claims: Fields = {}): Part {
    const digest = `md5-${createHash("md5").update(file).digest("base64")}`;
    const stub = { content_type: "text/plain", revpos: 2, digest, length: file.length, follows: true, ...claims };
    const doc = { _id: id, _rev: `2-${B}`, _revisions: { start: 2, ids: [B, A] }, _attachments: { file: stub } };
    const lines = [
        ["--edge", "Content-Type: application/json", "", JSON.stringify(doc)],
        [
            "--edge",
            'Content-Disposition: attachment; filename="file"',
            "Content-Type: text/plain",
            "",
            file.toString("latin1"),
        ],
        ["--edge--"],
    ];
    return { type: 'multipart/related; boundary="edge"', body: lines.flat().join("\r\n") };
}

function upload(url: string, { type, body }: Part): Promise<Response> {
    const headers = { "Content-Type": type };
    return fetch(`${url}?new_edits=false`, { method: "PUT", headers, body: Buffer.from(body, "latin1") });
}

async function download(url: string, revs: string[], known: string[] = []): Promise<Part[]> {
    const query = `revs=true&latest=true&open_revs=${JSON.stringify(revs)}&atts_since=${JSON.stringify(known)}`;
    const response = await fetch(`${url}?${query}`, { headers: { Accept: "multipart/mixed" } });
    const type = response.headers.get("Content-Type") ?? "";
    assert.match(type, /^multipart\/mixed/);
    return split({ type, body: Buffer.from(await response.arrayBuffer()).toString("latin1") });
}

void test("a replicator copies a document as multipart, and later sends only a stub", async () => {
    const [source] = await create(cluster, "source");
    const [, target] = await create(cluster, "target");
    const file = Buffer.concat([Buffer.from("\r\n--\r\n\r\n"), randomBytes(100_000)]);
    assert.equal((await upload(`${source.name}/note`, related("note", file))).status, 201);
    assert.equal((await send("HEAD", `${target.name}/`)).status, 200);
    const diff = (rev: string) => call("POST", `${target.name}/_revs_diff`, { note: [rev] });
    assert.deepEqual(await diff(`2-${B}`), { note: { missing: [`2-${B}`] } });

    const [found, missing] = await download(`${source.name}/note`, [`2-${B}`, `9-${A}`]);
    assert.equal(split(found)[1].body, file.toString("latin1"));
    assert.deepEqual(JSON.parse(missing.body), { missing: `9-${A}` });
    assert.equal((await upload(`${target.name}/note`, found)).status, 201);

    const rev = await edit(source, "note", { edited: true });
    assert.deepEqual(await diff(rev), { note: { missing: [rev], possible_ancestors: [`2-${B}`] } });
    const [edited] = await download(`${source.name}/note`, [rev], [`2-${B}`]);
    assert.ok(edited.body.length < file.length);
    assert.equal((await upload(`${target.name}/note`, edited)).status, 201);

    const { instance_start_time } = await call<Fields>("GET", target.name);
    assert.deepEqual(await call("POST", `${target.name}/_ensure_full_commit`), { ok: true, instance_start_time });
    const whole = { revs: true, attachments: true };
    assert.deepEqual([await diff(rev), await target.get("note", whole)], [{}, await source.get("note", whole)]);
});

void test("an attachment that CouchDB sends compressed reads as the original", async () => {
    const [us] = await create(cluster, "compressed");
    const text = "tea ".repeat(1000);
    const packed = gzipSync(text);
    const claims = { encoding: "gzip", length: text.length, encoded_length: packed.length };
    assert.equal((await upload(`${us.name}/note`, related("note", packed, claims))).status, 201);
    const phone = device();
    await phone.replicate.from(us);
    assert.equal(((await phone.getAttachment("note", "file")) as Buffer).toString(), text);
});

void test("a continuous feed sends old changes, heartbeats and new changes, a line each", async (context) => {
    const [us, eu] = await create(cluster, "continuous");
    await us.put({ _id: "old" });
    const feed = `${us.name}/_changes?feed=continuous&style=all_docs`;
    const [response] = (await once(get(`${feed}&since=0&heartbeat=100`), "response")) as [IncomingMessage];
    const lines: string[] = [];
    const reader = createInterface(response).on("line", (line) => lines.push(line));
    context.after(() => (reader.close(), response.destroy()));
    await eventually(() => assert.equal(lines.at(-1), ""));
    const { rev } = await eu.put({ _id: "new" });
    const rows = () => lines.filter(Boolean).map((line) => JSON.parse(line) as Fields);
    await eventually(() =>
        assert.deepEqual(
            rows().map(({ id }) => id),
            ["old", "new"],
        ),
    );
    assert.deepEqual(rows()[1].changes, [{ rev }]);

    const since = encodeURIComponent(String(rows()[1].seq));
    assert.ok((await call<Fields>("GET", `${feed}&since=${since}&timeout=50`)).last_seq);
});

void test("bad requests get CouchDB's errors, store nothing, and disturb no other client", async (context) => {
    const [us] = await create(cluster, "refusals");
    await cluster.api(US, "PUT", "/v1/tables/plain", { type: "register" });
    const { rev } = await us.put({ _id: "note" });
    await us.put({ _id: "_design/app", filters: { mine: "() => true" }, views: { all: { map: "() => {}" } } });
    const bystander = device();
    const pull = bystander.replicate.from(us, { live: true });
    context.after(() => pull.cancel());
    await eventually(() => bystander.get("note"));

    const url = `${us.name}/note`;
    const good = { content_type: "text/plain", data: btoa("good") };
    const attach = (bad: Fields) => send("PUT", url, { _rev: rev, _attachments: { good, bad } });
    const replicate = (doc: Fields) => send("PUT", `${url}?new_edits=false`, doc);
    const whole = related("note", Buffer.from("some text"));
    const digest = `md5-${Buffer.alloc(16).toString("base64")}`;
    const cases: [string, () => Promise<Response>, number, string][] = [
        ["a malformed revision", () => send("PUT", url, { _rev: "nonsense" }), 400, "bad_request"],
        ["a replicated malformed revision", () => replicate({ _rev: `x-${A}` }), 403, "forbidden"],
        ["a malformed history", () => replicate({ _revisions: { start: "x", ids: [A] } }), 403, "forbidden"],
        ["a stale revision", () => send("PUT", url, { _rev: `1-${A}` }), 409, "conflict"],
        ["a reserved field", () => send("PUT", url, { _rev: rev, _mine: 1 }), 400, "doc_validation"],
        ["broken JSON", () => upload(url, { type: "application/json", body: '{"a":' }), 400, "bad_request"],
        ["broken base64", () => attach({ ...good, data: "!" }), 400, "bad_request"],
        ["a wrong digest", () => attach({ ...good, digest }), 400, "content_md5_mismatch"],
        ["a replicated wrong digest", () => upload(url, related("note", Buffer.from("x"), { digest })), 403, "forbidden"],
        ["a missing stub", () => attach({ stub: true, digest }), 412, "missing_stub"],
        [
            "an oversized attachment",
            () => attach({ ...good, data: Buffer.alloc(17 << 20).toString("base64") }),
            413,
            "attachment_too_large",
        ],
        [
            "a truncated multipart body",
            () => upload(url, { ...whole, body: whole.body.slice(0, -14) }),
            400,
            "bad_request",
        ],
        ["a malformed sequence", () => send("GET", `${us.name}/_changes?since=nonsense`), 400, "bad_request"],
        ["a view", () => send("GET", `${us.name}/_design/app/_view/all`), 501, "not_implemented"],
        ["a Mango query", () => send("POST", `${us.name}/_find`, { selector: {} }), 501, "not_implemented"],
        ["a JavaScript filter", () => send("GET", `${us.name}/_changes?filter=app/mine`), 501, "not_implemented"],
        ["a second creation", () => send("PUT", us.name), 412, "file_exists"],
        ["a missing database", () => send("GET", `${us.name}_absent`), 404, "not_found"],
        [
            "dropping a table of another type",
            () => send("DELETE", `${cluster.urls[US]}/couch/plain`),
            400,
            "bad_request",
        ],
    ];
    for (const [name, request, status, error] of cases) {
        await context.test(name, () => assertRefused(request(), status, error));
    }

    assert.deepEqual(await us.get("note", { open_revs: "all" }), [{ ok: { _id: "note", _rev: rev } }]);
    await us.put({ _id: "after" });
    await eventually(async () => assert.deepEqual(await ids(bystander), ["_design/app", "after", "note"]));
});
