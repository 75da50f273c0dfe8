// Editors with Yjs and y-websocket, and the rooms in which they meet.

import assert from "node:assert/strict";
import { globalAgent } from "node:https";
import { afterEach } from "node:test";
import * as prng from "lib0/prng";
import { WebSocket } from "ws";
import { WebsocketProvider } from "y-websocket";
import * as Y from "yjs";
import { AP, type Cluster, EU, eventually, US } from "../cluster.js";

export interface Credentials {
    protocols?: string[];
    headers?: Record<string, string>;
}

const editors: Editor[] = [];
afterEach(() => editors.splice(0).forEach((editor) => editor.leave()));
// Each provider listens for the end of the process.
process.setMaxListeners(0);

/** An editor. It leaves at the end of its test. */
export class Editor {
    readonly doc = new Y.Doc();
    readonly text = this.doc.getText("text");
    readonly provider: WebsocketProvider;
    /** The error of each failed handshake, and the code and reason of each close from outside. */
    readonly closes: string[] = [];

    constructor(server: string, room: string, { protocols, headers }: Credentials = {}) {
        class Socket extends WebSocket {
            constructor(url: string, protocols: string[]) {
                super(url, protocols, { headers, ca: globalAgent.options.ca });
            }
        }
        this.provider = new WebsocketProvider(server, room, this.doc, {
            WebSocketPolyfill: Socket as unknown as typeof globalThis.WebSocket,
            protocols,
            maxBackoffTime: 100,
            // Otherwise the editors of one process would meet without the server.
            disableBc: true,
        });
        this.provider.on("connection-error", (event) => this.closes.push((event as ErrorEvent).message));
        this.provider.on("connection-close", (event) => event && this.closes.push(`${event.code} ${event.reason}`));
        editors.push(this);
    }

    async synced(): Promise<this> {
        await eventually(() => assert.ok(this.provider.synced, this.closes.at(-1)));
        return this;
    }

    sees(text: string): Promise<void> {
        return eventually(() => assert.equal(this.text.toJSON(), text));
    }

    /** Waits until the awareness holds exactly these names. */
    meets(...names: string[]): Promise<void> {
        const present = () => [...this.provider.awareness.getStates().values()].map(({ name }) => name as unknown);
        return eventually(() => assert.deepEqual(present().filter(Boolean).sort(), names));
    }

    /** Waits for the first refusal or close, which must match. */
    async isClosed(expected: RegExp): Promise<void> {
        await eventually(() => assert.ok(this.closes.length > 0, `no close like ${expected.source}`));
        assert.match(this.closes[0], expected);
    }

    leave(): void {
        this.provider.destroy();
        this.doc.destroy();
    }
}

/** The rooms of the table `pads`. */
export class Pads {
    static async define(cluster: Cluster): Promise<Pads> {
        await cluster.api(US, "PUT", "/v1/tables/pads", { type: "text" });
        await cluster.converged();
        return new Pads(cluster);
    }

    private constructor(readonly cluster: Cluster) {}

    server(region: number, table = "pads"): string {
        return `${this.cluster.urls[region].replace("http", "ws")}/yjs/${table}`;
    }

    join(region: number, room: string, credentials?: Credentials): Promise<Editor> {
        return new Editor(this.server(region), room, credentials).synced();
    }

    joinEverywhere(room: string): Promise<Editor[]> {
        return Promise.all([US, EU, AP].map((region) => this.join(region, room)));
    }

    rest(region: number, method: string, room: string, body?: unknown): Promise<{ value: string }> {
        return this.cluster.api(region, method, `/v1/tables/pads/items/${encodeURIComponent(room)}`, body);
    }

    /** Waits until REST shows this text. */
    holds(region: number, room: string, text: string): Promise<void> {
        return eventually(async () => assert.equal((await this.rest(region, "GET", room)).value, text));
    }
}

/** Waits until the editors have equal text, formatting, state vectors and delete sets. */
export function agree(first: Editor, ...others: Editor[]): Promise<void> {
    const state = ({ doc, text }: Editor) => [text.toDelta() as unknown, Y.snapshot(doc)];
    return eventually(() => others.forEach((other) => assert.deepEqual(state(other), state(first))));
}

const WORDS = ["a", "tea ", "\n", "é", "e\u0301", "漢字", "😀", "👩‍👩‍👧", "𝒳y"];
const FORMATS = [{ bold: true }, { bold: null }, { size: 1.5 }, { link: { to: "/😀" }, size: null }];

/** Inserts, deletes or formats at random places between code points. */
export function scribble(text: Y.Text, random: prng.PRNG, edits: number): void {
    for (let n = 0; n < edits; n++) {
        const content = text.toJSON();
        const boundary = (at: number) => (/[\udc00-\udfff]/.test(content.charAt(at)) ? at + 1 : at);
        const at = boundary(prng.int32(random, 0, content.length));
        const count = boundary(Math.min(content.length, at + prng.int32(random, 1, 4))) - at;
        prng.oneOf(random, [
            () => text.insert(at, prng.oneOf(random, WORDS)),
            () => text.insert(at, prng.oneOf(random, WORDS), { ...prng.oneOf(random, FORMATS) }),
            () => text.delete(at, count),
            () => text.format(at, count, { ...prng.oneOf(random, FORMATS) }),
        ])();
    }
}
