// The notes application syncs live with PouchDB. Each person has a key prefix, and two devices in different regions.

import assert from "node:assert/strict";
import { randomBytes, randomUUID } from "node:crypto";
import http from "pouchdb-adapter-http";
import memory from "pouchdb-adapter-memory";
import PouchDB from "pouchdb-core";
import replication from "pouchdb-replication";
import { Client } from "tombolo";
import { countError, eventually, type Plan, type User, watch, writesOf } from "./load.js";

PouchDB.plugin(http).plugin(memory).plugin(replication);

/** A note keeps five replaced revisions. With more notes, each would still be growing in the first steady span. */
const NOTES = 2;
/** The time between two edits of a person. */
const EDIT_EVERY_S = 20;
/** One edit in so many is made on both devices at once. */
const CONFLICT_EVERY = 11;
/** After one edit in so many, the device is replaced. Its checkpoints stay behind. */
const REPLACE_EVERY = 47;
const RECONNECT_MS = 3000;

type Database = PouchDB.Database<{ text: string }>;

const text = () => randomBytes(300).toString("hex");
const emptyDatabase = (): Database => new PouchDB(randomUUID(), { adapter: "memory" });

class Device {
    local = emptyDatabase();
    /** The latest revision that this device has written of each note. */
    readonly written: Record<string, string[]> = {};
    #sync?: { cancel: () => void };

    constructor(readonly remote: Database) {}

    connect(): void {
        const options = { live: true, retry: true, back_off_function: () => RECONNECT_MS };
        const sync = this.local.sync(this.remote, options);
        void sync.on("change", ({ direction, change }) => {
            if (direction === "push") writesOf("notes").acknowledged += change.docs.length;
        });
        sync.catch((error: unknown) => {
            countError("notes", error);
            setTimeout(() => this.#sync === sync && this.connect(), RECONNECT_MS);
        });
        this.#sync = sync;
    }

    /** Rewrites a note, and settles its conflicts. */
    async edit(id: string): Promise<void> {
        const { _rev, _conflicts = [] } = await this.local.get(id, { conflicts: true });
        writesOf("notes").due += 1 + _conflicts.length;
        this.written[id] = [(await this.local.put({ _id: id, _rev, text: text() })).rev];
        for (const loser of _conflicts) await this.local.remove(id, loser);
    }

    /** Pushes the last edits, and goes on as a new device after its first sync. */
    async replace(): Promise<void> {
        this.#sync?.cancel();
        this.#sync = undefined;
        try {
            const pushed = await this.local.replicate.to(this.remote);
            writesOf("notes").acknowledged += pushed.docs_written;
            const next = emptyDatabase();
            await next.replicate.from(this.remote);
            this.local = next;
        } finally {
            this.connect();
        }
    }
}

interface Person {
    ids: string[];
    devices: Device[];
    /** The person's part of the database in each region. */
    remotes: Database[];
    isBusy: boolean;
}

export async function notes(plan: Plan): Promise<User> {
    await new Client(plan.regions[0].api, { token: plan.token }).defineTable("notes", { type: "revisions" });
    const people: Person[] = [];
    while (2 * people.length < plan.devices) people.push(await signUp(plan, people.length));

    const round = async (nth: number) => {
        const person = people[nth % people.length];
        if (person.isBusy) return;
        person.isBusy = true;
        try {
            const id = person.ids[Math.floor(Math.random() * NOTES)];
            const device = person.devices[Math.round(Math.random())];
            const editors = nth % CONFLICT_EVERY === 0 ? person.devices : [device];
            await Promise.all(editors.map((editor) => editor.edit(id)));
            if (nth % REPLACE_EVERY === 0) await device.replace();
        } finally {
            person.isBusy = false;
        }
    };
    const check = async () => {
        for (const person of people) await eventually(() => checkCopies(person));
    };
    return { name: "notes", roundsPerS: people.length / EDIT_EVERY_S, round, check };
}

async function signUp(plan: Plan, nth: number): Promise<Person> {
    const prefix = `person-${nth}:`;
    const response = await fetch(`${plan.regions[0].admin}/v1/tokens`, {
        method: "POST",
        headers: { Authorization: `Bearer ${plan.token}`, "Content-Type": "application/json" },
        body: JSON.stringify({ name: "device", scopes: ["read", "write"], key_prefix: prefix }),
    });
    const answer = await response.text();
    assert.ok(response.ok, answer);
    const { token } = JSON.parse(answer) as { token: string };
    // The token takes a moment to reach the other regions.
    for (const { api } of plan.regions) await eventually(() => new Client(api, { token }).table("notes"));
    const remotes = plan.regions.map(
        ({ api }, region): Database =>
            new PouchDB(`${api}/couch/notes`, {
                skip_setup: true,
                auth: { username: "device", password: token },
                fetch: async (url, init) => watch("notes", region, await PouchDB.fetch(url, init)),
            }),
    );
    const ids = Array.from({ length: NOTES }, (_, note) => `${prefix}${note}`);
    const devices = [nth, nth + 1].map((region) => new Device(remotes[region % remotes.length]));
    const [first, second] = devices;
    await first.local.bulkDocs(ids.map((_id) => ({ _id, text: text() })));
    await first.local.replicate.to(second.local);
    await first.local.replicate.to(first.remote);
    for (const device of devices) device.connect();
    return { ids, devices, remotes, isBusy: false };
}

/** Fails unless all regions have the latest edits, and all devices and regions the same winners. */
async function checkCopies({ ids, devices, remotes }: Person): Promise<void> {
    // A device may lack an edit that a later one has replaced, because it pulls only leaves.
    for (const remote of remotes) {
        for (const { written } of devices) assert.deepEqual(await remote.revsDiff(written), {}, remote.name);
    }
    const winners = async (db: Database) => (await db.allDocs()).rows.map(({ id, value }) => `${id} ${value.rev}`);
    const copies = await Promise.all([...remotes, ...devices.map(({ local }) => local)].map(winners));
    assert.equal(copies[0].length, ids.length);
    assert.deepEqual(copies, Array<string[]>(copies.length).fill(copies[0]));
}
