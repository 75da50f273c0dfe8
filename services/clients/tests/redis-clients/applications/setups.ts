// Each application runs twice: with both of its halves in one region, and with a region for each half.

import { test, type TestContext } from "node:test";
import { Cluster, EU, eventually, US } from "../../cluster.js";

export interface Database {
    host: string;
    port: number;
    db: number;
}

type Scenario = (t: TestContext, here: Database, there: Database) => Promise<void>;

/** The database that has no home. */
export const LOCAL = 0;
/** The database whose home is EU, if the cluster has that region. */
export const HOMED = 1;
export const STRATEGY = { mode: "leader_follower", home: "eu-west", acks: "semi_sync" };
/** The programs run in this folder. */
export const FOLDER = "tests/redis-clients/applications";

export function database(cluster: Cluster, region: number, db: number): Database {
    return { host: "127.0.0.1", port: Number(new URL(cluster.urls[region]).port) + 3, db };
}

export function url({ host, port, db }: Database): string {
    return `redis://${host}:${port}/${db}`;
}

export async function withHome(cluster: Cluster): Promise<Cluster> {
    const table = `/v1/tables/redis-${HOMED}`;
    await cluster.api(US, "PUT", table, { type: "redis", consistency: "strong", strategy: STRATEGY });
    for (const region of cluster.urls.keys()) await eventually(() => cluster.api(region, "GET", table));
    return cluster;
}

/** Starts both clusters. Returns a function that declares a test for each. `there` is never the home. */
export async function startSetups(): Promise<(name: string, db: number, scenario: Scenario) => void> {
    const one = await Cluster.start({ regions: ["us-east"] });
    const two = await withHome(await Cluster.start({ regions: ["us-east", "eu-west"] }));
    const limit = { timeout: 90_000 };
    return (name, db, scenario) => {
        void test(`${name}, in one region`, limit, (t) => scenario(t, database(one, US, db), database(one, US, db)));
        void test(`${name}, across two`, limit, (t) => scenario(t, database(two, EU, db), database(two, US, db)));
    };
}

/** Closes a library's object after the test. */
export function closing<T extends { close(): unknown }>(t: TestContext, opened: T): T {
    t.after(() => opened.close());
    return opened;
}
