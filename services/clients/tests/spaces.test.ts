// These tests reach a space through its members and its outsiders.

import assert from "node:assert/strict";
import { test } from "node:test";
import { Client } from "tombolo";
import { startCluster } from "tombolo/testing";

const PROBE = "/spaces/eu/readyz";

/** Returns a client without a network. `answer` plays the regions, and `asked` lists the requests. */
function scripted(urls: string[], answer: (url: string) => Response): { db: Client; asked: string[] } {
    const asked: string[] = [];
    const send = (url: string) => {
        asked.push(url);
        return Promise.resolve(answer(url));
    };
    return { db: new Client(urls, { space: "eu", retry_ms: 0, fetch: send }), asked };
}

function refusalNaming(url: string): Response {
    const problem = { status: 421, code: "outside_space", outcome: "not_applied", members: ["b"], urls: { b: url } };
    return Response.json(problem, { status: 421 });
}

void test("calls, feeds and watches find the members, and follow them when they change", async (t) => {
    const cluster = await startCluster({ spaces: { eu: { regions: ["eu-west"], outside: "refuse" } } });
    t.after(() => cluster.close());
    const outsider = cluster.region("us-east").url;
    const asked = new Set<string>();
    const db = new Client(outsider, {
        space: "eu",
        token: "secret",
        fetch: (url, init) => {
            if (url.startsWith(outsider)) asked.add([url, ...new Headers(init.headers).keys()].join());
            return fetch(url, init);
        },
    });
    await db.defineTable("notes", { type: "register" });
    // A new member has no feed of the time before it joined.
    await cluster.putSpace("eu", { regions: ["eu-west", "ap-southeast"] });
    await cluster.converged();
    const { position } = await db.scanPage("notes");
    await db.put("notes", "a", 1);
    const feed = db.follow(position, { table: "notes", signal: t.signal });
    const results = db.watch({ table: "notes", signal: t.signal });
    assert.equal((await feed.next()).value?.key, "a");
    assert.equal((await results.next()).value?.length, 1);

    await cluster.putSpace("eu", { regions: ["ap-southeast"] });
    await db.put("notes", "b", 2);
    assert.equal((await feed.next()).value?.key, "b");
    assert.equal((await results.next()).value?.length, 2);
    assert.deepEqual([...asked], [outsider + PROBE]);
});

void test("a member comes before an outsider that relays", async () => {
    const { db, asked } = scripted(["http://a", "http://b"], (url) =>
        Response.json({ tables: [] }, { headers: { "Tombolo-Region": new URL(url).host, "Tombolo-Served-By": "b" } }),
    );
    await db.tables();
    await db.withSession().tables();
    const tables = "http://b/spaces/eu/v1/tables";
    assert.deepEqual(asked, [`http://a${PROBE}`, `http://b${PROBE}`, tables, tables]);
});

void test("a refusal leads neither from https to http nor on for ever", async () => {
    const { db, asked } = scripted(["https://a"], () => refusalNaming("http://b"));
    await assert.rejects(db.tables(), { code: "outside_space" });
    assert.deepEqual(asked, [`https://a${PROBE}`]);

    let port = 0;
    const endless = scripted(["https://a"], () => refusalNaming(`https://b:${String(++port)}`));
    await assert.rejects(endless.db.tables(), { code: "outside_space" });
});
