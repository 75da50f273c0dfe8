// These tests run BullMQ and Bull, unchanged.

import assert from "node:assert/strict";
import Bull from "bull";
import { FlowProducer, type Job, Queue, QueueEvents, Worker } from "bullmq";
import { eventually } from "../../cluster.js";
import { closing, HOMED, startSetups } from "./setups.js";

const DELAY_MS = 300;

const testInEach = await startSetups();
const numbers = (count: number) => Array.from({ length: count }, (_, index) => index + 1);
const jobs = (count: number) => numbers(count).map((data) => ({ name: "job", data }));
const ascending = (a: number, b: number) => a - b;

testInEach("two BullMQ workers run each job once", HOMED, async (t, here, there) => {
    const queue = closing(t, new Queue("shared", { connection: here }));
    const ran: number[] = [];
    const run = (job: Job<number>) => Promise.resolve(ran.push(job.data));
    for (const connection of [here, there]) closing(t, new Worker(queue.name, run, { connection, concurrency: 4 }));
    await queue.addBulk(jobs(50));
    await eventually(async () => assert.equal(await queue.getCompletedCount(), 50));
    assert.deepEqual(ran.sort(ascending), numbers(50));
});

testInEach("BullMQ delays and retries a job, and reports each step", HOMED, async (t, here, there) => {
    const queue = closing(t, new Queue("steps", { connection: here }));
    const events = closing(t, new QueueEvents(queue.name, { connection: there, lastEventId: "0" }));
    const heard: string[] = [];
    for (const name of ["added", "delayed", "waiting", "active", "progress", "completed"] as const) {
        events.on(name, () => heard.push(name));
    }
    const starts: number[] = [];
    const run = async (job: Job<object>) => {
        if (starts.push(Date.now()) === 1) throw new Error("not yet");
        await job.updateProgress(50);
        return job.data;
    };
    closing(t, new Worker(queue.name, run, { connection: there }));
    const data = { name: "Zoë", scores: [1.5, null], empty: [] };
    const job = await queue.add("job", data, { delay: DELAY_MS, attempts: 2, backoff: DELAY_MS });
    assert.deepEqual(await job.waitUntilFinished(events), data);
    assert.ok(starts[0] >= job.timestamp + DELAY_MS);
    assert.ok(starts[1] >= starts[0] + DELAY_MS);
    const attempt = ["delayed", "waiting", "active"];
    await eventually(() => assert.deepEqual(heard, ["added", ...attempt, ...attempt, "progress", "completed"]));
});

testInEach("BullMQ gives a job up after its last attempt", HOMED, async (t, here, there) => {
    const queue = closing(t, new Queue("failures", { connection: here }));
    closing(t, new Worker(queue.name, () => Promise.reject(new Error("broken")), { connection: there }));
    await queue.add("job", {}, { attempts: 3 });
    await eventually(async () => assert.equal(await queue.getFailedCount(), 1));
    const [failed] = await queue.getFailed();
    assert.equal(failed.failedReason, "broken");
    assert.equal(failed.attemptsMade, 3);
});

testInEach("a BullMQ flow hands the children's results to their parent", HOMED, async (t, here, there) => {
    const events = closing(t, new QueueEvents("sums", { connection: here, lastEventId: "0" }));
    const square = (job: Job<number>) => Promise.resolve(job.data ** 2);
    const sum = async (job: Job) => Object.values(await job.getChildrenValues<number>()).reduce((a, b) => a + b);
    closing(t, new Worker("squares", square, { connection: there }));
    closing(t, new Worker("sums", sum, { connection: here }));
    const children = [1, 2, 3].map((data) => ({ name: "square", queueName: "squares", data }));
    const producer = closing(t, new FlowProducer({ connection: there }));
    const flow = await producer.add({ name: "sum", queueName: "sums", children });
    assert.equal(await flow.job.waitUntilFinished(events), 14);
});

testInEach("BullMQ lists the workers of its region", HOMED, async (t, _here, there) => {
    const queue = closing(t, new Queue("listed", { connection: there }));
    const worker = closing(t, new Worker(queue.name, () => Promise.resolve(), { connection: there, name: "ann" }));
    const names = async () => (await queue.getWorkers()).map((client) => client.rawname.split(":").at(-1));
    await eventually(async () => assert.deepEqual(await names(), ["ann"]));
    await worker.close();
    await eventually(async () => assert.deepEqual(await names(), []));
});

testInEach("BullMQ drains a queue", HOMED, async (t, here, there) => {
    const queue = closing(t, new Queue("drained", { connection: here }));
    await queue.addBulk(jobs(2000));
    await queue.add("job", {}, { delay: 3_600_000 });
    await queue.add("job", {}, { priority: 1 });
    assert.equal(await queue.count(), 2002);
    await closing(t, new Queue(queue.name, { connection: there })).drain(true);
    assert.equal(await queue.count(), 0);
    assert.equal(await queue.getJob("2000"), undefined);
});

testInEach("two Bull workers run each job once", HOMED, async (t, here, there) => {
    const queues = [here, there].map((redis) => closing(t, new Bull<number>("bull-shared", { redis })));
    const ran: number[] = [];
    for (const queue of queues) void queue.process("job", (job) => Promise.resolve(ran.push(job.data)));
    await queues[0].addBulk(jobs(50));
    await eventually(async () => assert.equal(await queues[0].getCompletedCount(), 50));
    assert.deepEqual(ran.sort(ascending), numbers(50));
});

testInEach("Bull delays and retries a job, and returns its result", HOMED, async (t, here, there) => {
    const [producer, worker] = [here, there].map((redis) => closing(t, new Bull("bull-steps", { redis })));
    const starts: number[] = [];
    void worker.process((job) => {
        if (starts.push(Date.now()) === 1) throw new Error("not yet");
        return Promise.resolve(job.data);
    });
    const job = await producer.add({ name: "Zoë" }, { delay: DELAY_MS, attempts: 2 });
    assert.deepEqual(await job.finished(), { name: "Zoë" });
    assert.equal(starts.length, 2);
    assert.ok(starts[0] >= job.timestamp + DELAY_MS);
});
