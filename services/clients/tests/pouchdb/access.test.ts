// These tests sync PouchDB over TLS, with tokens and JWTs.

import assert from "node:assert/strict";
import { test } from "node:test";
import PouchDB from "pouchdb-core";
import { eventually, send } from "../cluster.js";
import { cluster, issue, jwt } from "../secure.js";
import { assertRefused, create, type Database, device, documents, ids, LIVE, remote, tapped } from "./databases.js";

function basic({ name }: Database, password: string): Database {
    return remote(name, { auth: { username: "anyone", password } });
}

function bearer({ name }: Database, token: string): Database {
    return remote(name, {
        fetch: (url, init) => {
            (init?.headers as Headers).set("Authorization", `Bearer ${token}`);
            return PouchDB.fetch(url, init);
        },
    });
}

void test("a token and a JWT each work as a bearer and as a basic password", async () => {
    const [, eu] = await create(cluster, "ways");
    const credentials = [(await issue()).token, jwt("ann")];
    const ways = credentials.flatMap((credential) => [basic(eu, credential), bearer(eu, credential)]);
    for (const [n, db] of ways.entries()) {
        const phone = device();
        await phone.put({ _id: `ann:${n}` });
        const { push, pull } = await phone.sync(db);
        assert.deepEqual([push?.docs_written, pull?.docs_written], [1, n]);
    }
});

void test("a missing, wrong or expired credential is refused, and so is one for another table", async () => {
    const [us] = await create(cluster, "closed");
    for (const db of [remote(us.name), basic(us, "wrong"), bearer(us, jwt("ann", -3600))]) {
        await assert.rejects(device().replicate.from(db), { status: 401, name: "unauthorized" });
    }
    const { token } = await issue({ tables: ["other"] });
    await assert.rejects(device().replicate.from(basic(us, token)), { status: 403, name: "forbidden" });
    await assertRefused(send("DELETE", us.name, undefined, jwt("ann")), 403, "forbidden");
    await assertRefused(send("PUT", `${us.name}_new`, undefined, jwt("ann")), 403, "forbidden");
});

void test("a key prefix gives each user their own documents, feed and checkpoints", async () => {
    const [us] = await create(cluster, "shared");
    const users = Object.entries({ ann: (await issue({ key_prefix: "ann:" })).token, bob: jwt("bob") });
    await us.bulkDocs(["ann:", "anna:", "bob:"].flatMap((prefix) => documents(prefix, 30)));
    for (const [user, credential] of users) {
        const { db, reported } = tapped(us.name, credential);
        const phone = device();
        const own = documents(`${user}:`, 30).map(({ _id }) => _id);
        await phone.replicate.from(db, { batch_size: 7 });
        assert.deepEqual([await ids(phone), await ids(db), reported.splice(0).sort()], [own, own, own]);
        assert.equal((await db.info()).doc_count, 30);

        await us.bulkDocs([...documents(`other:${user}`, 20), { _id: `${user}:new` }]);
        await phone.replicate.from(db, { batch_size: 7 });
        assert.deepEqual(reported, [`${user}:new`]);

        await assert.rejects(db.get("_local/mark"), { status: 404 });
        await db.put({ _id: "_local/mark", user });
    }
    for (const [user, credential] of users) assert.equal((await basic(us, credential).get("_local/mark")).user, user);
});

void test("no call shows another user's document", async () => {
    const [us] = await create(cluster, "private");
    const _attachments = { file: { content_type: "text/plain", data: btoa("secret") } };
    const { id, rev } = await us.put({ _id: "bob:diary", text: "secret", _attachments });
    const requests: [string, object?][] = [
        [id],
        [`${id}/file`],
        [`${id}?open_revs=all`],
        ["_bulk_get", { docs: [{ id }] }],
        ["_revs_diff", { [id]: [`2-${"a".repeat(32)}`] }],
        ["_all_docs", { keys: [id] }],
        ['_all_docs?startkey="bob:"'],
        ["_all_docs?descending=true"],
        ["_changes?filter=_doc_ids", { doc_ids: [id] }],
        ["_changes?filter=_selector", { selector: { text: "secret" } }],
        ["_changes?descending=true"],
    ];
    const telling = new RegExp(`secret|${rev}`);
    for (const [path, body] of requests) {
        const ask = async (user: string) =>
            (await send(body ? "POST" : "GET", `${us.name}/${path}`, body, jwt(user))).text();
        assert.match(await ask("bob"), telling, path);
        assert.doesNotMatch(await ask("ann"), telling, path);
    }
});

void test("a push skips documents outside the prefix, and stores the rest", async () => {
    const [us] = await create(cluster, "skipped");
    const phone = device();
    await phone.bulkDocs([{ _id: "ann:1" }, { _id: "bob:1" }, { _id: "ann:2" }]);
    const { docs_written, doc_write_failures } = await phone.replicate.to(basic(us, jwt("ann")));
    assert.deepEqual([docs_written, doc_write_failures, await ids(us)], [2, 1, ["ann:1", "ann:2"]]);
});

void test("a token that may only read pulls, and writes nothing", async () => {
    const [us] = await create(cluster, "readonly");
    const db = basic(us, (await issue({ scopes: ["read"] })).token);
    const phone = device();
    for (const _id of ["first", "second"]) {
        await us.put({ _id });
        assert.equal((await phone.replicate.from(db)).docs_written, 1);
    }
    await assert.rejects(db.put({ _id: "mine" }), { status: 403, name: "forbidden" });
    await phone.put({ _id: "mine" });
    await assert.rejects(phone.replicate.to(db), { status: 403 });
    assert.deepEqual(await ids(us), ["first", "second"]);
});

void test("a revocation ends a waiting live sync in another region", async (context) => {
    const [us, eu] = await create(cluster, "revoked");
    const { token, revoke } = await issue();
    const phone = device();
    const pull = phone.replicate.from(basic(eu, token), LIVE);
    context.after(() => pull.cancel());
    let status: unknown;
    pull.catch((error: unknown) => (status = (error as PouchDB.Core.Error).status));
    await us.put({ _id: "before" });
    await eventually(() => phone.get("before"));
    await revoke();
    await eventually(() => assert.equal(status, 401));
});
