// These are the producers and workers of four job libraries. Each job reports its run to the test, not to Tombolo.

import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import { type Job, Queue, Worker } from "bullmq";
import { closing, type Database, url } from "./setups.js";
import type { Supervisor } from "./supervisor.js";

const JOB_MS = 20;

interface Library {
    name: string;
    /** Starts a worker, which reports the number of each job that it runs. */
    work(queue: string, onRun: (number: number) => void): void;
    add(queue: string, number: number): Promise<unknown>;
    /** Counts the jobs that the library lists as waiting, running or failed. */
    unfinished(queue: string): Promise<unknown>;
}

/** A queue with one worker. Its jobs are numbered from 0. */
export class JobQueue {
    readonly name: string;
    readonly #runs: number[] = [];
    #added = 0;

    constructor(
        readonly library: Library,
        readonly queue: string,
    ) {
        this.name = `${library.name} (${queue})`;
        library.work(queue, (number) => this.#runs.push(number));
    }

    get done(): number {
        return this.#runs.length;
    }

    get backlog(): number {
        return Math.max(0, this.#added - this.done);
    }

    async add(): Promise<void> {
        await this.library.add(this.queue, this.#added++);
    }

    async assertEachJobRanOnce(): Promise<void> {
        const unfinished = await this.library.unfinished(this.queue);
        const runs = new Array<number>(this.#added).fill(0);
        for (const number of this.#runs) runs[number]++;
        const wrong = runs.flatMap((count, number) => (count === 1 ? [] : [`job ${number} ran ${count} times`]));
        assert.deepEqual({ [this.name]: { unfinished, wrong } }, { [this.name]: { unfinished: 0, wrong: [] } });
    }
}

export function bullmq(supervisor: Supervisor, connection: Database): Library {
    const queues = new Map<string, Queue>();
    const open = (name: string) => {
        const queue = queues.get(name) ?? closing(supervisor.t, new Queue(name, { connection }));
        queues.set(name, queue);
        return queue;
    };
    return {
        name: "BullMQ",
        work(queue, onRun) {
            const run = async (job: Job<{ number: number }>) => onRun(await sleep(JOB_MS, job.data.number));
            const worker = closing(supervisor.t, new Worker(queue, run, { connection }));
            worker.on("error", (error) => supervisor.fail(`BullMQ's worker (${queue})`, error));
        },
        add: (queue, number) => open(queue).add("job", { number }),
        unfinished: (queue) => open(queue).getJobCountByTypes("waiting", "active", "failed"),
    };
}

export function celery(supervisor: Supervisor, database: Database): Library {
    return programs(supervisor, {
        name: "Celery",
        environment: { CELERY_BROKER_URL: url(database), CELERY_RESULT_BACKEND: url(database) },
        producer: "python3 producer.py celery",
        worker: (queue) => `python3 -m celery --app=celery_jobs worker --queues=${queue} --hostname=${queue}`,
    });
}

export function rq(supervisor: Supervisor, database: Database): Library {
    return programs(supervisor, {
        name: "RQ",
        environment: { RQ_REDIS_URL: url(database) },
        producer: "python3 producer.py rq",
        worker: (queue) => `python3 -m rq.cli worker ${queue}`,
    });
}

export function sidekiq(supervisor: Supervisor, database: Database): Library {
    return programs(supervisor, {
        name: "Sidekiq",
        environment: { REDIS_URL: url(database) },
        producer: "ruby sidekiq_jobs.rb",
        worker: (queue) => `sidekiq --require ./sidekiq_jobs.rb --queue ${queue}`,
    });
}

interface Programs {
    name: string;
    environment: Record<string, string>;
    producer: string;
    worker: (queue: string) => string;
}

function programs(supervisor: Supervisor, { name, environment, producer, worker }: Programs): Library {
    const ask = supervisor.converse(producer.split(" "), environment);
    return {
        name,
        work(queue, onRun) {
            supervisor.listen(worker(queue).split(" "), environment, (line) => {
                const run = /job (\d+) has run$/.exec(line);
                if (run) onRun(Number(run[1]));
            });
        },
        add: (queue, number) => ask("add", queue, number),
        unfinished: (queue) => ask("unfinished", queue),
    };
}
