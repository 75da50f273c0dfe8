// This test kills the home of a BullMQ queue while the other two regions add and run its jobs.

import assert from "node:assert/strict";
import { test } from "node:test";
import { type Job, Queue, Worker } from "bullmq";
import { AP, eventually, US } from "../../cluster.js";
import { closing, database, HOMED, startWithHome } from "./setups.js";

const JOBS = 10_000;
const BATCH = 100;

const cluster = await startWithHome();

void test("BullMQ loses none of 10,000 jobs in a failover", async (t) => {
    // BullMQ counts an attempt as failed if the command that records its result is refused.
    const defaultJobOptions = { attempts: 3 };
    const queue = closing(t, new Queue("jobs", { connection: database(cluster, US, HOMED), defaultJobOptions }));
    const ran: number[] = [];
    const run = async (job: Job<{ number: number }>) => {
        if (ran.push(job.data.number) === JOBS / 4) await cluster.running.kill("eu-west");
    };
    const errors: string[] = [];
    for (const region of [US, AP]) {
        const worker = new Worker(queue.name, run, { connection: database(cluster, region, HOMED), concurrency: 20 });
        closing(t, worker).on("error", (error) => errors.push(error.message));
    }

    for (let added = 0; added < JOBS; added += BATCH) {
        // The producer stays near the workers, so that the failover meets it too.
        await eventually(() => assert.ok(added - ran.length <= JOBS / 4));
        const numbers = Array.from({ length: BATCH }, (_, index) => added + index);
        const jobs = numbers.map((number) => ({ name: "job", data: { number }, opts: { jobId: `job-${number}` } }));
        await eventually(() => queue.addBulk(jobs));
    }

    await eventually(async () => assert.equal(await queue.getWaitingCount(), 0));
    // A job whose reply was lost stays active until its lock expires and a worker notices that.
    await eventually(async () => assert.equal(await queue.getActiveCount(), 0), 120_000);
    const counts = () => queue.getJobCounts("completed", "failed");
    await eventually(async () => assert.deepEqual(await counts(), { completed: JOBS, failed: 0 }));
    assert.equal(new Set(ran).size, JOBS);
    t.diagnostic(`${ran.length - JOBS} runs were repeats. The workers reported ${errors.length} errors.`);
});
