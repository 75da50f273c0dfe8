// This test pushes documents that no region can store.

import assert from "node:assert/strict";
import { test } from "node:test";
import { Cluster } from "../cluster.js";
import { create, device, ids } from "./databases.js";

const cluster = await Cluster.start();

const HALF = "🎉".charAt(0);
const attached = (bytes: number) => ({
    f: { content_type: "video/mp4", data: Buffer.alloc(bytes).toString("base64") },
});

void test("a device hears of each document that cannot be stored, and its others arrive", async () => {
    const [us] = await create(cluster, "unstorable");
    const phone = device();
    const bad = [
        { _id: "value", preview: HALF },
        { _id: "name", [HALF]: 1 },
        { _id: `id${HALF}` },
        { _id: "folder/".repeat(80), _deleted: true },
        { _id: "large", text: "x".repeat(1_200_000) },
        { _id: "deep", tree: JSON.parse("[".repeat(70) + "]".repeat(70)) as unknown },
        { _id: "video", _attachments: attached(50 << 20) },
    ];
    await phone.bulkDocs([{ _id: "earlier" }, ...bad, { _id: "later", n: Number.MAX_VALUE }]);
    const denied: string[] = [];
    await phone.replicate.to(us).on("denied", (error) => denied.push((error as { id: string }).id));
    assert.deepEqual(denied.sort(), bad.map(({ _id }) => _id).sort());
    assert.deepEqual(await ids(us), ["earlier", "later"]);

    await phone.put({ ...(await phone.get("value")), preview: "🎉" });
    const again = await phone.replicate.to(us);
    assert.deepEqual([again.docs_written, again.doc_write_failures], [1, 0]);

    const wanted = [`id${HALF}`, "later"];
    const { results } = await us.bulkGet({ docs: wanted.map((id) => ({ id })) });
    assert.deepEqual(
        results.map(({ id }) => id),
        wanted,
    );
    assert.equal((await device().replicate.from(us, { doc_ids: wanted })).docs_written, 1);
});
