// Four job queues and our own clients work in one region, while their home fails over again and again.
//
// Everything has its default settings, and knows only that region. TOMBOLO_FAILOVERS sets the number of failovers.

import assert from "node:assert/strict";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { AP, Cluster, EU, eventually, NAMES, US } from "../../cluster.js";
import { HOMED_TABLE, LOCAL_TABLE, ownClients } from "./own-clients.js";
import { database, HOMED, STRATEGY, withHome } from "./setups.js";
import { Supervisor } from "./supervisor.js";
import { bullmq, celery, JobQueue, rq, sidekiq } from "./workers.js";

const FAILOVERS = Number(process.env.TOMBOLO_FAILOVERS ?? 2);
/** The clients' region succeeds one of these, and the third region succeeds the other. Each meets both faults. */
const VICTIMS = [AP, US, US, AP];
const HOME_PATHS = [`redis-${HOMED}`, HOMED_TABLE].map((table) => `/v1/tables/${table}/home`);
const PAUSE_MS = 10;

const cluster = await withHome(await Cluster.startImpatient());
await cluster.api(EU, "PUT", `/v1/tables/${HOMED_TABLE}`, { type: "counter", strategy: STRATEGY });
await cluster.api(EU, "PUT", `/v1/tables/${LOCAL_TABLE}`, { type: "counter" });

/** Waits until every table is served by a home that fits. */
async function served(fits: (report: { home: string; deposed: string[] }) => boolean): Promise<void> {
    for (const path of HOME_PATHS) {
        await eventually(async () => {
            const report = await cluster.admin<{ home: string; deposed: string[]; state: string }>(EU, "GET", path);
            assert.ok(report.state === "serving" && fits(report), JSON.stringify(report));
        });
    }
}

void test(`job queues and our clients work through ${FAILOVERS} failovers, by kill and by freeze`, async (t) => {
    const supervisor = new Supervisor(t);
    const libraries = [bullmq, celery, rq, sidekiq].map((start) => start(supervisor, database(cluster, EU, HOMED)));
    const busy = libraries.map((library) => new JobQueue(library, "busy"));
    const idle = libraries.map((library) => new JobQueue(library, "idle"));
    const clients = ownClients(supervisor, cluster.urls[EU]);
    for (const queue of busy) {
        supervisor.repeat(queue.name, async () => {
            await queue.add();
            // A producer slows down for its worker. It never stops, so that it meets each failover too.
            await sleep(PAUSE_MS * (1 + queue.backlog));
        });
    }
    for (const client of clients) {
        supervisor.repeat(client.name, async () => {
            await client.write();
            await sleep(PAUSE_MS);
        });
    }

    /** Waits until everybody has done more work. An idle worker gets one job for that. */
    async function progress(): Promise<void> {
        const all = [...busy, ...idle, ...clients];
        const before = all.map(({ done }) => done);
        await Promise.all(idle.map((queue) => queue.add()));
        const stuck = () => all.filter(({ done }, index) => done === before[index]).map(({ name }) => name);
        await supervisor.eventually(() => assert.deepEqual({ stuck: stuck() }, { stuck: [] }));
    }

    await progress();
    for (let nth = 0; nth < FAILOVERS; nth++) {
        const victim = VICTIMS[nth % VICTIMS.length];
        for (const path of HOME_PATHS) await cluster.admin(EU, "POST", path, { region: NAMES[victim] });
        await served(({ home }) => home === NAMES[victim]);
        await progress();
        const failover = async () => {
            await served(({ home }) => home !== NAMES[victim]);
            await progress();
        };
        await (nth % 2 === 0 ? cluster.whileDead(victim, failover) : cluster.whileFrozen(victim, failover));
        await served(({ deposed }) => deposed.length === 0);
    }

    await supervisor.endRepetitions();
    for (const queue of [...busy, ...idle]) await supervisor.eventually(() => queue.assertEachJobRanOnce());
    await cluster.converged();
    for (const client of clients) await client.assertEachWriteCountedOnce();
    t.diagnostic([...busy, ...clients].map(({ name, done }) => `${name}: ${done}`).join(", "));
});
