// These tests use `tombolo/testing` as an application's tests do.

import assert from "node:assert/strict";
import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync } from "node:fs";
import { test } from "node:test";
import { startCluster } from "tombolo/testing";
import { until } from "./processes.js";

/** A program that starts a cluster, and never closes it. */
const FORGETFUL = `
import { startCluster } from "tombolo/testing";
const { directory, regions } = await startCluster({ regions: ["us-east"] });
console.log(directory, "/proc/" + regions[0].pid);
`;

const gone = (paths: unknown) => until(() => !String(paths).trim().split(" ").some(existsSync));

void test("writes wait behind a cut link, and survive a kill", async (t) => {
    const cluster = await startCluster({ regions: ["us-east", "eu-west"] });
    t.after(() => cluster.close());
    const eu = cluster.client("eu-west");
    await eu.defineTable("hits", { type: "counter" });
    await cluster.cut("us-east", "eu-west");
    await cluster.client("us-east").patch("hits", "a", { increment: 1 });
    await eu.patch("hits", "a", { increment: 2 });
    await assert.rejects(cluster.converged({ timeout_ms: 100 }), /while a link is cut: .* have different changes/);
    await cluster.kill("us-east");
    await cluster.heal();
    assert.equal(cluster.region("us-east").pid, null);
    assert.equal((await cluster.client().get("hits", "a"))?.value, 2);
    await cluster.restart("us-east");
    await cluster.converged();
    await cluster.stop("us-east");
    assert.equal((await eu.get("hits", "a"))?.value, 3);
    await assert.rejects(cluster.cut("mars"), { name: "ClusterError", message: 'the cluster has no region "mars"' });
    await cluster.close();
    assert.ok(!existsSync(cluster.directory));
    await assert.rejects(cluster.heal(), /The cluster is closed/);
});

void test("a signed JWT has the rights that the settings give it", async (t) => {
    const settings = 'jwt = { issuer = "https://id.example/", key_prefix = "{sub}/" }';
    const cluster = await startCluster({ regions: ["us-east"], tokens: true, settings });
    t.after(() => cluster.close());
    await cluster.client().defineTable("notes", { type: "register" });
    const claims = { sub: "ann", scope: "read write" };
    const [token, expired] = await Promise.all([cluster.signJwt(claims), cluster.signJwt({ ...claims, exp: 1 })]);
    await cluster.client("us-east", { token }).put("notes", "ann/1", 1);
    await assert.rejects(cluster.client("us-east", { token }).put("notes", "bob/1", 1), { status: 403 });
    await assert.rejects(cluster.client("us-east", { token: expired }).get("notes", "ann/1"), { status: 401 });
});

void test("a failed start names its cause", async () => {
    await assert.rejects(startCluster({ binary: "./absent" }), /Cannot run "\.\/absent".*TOMBOLO_BIN/);
    await assert.rejects(startCluster({ settings: "http.wrokers = 1" }), /did you mean http\.workers/);
});

void test("a cluster that is never closed lets its test end, and then vanishes", async () => {
    await gone(execFileSync(process.execPath, ["--input-type=module", "--eval", FORGETFUL]));
});

void test("nothing stays after the test's process group is killed", async () => {
    const program = `${FORGETFUL} process.stdin.resume();`;
    const child = spawn(process.execPath, ["--input-type=module", "--eval", program], { detached: true });
    const paths = String(await once(child.stdout, "data"));
    assert.ok(child.pid && paths.trim().split(" ").every(existsSync));
    process.kill(-child.pid, "SIGKILL");
    await gone(paths);
});
