// A table of each type, written and read through that type's own client. Every run writes the same data.

import { Redis } from "ioredis";
import * as Y from "yjs";
import { type Regions, send, US } from "../cluster.js";
import { device, remote } from "../pouchdb/databases.js";
import { agree, Editor } from "../yjs/editors.js";

const BYTES = Buffer.from(Array.from({ length: 256 }, (_, n) => n));
const EXACT = '{"big":12345678901234567890123,"price":1.50,"none":null}';

/** The definition of each table of REST, and the method and the body that write its item. */
const PLAIN: Record<string, [object, string, string]> = {
    registers: [{ type: "register", ttl_ms: 5, indexes: { by_price: { fields: ["/price"] } } }, "PUT", EXACT],
    firsts: [{ type: "register", resolver: "first_write_wins" }, "PUT", "null"],
    records: [{ type: "register", resolver: "max" }, "PUT", "7.0"],
    siblings: [{ type: "register", resolver: "siblings" }, "PUT", "0"],
    counters: [{ type: "counter" }, "PATCH", '{"decrement":9007199254740991}'],
    stock: [{ type: "bounded_counter" }, "PUT", '{"floor":-2,"value":9}'],
    sets: [{ type: "set", resolver: "remove_wins" }, "PUT", '[1.5,"é",true]'],
    flags: [{ type: "flag" }, "PUT", "false"],
    documents: [{ type: "document", fields: { "/n": { type: "counter" } } }, "PUT", `{"n":4,"o":${EXACT},"e":{}}`],
};

export const TABLES = [...Object.keys(PLAIN), "redis-0", "trips", "pads"];

export const redisOf = (cluster: Regions) => new Redis(Number(new URL(cluster.urls[US]).port) + 3, "127.0.0.1");
export const tripsOf = (cluster: Regions) => remote(`${cluster.urls[US]}/couch/trips`);
export const editorOf = (cluster: Regions) =>
    new Editor(`${cluster.urls[US].replace("http", "ws")}/yjs/pads`, "pad").synced();

export async function fill(cluster: Regions): Promise<void> {
    await Promise.all([fillPlain(cluster), fillRedis(cluster), fillTrips(cluster), fillPads(cluster)]);
}

async function fillPlain(cluster: Regions): Promise<void> {
    for (const [table, [definition, method, body]] of Object.entries(PLAIN)) {
        await cluster.api(US, "PUT", `/v1/tables/${table}`, definition);
        const write = async (body: string, condition: Record<string, string>) => {
            const url = `${cluster.urls[US]}/v1/tables/${table}/items/k?ttl_ms=none`;
            const headers = { "Content-Type": "application/json", ...condition };
            const response = await fetch(url, { method, body, headers });
            if (!response.ok) throw new Error(await response.text());
            return response.headers.get("ETag") ?? "";
        };
        const version = await write(body, { "If-None-Match": "*" });
        if (table === "siblings") for (const value of ["2", EXACT, "1"]) await write(value, { "If-Match": version });
    }
}

async function fillRedis(cluster: Regions): Promise<void> {
    const redis = redisOf(cluster);
    await redis.set(BYTES, BYTES);
    await redis.set("", "");
    await redis.incrbyfloat("number", 0.1);
    await redis.hset("hash", BYTES, "é", "", BYTES);
    await redis.hincrby("hash", "n", 5);
    await redis.sadd("set", BYTES, "", "a");
    await redis.zadd("zset", "-inf", BYTES, 5e-324, "", 0.1 + 0.2, "a", 1e300, "b");
    await redis.zincrby("zset", 0.7, "c");
    await redis.rpush("list", "b", BYTES, "b", "");
    await redis.linsert("list", "AFTER", "b", "between");
    for (const key of ["list", "number"]) await redis.pexpireat(key, 4_102_444_800_123);
    await redis.quit();
}

async function fillTrips(cluster: Regions): Promise<void> {
    const revision = (_id: string, ids: string[], fields: object) => ({
        _id,
        _rev: `${ids.length}-${ids[0]}`,
        _revisions: { start: ids.length, ids },
        ...fields,
    });
    const file = (content_type: string, bytes: Buffer) => ({ content_type, data: bytes.toString("base64") });
    const revisions = [
        revision("may", ["a"], { city: "Oslo" }),
        revision("may", ["c", "b", "a"], { city: "Rome", _attachments: { map: file("image/png", BYTES) } }),
        revision("may", ["d", "a"], { city: "Lima", _attachments: { "é/0": file("text/plain", Buffer.alloc(0)) } }),
        revision("may", ["g", "f", "e", "a"], { _deleted: true, why: "rain" }),
        revision("gone", ["b", "a"], { _deleted: true }),
        revision("_design/views", ["a"], { language: "javascript" }),
    ];
    await tripsOf(cluster).bulkDocs(revisions, { new_edits: false });
}

async function fillPads(cluster: Regions): Promise<void> {
    await cluster.api(US, "PUT", "/v1/tables/pads", { type: "text" });
    const doc = new Y.Doc();
    doc.clientID = 1;
    doc.getText("text").insert(0, "Hello 😀 world", { bold: true });
    doc.getText("text").delete(1, 2);
    doc.getText("text").insertEmbed(1, { image: "a.png" });
    doc.getMap("map").set("values", { z: 2n ** 60n, a: [undefined, 0.1], bytes: new Uint8Array(BYTES) });
    doc.getMap("map").set("nested", Y.Array.from([1, "two"]));
    doc.getMap("map").set("child", new Y.Doc({ guid: "child", meta: { n: 1 } }));
    doc.getXmlFragment("xml").push([new Y.XmlElement("p"), new Y.XmlText("text")]);
    const editor = await editorOf(cluster);
    Y.applyUpdate(editor.doc, Y.encodeStateAsUpdate(doc));
    await agree(editor, await editorOf(cluster));
}

/** Returns all that the clients can read. */
export async function read(cluster: Regions): Promise<Record<string, unknown>> {
    const content: Record<string, unknown> = {
        redis: await readRedis(cluster),
        trips: await readTrips(cluster),
        pad: Y.encodeStateAsUpdate((await editorOf(cluster)).doc),
    };
    for (const table of TABLES) {
        const definition = await cluster.api<object>(US, "GET", `/v1/tables/${table}`);
        content[`definition of ${table}`] = { ...definition, id: "" };
    }
    for (const table of Object.keys(PLAIN)) {
        // The text keeps all digits.
        const page = await (await send("GET", `${cluster.urls[US]}/v1/tables/${table}/items`)).text();
        content[table] = page.replace(/"(version|written_at|position)":"[^"]*"|"shares":{[^}]*}/g, "");
    }
    return content;
}

async function readRedis(cluster: Regions): Promise<unknown[]> {
    const commands: Record<string, string[]> = {
        string: ["GET"],
        hash: ["HGETALL"],
        set: ["SMEMBERS"],
        zset: ["ZRANGE", "0", "-1", "WITHSCORES"],
        list: ["LRANGE", "0", "-1"],
    };
    const redis = redisOf(cluster);
    const content = [];
    for (const key of await redis.keysBuffer("*")) {
        const [command, ...rest] = commands[await redis.type(key)];
        content.push([key, command, await redis.pexpiretime(key), await redis.callBuffer(command, key, ...rest)]);
    }
    await redis.quit();
    return content;
}

async function readTrips(cluster: Regions): Promise<unknown[]> {
    const phone = device();
    await phone.replicate.from(tripsOf(cluster));
    const content: unknown[] = [await tripsOf(cluster).get("may", { revs_info: true, conflicts: true })];
    const { results } = await phone.changes({ style: "all_docs" });
    for (const { id, changes } of results.sort((one, other) => one.id.localeCompare(other.id))) {
        for (const rev of changes.map((change) => change.rev).sort()) {
            content.push(await phone.get(id, { rev, revs: true, attachments: true }));
        }
    }
    return content;
}

/** Takes a backup, and returns its folder. */
export async function backUp(cluster: Regions): Promise<string> {
    const path = `${cluster.directory}/backups/whole`;
    await cluster.admin(US, "POST", "/v1/backups", { path });
    return path;
}
