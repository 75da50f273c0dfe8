// Hocuspocus's providers in three versions, and their sockets.

import assert from "node:assert/strict";
import { globalAgent } from "node:https";
import { afterEach } from "node:test";
import * as version4 from "@hocuspocus/provider";
import * as version2 from "hocuspocus-provider-2";
import * as version3 from "hocuspocus-provider-3";
import { WebSocket } from "ws";
import * as Y from "yjs";
import { eventually } from "../../cluster.js";

export const VERSIONS = [2, 3, 4];
const LIBRARIES = { 2: version2, 3: version3, 4: version4 } as unknown as Record<number, typeof version4>;

type Options = Partial<version4.CompleteHocuspocusProviderConfiguration>;

const open: { destroy(): void }[] = [];
afterEach(() => {
    for (const part of open.splice(0).reverse()) part.destroy();
});

class TrustingSocket extends WebSocket {
    constructor(url: string) {
        super(url, { ca: globalAgent.options.ca });
        // A provider removes its own listener before it aborts a handshake.
        this.on("error", () => undefined);
    }
}

/** A socket that providers share. It ends with its test. */
export class Socket {
    readonly shared: version4.HocuspocusProviderWebsocket;
    /** The code and the reason of each close. */
    readonly closes: string[] = [];

    constructor(
        region: string,
        readonly version = 4,
        table = "pads",
    ) {
        this.shared = new LIBRARIES[version].HocuspocusProviderWebsocket({
            url: `${region.replace("http", "ws")}/hocuspocus/${table}`,
            WebSocketPolyfill: TrustingSocket,
            delay: 50,
            minDelay: 50,
            maxDelay: 200,
            onClose: ({ event }) => this.closes.push(`${event.code} ${event.reason}`),
        });
        open.push(this.shared);
    }

    open(name: string, options: Options = {}): Client {
        return new Client(this, name, options);
    }
}

/** A document with its provider. */
export class Client {
    readonly doc = new Y.Doc();
    readonly text = this.doc.getText("text");
    readonly provider: version4.HocuspocusProvider;
    readonly denials: string[] = [];

    constructor(
        readonly socket: Socket,
        name: string,
        options: Options,
    ) {
        // With a broadcast, the providers of version 2 would meet without the server.
        const fixed = { name, document: this.doc, websocketProvider: socket.shared, broadcast: false };
        this.provider = new LIBRARIES[socket.version].HocuspocusProvider({
            ...options,
            ...fixed,
            onAuthenticationFailed: ({ reason }) => this.denials.push(reason),
        });
        if (socket.version > 2) this.provider.attach();
        open.push(this.doc, this.provider);
    }

    /** Waits until it has the region's document, and the region has acknowledged all its edits. */
    async saved(): Promise<this> {
        await eventually(() => {
            const { synced, hasUnsyncedChanges } = this.provider;
            assert.ok(synced && !hasUnsyncedChanges, [...this.denials, ...this.socket.closes].join());
        });
        return this;
    }

    sees(text: string): Promise<void> {
        return eventually(() => assert.equal(this.text.toJSON(), text));
    }

    isDenied(reason: RegExp): Promise<void> {
        return eventually(() => assert.match(this.denials.join(), reason));
    }
}
