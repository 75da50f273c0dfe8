// Records the backup that whole.test.ts restores. Run it after a release, or after a change of the tables' data:
//
//     TOMBOLO_BIN=LAST_RELEASE node build/tests/whole/record.js "$TOMBOLO_ROOT/services/clients/tests/whole/backup.tar.gz"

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
