// These tests send the provider's token over TLS.

import assert from "node:assert/strict";
import { test } from "node:test";
import { EU, eventually, US } from "../../cluster.js";
import { cluster, issue, jwt } from "../../secure.js";
import { Pads } from "../editors.js";
import { Socket, VERSIONS } from "./providers.js";

const pads = await Pads.define(cluster);
const { urls } = cluster;

for (const version of VERSIONS) {
    void test(`each document of version ${version} needs its own valid token`, async () => {
        const socket = new Socket(urls[US], version);
        const own = await socket.open("ann:own", { token: jwt("ann") }).saved();
        assert.equal(own.provider.authorizedScope, "read-write");
        const tokens = ["wrong", jwt("ann", -3600), jwt("bob"), (await issue({ tables: ["other"] })).token];
        for (const [nth, token] of (version > 2 ? [...tokens, null] : tokens).entries()) {
            await pads.rest(US, "PUT", `ann:diary${nth}`, "secret");
            const stranger = socket.open(`ann:diary${nth}`, { token });
            stranger.text.insert(0, "x");
            await stranger.isDenied(/\w/);
            own.text.insert(0, "x");
            await own.saved();
            assert.deepEqual([stranger.text.toJSON(), stranger.denials.length], ["x", 1]);
            await pads.holds(US, `ann:diary${nth}`, "secret");
        }
        assert.deepEqual(socket.closes, []);
    });

    void test(`a reader of version ${version} watches, and its edits stay unsynced`, async () => {
        const name = `talk${version}`;
        await pads.rest(US, "PUT", name, "talk");
        const { token } = await issue({ scopes: ["read"] });
        const reader = await new Socket(urls[US], version).open(name, { token }).saved();
        assert.equal(reader.provider.authorizedScope, "readonly");
        reader.text.delete(0, 1);
        reader.provider.forceSync();
        await pads.rest(US, "PUT", name, "talks");
        await reader.sees("alks");
        await pads.holds(EU, name, "talks");
        assert.deepEqual([reader.provider.unsyncedChanges, reader.denials], [1, []]);
    });

    void test(`version ${version} fetches a new JWT when its own expires, and loses nothing`, async () => {
        const lifetimes = [5];
        const token = () => jwt("ann", lifetimes.pop());
        const ann = new Socket(urls[US], version).open(`ann:renewed${version}`, { token });
        await eventually(() => assert.match(ann.socket.closes[0], /^1008 .*expired/));
        ann.text.insert(0, "meanwhile");
        await pads.holds(EU, `ann:renewed${version}`, "meanwhile");
    });

    void test(`a revocation ends one document of version ${version}`, async () => {
        const { token, revoke } = await issue();
        const socket = new Socket(urls[EU], version);
        const guest = await socket.open(`guest${version}`, { token }).saved();
        const ann = await socket.open("ann:stays", { token: jwt("ann") }).saved();
        await revoke();
        await guest.isDenied(/revoked/);
        await pads.rest(EU, "PUT", `guest${version}`, "secret");
        ann.text.insert(0, "x");
        await ann.saved();
        assert.equal(guest.text.length, 0);
    });
}

void test("sendToken replaces a token and its rights on the same socket", async () => {
    const first = await issue({ scopes: ["read"] });
    let token = first.token;
    const ann = await new Socket(urls[US]).open("ann:promoted", { token: () => token }).saved();
    ann.text.insert(0, "a");
    token = jwt("ann");
    await ann.provider.sendToken();
    await ann.saved();
    await first.revoke();
    ann.text.insert(1, "b");
    await pads.holds(US, "ann:promoted", "ab");
    assert.deepEqual([ann.provider.authorizedScope, ann.socket.closes], ["read-write", []]);
});

void test("edits before the token arrive after it, though a long one closes the socket", async () => {
    let resolve: (token: string) => void = () => undefined;
    const token = new Promise<string>((settle) => (resolve = settle));
    const ann = new Socket(urls[US]).open("ann:early", { token: () => token });
    await new Promise((opened) => ann.provider.on("open", opened));
    ann.text.insert(0, "x".repeat(200_000));
    await eventually(() => assert.match(ann.socket.closes[0], /^4413 .* 131072 bytes/));
    resolve(jwt("ann"));
    await pads.holds(US, "ann:early", "x".repeat(200_000));
});

void test("a socket counts once for its token's connections, and its documents wait for the rate", async () => {
    const request = { name: "limited", scopes: ["read"], connections_max: 1, requests_per_s_max: 5 };
    const { token } = await cluster.admin<{ token: string }>(US, "POST", "/v1/tokens", request);
    const socket = new Socket(urls[US]);
    for (const client of Array.from({ length: 8 }, (_, n) => socket.open(`d${n}`, { token }))) await client.saved();
    const second = new Socket(urls[US]).open("d", { token });
    await eventually(() => assert.match(second.socket.closes[0], /^1013 .*connection/));
    assert.deepEqual(socket.closes, []);
});

void test("a socket takes 128 different tokens", async () => {
    const socket = new Socket(urls[US]);
    const open = (user: number) => socket.open(`${user}:a`, { token: jwt(String(user)), awareness: null });
    for (const client of Array.from({ length: 128 }, (_, user) => open(user))) await client.saved();
    await open(128).isDenied(/at most 128 different tokens/);
});
