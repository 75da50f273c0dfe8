// A cluster with TLS, tokens and an identity provider. Importing this module starts it.

import { generateKeyPairSync, sign } from "node:crypto";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { globalAgent } from "node:https";
import { tmpdir } from "node:os";
import { call, Cluster, eventually, US } from "./cluster.js";

const ISSUER = "https://id.example/";
const AUDIENCE = "tombolo";

const { privateKey, publicKey } = generateKeyPairSync("rsa", { modulusLength: 2048 });
const folder = mkdtempSync(`${tmpdir()}/tombolo-jwks-`);
process.on("exit", () => rmSync(folder, { recursive: true }));
writeFileSync(`${folder}/jwks.json`, JSON.stringify({ keys: [publicKey.export({ format: "jwk" })] }));
const settings = `[jwt]
jwks = "${folder}/jwks.json"
issuer = "${ISSUER}"
audience = "${AUDIENCE}"
key_prefix = "{sub}:"`;

export const cluster = await Cluster.start({ tls: true, settings });
globalAgent.options.ca = readFileSync(String(cluster.running.ca));

/** Returns a JWT that may read and write the keys that begin with `user` and a colon. */
export function jwt(user: string, lifetimeS = 3600): string {
    const exp = Math.floor(Date.now() / 1000) + lifetimeS;
    const parts = [{ alg: "RS256" }, { iss: ISSUER, aud: AUDIENCE, sub: user, scope: "read write", exp }];
    const signed = parts.map((part) => Buffer.from(JSON.stringify(part)).toString("base64url")).join(".");
    return `${signed}.${sign("sha256", Buffer.from(signed), privateKey).toString("base64url")}`;
}

/** Creates a token, and waits until every region knows it. By default it may read and write everything. */
export async function issue(grant: { scopes?: string[]; tables?: string[]; key_prefix?: string } = {}) {
    const request = { name: "device", scopes: ["read", "write"], ...grant };
    const { id, token } = await cluster.admin<{ id: string; token: string }>(US, "POST", "/v1/tokens", request);
    for (const url of cluster.urls) await eventually(() => call("GET", `${url}/v1/tables`, undefined, token));
    return { token, revoke: () => cluster.admin(US, "DELETE", `/v1/tokens/${id}`) };
}
