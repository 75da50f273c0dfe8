// This test replaces one attachment again and again. A tree may have 1 MiB, and its replaced attachments 2 MiB.

import assert from "node:assert/strict";
import { test } from "node:test";
import { AP, Cluster, eventually } from "../cluster.js";
import { assertSame, create, device, edit } from "./databases.js";

const settings = `
http.value_bytes_max = ${16 << 10}
items.item_bytes_max = ${64 << 10}
overlay.collections_bytes_max = ${2 << 20}`;
const cluster = await Cluster.start({ settings });

void test("a push fails while replaced drawings wait for an absent region, and arrives after its return", async () => {
    const [us, eu, ap] = await create(cluster, "drawings");
    const phone = device();
    await phone.put({ _id: "plan" });
    const save = async (nth: number) => {
        const image = { content_type: "image/png", data: Buffer.alloc(120_000, nth).toString("base64") };
        await edit(phone, "plan", { _attachments: { image } });
        await phone.replicate.to(eu);
    };
    await cluster.whileCutOff(AP, async () => {
        for (let nth = 0; nth < 18; nth++) await save(nth);
        await assert.rejects(save(18), { status: 503, reason: /replaced attachments/ });
    });
    await eventually(() => phone.replicate.to(eu));
    await cluster.converged();
    assert.equal((await ap.get("plan"))._rev, (await phone.get("plan"))._rev);
    await assertSame(us, eu, ap);
});
