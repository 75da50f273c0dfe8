// Records a backup that whole.test.ts restores. Run it after a release. After a change of the tables' data, run it
// with each release in `releases`:
//
//     TOMBOLO_BIN=BINARY node build/tests/whole/record.js "$TOMBOLO_ROOT/services/clients/tests/whole/releases/0.5.0.tar.gz"

import { execFileSync } from "node:child_process";
import { after, test } from "node:test";
import { Regions } from "../cluster.js";
import { plainDemo } from "../processes.js";
import { backUp, fill } from "./tables.js";

const demo = await plainDemo("--regions", "us-east");
after(demo.stop);
const cluster = new Regions(demo.urls, demo.said("data="));

await test("the backup is recorded", async () => {
    await fill(cluster);
    execFileSync("tar", ["-czf", process.argv[2], "--owner=0", "--group=0", "-C", await backUp(cluster), "."]);
});
