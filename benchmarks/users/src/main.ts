// Runs the users of the benchmark `endurance`, which starts this program. ../../METHOD.md describes them.
//
// Every request to the control port gets the counts so far. A POST also ends the load, and begins the checks.
// A failed check ends the process.

import { once } from "node:events";
import { createServer } from "node:http";
import { cache } from "./cache.js";
import { counts, countError, pace, type Plan, type User } from "./load.js";
import { notes } from "./notes.js";
import { shop } from "./shop.js";

const plan = JSON.parse(process.env.TOMBOLO_PLAN ?? "") as Plan;
counts.refusals = plan.regions.map(() => 0);

let phase = "preparing";
const stop = new AbortController();
const control = createServer((request, response) => {
    if (request.method === "POST") stop.abort();
    response.end(JSON.stringify({ phase, ...counts }));
});
await once(control.listen(plan.control_port, "127.0.0.1"), "listening");

// PouchDB leaves some rejections unhandled when a region dies.
process.on("unhandledRejection", (error) => countError("unhandled", error));

const users: User[] = [];
if (plan.shop_rate > 0) users.push(await shop(plan));
if (plan.cache_rate > 0) users.push(await cache(plan));
if (plan.devices > 0) users.push(await notes(plan));

phase = "running";
await Promise.all(users.map((user) => pace(user, stop.signal)));
for (const user of users) await user.check();
phase = "checked";
