// This program starts two regions, and stands in for a static web host and an identity provider. It never sees an issue.

import { once } from "node:events";
import { readFile, writeFile } from "node:fs/promises";
import { createServer } from "node:http";
import { parseArgs } from "node:util";
import { startCluster } from "tombolo/testing";

const REGIONS = ["us-east", "eu-west"];
const USERS = [
    { sub: "ann", org: "acme", role: "admin" },
    { sub: "bob", org: "acme", role: "member" },
    { sub: "eve", org: "globex", role: "admin" },
];

const read = (/** @type {string} */ name, beside = import.meta.url) => readFile(new URL(name, beside), "utf8");

const { values: options } = parseArgs({ options: { port: { type: "string", default: "8400" } } });
const server = createServer().listen(Number(options.port), "127.0.0.1");
await once(server, "listening");
const { port } = /** @type {import("node:net").AddressInfo} */ (server.address());

const cors = `[http]\ncors_allow_origins = ["http://127.0.0.1:${port}", "http://localhost:${port}"]\n`;
const cluster = await startCluster({ regions: REGIONS, tokens: true, settings: cors + (await read("rules.toml")) });
const regions = REGIONS.map((name) => cluster.region(name));

/** @type {unknown} */
const tables = JSON.parse(await read("tables.json"));
for (const [name, definition] of Object.entries(/** @type {Record<string, import("tombolo").Definition>} */ (tables))) {
    await cluster.client().ensureTable(name, definition);
}

/** Returns the media type and the body of a path. Anybody can log in as any user. */
async function answer(/** @type {string} */ path) {
    if (path === "/") return ["text/html", await read("index.html")];
    if (path === "/config.json") return ["application/json", JSON.stringify({ users: USERS, regions })];
    const user = USERS.find(({ sub }) => path === `/login/${sub}`);
    if (user) return ["application/jwt", await cluster.signJwt(user)];
    const script = /^\/(tombolo\/)?([\w-]+\.js)$/.exec(path);
    if (script) return ["text/javascript", await read(script[2], script[1] && import.meta.resolve("tombolo"))];
    throw new Error("There is no such file");
}

server.on("request", (request, response) => {
    answer(request.url?.split("?")[0] ?? "/").then(
        ([type, body]) => response.writeHead(200, { "Content-Type": type, "Cache-Control": "no-store" }).end(body),
        (/** @type {unknown} */ error) => response.writeHead(404, { "Content-Type": "text/plain" }).end(String(error)),
    );
});

const tokenFile = `${cluster.directory}/tracker.token`;
await writeFile(tokenFile, cluster.token ?? "", { mode: 0o600 });
for (const { name, url, pid } of regions) console.log(`region ${url} pid=${String(pid)} ${name}`);
console.log(`export TOMBOLO_URL=${regions[0].url} TOMBOLO_TOKEN=@${tokenFile}`);
console.log(`tracker http://127.0.0.1:${port}`);
