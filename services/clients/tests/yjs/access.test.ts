// These tests edit over TLS, with tokens and JWTs.

import assert from "node:assert/strict";
import { test } from "node:test";
import { EU, eventually, US } from "../cluster.js";
import { cluster, issue, jwt } from "../secure.js";
import { type Credentials, Editor, Pads } from "./editors.js";

const pads = await Pads.define(cluster);

const subprotocol = (token: string) => ({ protocols: ["bearer", token] });
const bearer = (token: string) => ({ headers: { Authorization: `Bearer ${token}` } });
const basic = (token: string) => ({ headers: { Authorization: `Basic ${btoa(`anyone:${token}`)}` } });

void test("a token and a JWT each work as a subprotocol, a bearer and a basic password", async () => {
    const ann = await pads.join(US, "ann:ways", subprotocol(jwt("ann")));
    assert.deepEqual([new URL(ann.provider.url).protocol, ann.provider.ws?.protocol], ["wss:", "bearer"]);
    for (const credential of [(await issue({ key_prefix: "ann:" })).token, jwt("ann")]) {
        for (const way of [subprotocol, bearer, basic]) {
            (await pads.join(EU, "ann:ways", way(credential))).text.insert(0, "x");
        }
    }
    await ann.sees("xxxxxx");
});

void test("an editor without the right credential is refused, and gets no text", async () => {
    await pads.rest(US, "PUT", "ann:diary", "secret");
    const grants = [{ key_prefix: "bob:" }, { tables: ["other"] }, { scopes: ["write"] }];
    const tokens = await Promise.all(grants.map(async (grant) => (await issue(grant)).token));
    const refusals: [RegExp, Credentials[]][] = [
        [/response: 401/, [{}, subprotocol("wrong"), subprotocol(jwt("ann", -3600))]],
        [/response: 403/, [jwt("bob"), ...tokens].map(subprotocol)],
    ];
    for (const [close, attempts] of refusals) {
        for (const credentials of attempts) {
            const stranger = new Editor(pads.server(US), "ann:diary", credentials);
            await stranger.isClosed(close);
            assert.equal(stranger.text.length, 0);
        }
    }
});

void test("a token that may only read watches a room, and cannot change it", async (context) => {
    const warn = context.mock.method(console, "warn", () => undefined);
    const ann = await pads.join(US, "ann:talk", subprotocol(jwt("ann")));
    const watcher = await pads.join(US, "ann:talk", subprotocol((await issue({ scopes: ["read"] })).token));
    ann.text.insert(0, "a talk");
    ann.text.delete(0, 2);
    await watcher.sees("talk");

    // On its return the watcher sends the deletions that it knows. That is no edit.
    watcher.provider.disconnect();
    watcher.provider.connect();
    await watcher.synced();
    ann.text.insert(4, "s");
    await watcher.sees("talks");
    assert.deepEqual([watcher.closes, warn.mock.callCount()], [[], 0]);

    watcher.text.delete(0, 1);
    watcher.text.insert(0, "w");
    await eventually(() => assert.match(String(warn.mock.calls[0].arguments[0]), /^Permission denied/));
    ann.text.insert(5, "!");
    await pads.holds(EU, "ann:talk", "talks!");
    await ann.sees("talks!");
});

void test("a revocation closes the token's idle socket in another region, and no other", async () => {
    const { token, revoke } = await issue();
    const ann = await pads.join(EU, "ann:revoked", subprotocol(jwt("ann")));
    const guest = await pads.join(EU, "ann:revoked", subprotocol(token));
    await revoke();
    await guest.isClosed(/^4401 .*revoked/);
    guest.text.insert(0, "guest");
    ann.text.insert(0, "host");
    await pads.holds(US, "ann:revoked", "host");
    assert.deepEqual([guest.text.toJSON(), ann.closes], ["guest", []]);
});

void test("an editor whose JWT expires goes on with a new one, and loses nothing", async () => {
    const ann = new Editor(pads.server(US), "ann:renewed", subprotocol(jwt("ann", 2)));
    // On a busy machine it may expire before the handshake.
    await ann.isClosed(/^4401 .*expired|response: 401/);
    ann.text.insert(0, "meanwhile");
    ann.provider.protocols = ["bearer", jwt("ann")];
    ann.provider.connect();
    await pads.holds(EU, "ann:renewed", "meanwhile");
});
