// These tests join two socket.io servers by each of its three Redis adapters, unchanged.

import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import type { TestContext } from "node:test";
import { createAdapter, createShardedAdapter } from "@socket.io/redis-adapter";
import { createAdapter as createStreamsAdapter } from "@socket.io/redis-streams-adapter";
import { Redis } from "ioredis";
import { Server, type ServerOptions } from "socket.io";
import { io } from "socket.io-client";
import { eventually } from "../../cluster.js";
import { type Database, HOMED, LOCAL, startSetups } from "./setups.js";

type Adapt = (publisher: Redis, subscriber: Redis) => ServerOptions["adapter"];

const ADAPTERS: { name: string; db: number; adapt: Adapt }[] = [
    { name: "plain", db: LOCAL, adapt: createAdapter },
    { name: "sharded", db: LOCAL, adapt: createShardedAdapter },
    // Without a home, a reader can miss a late entry of another region.
    { name: "streams", db: HOMED, adapt: (publisher) => createStreamsAdapter(publisher) },
];

const testInEach = await startSetups();

/** Starts a server with one user, who is in a room of the same name. */
async function site(t: TestContext, database: Database, adapt: Adapt, user: string) {
    const publisher = new Redis(database);
    const subscriber = new Redis(database);
    await Promise.all([publisher.ping(), subscriber.ping()]);
    const http = createServer().listen(0, database.host);
    await once(http, "listening");
    const server = new Server(http, { adapter: adapt(publisher, subscriber) });
    server.on("connection", (socket) => void socket.join(user));

    const socket = io(`http://${database.host}:${(http.address() as AddressInfo).port}`, { transports: ["websocket"] });
    const heard: unknown[] = [];
    socket.on("news", (news) => heard.push(news));
    socket.on("name", (answer: (name: string) => void) => answer(user));
    t.after(async () => {
        socket.close();
        await server.close();
        await Promise.all([publisher.quit(), subscriber.quit()]);
    });
    await eventually(() => assert.ok(socket.connected));
    return { server, socket, heard };
}

for (const { name, db, adapt } of ADAPTERS) {
    testInEach(`socket.io's ${name} adapter lists, reaches and asks all sockets`, db, async (t, here, there) => {
        const ann = await site(t, here, adapt, "ann");
        const bob = await site(t, there, adapt, "bob");
        for (const { server } of [ann, bob]) {
            await eventually(async () => {
                const ids = (await server.fetchSockets()).map((socket) => socket.id);
                assert.deepEqual(ids.sort(), [ann.socket.id, bob.socket.id].sort());
            });
            const names = (await server.timeout(10_000).emitWithAck("name")) as string[];
            assert.deepEqual(names.sort(), ["ann", "bob"]);
        }

        const bytes = Buffer.from([0, 255, 13, 10]);
        ann.server.to("bob").emit("news", bytes);
        ann.server.emit("news", "for all");
        await eventually(() => assert.deepEqual(bob.heard, [bytes, "for all"]));
        await eventually(() => assert.deepEqual(ann.heard, ["for all"]));
    });
}
