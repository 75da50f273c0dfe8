// A space is held by some regions, its members. The others relay its requests, or refuse them and name the members.
//
// No key or value should reach a region that refuses. So the client first asks each region for its role, with a request
// that has no data, no session and no token.

import { Failure, type Region, type Send, refusalOf, sender } from "./attempt.js";
import { Refused, isOutside } from "./errors.js";
import type { ClientOptions } from "./shapes.js";

/** A region is asked for its role again after this time. */
const ROLE_MS = 30_000;
/** The most regions that a refusal adds. */
const NAMED_MAX = 64;
const ORIGIN = /^https?:\/\/([\w.-]+|\[[0-9a-f:.]+\])(:\d{1,5})?$/i;

/** The regions through which a client reaches one space. All sessions and users share them. */
export class Space {
    readonly prefix: string;
    /** The configured regions, and then the members that the latest refusal has named. */
    regions: readonly Region[];
    readonly #configured: readonly Region[];
    readonly #send: Send;

    constructor(urls: readonly string[], options: ClientOptions) {
        const name = options.space ?? "default";
        if (!/^[a-z][a-z0-9-]*$/.test(name)) {
            throw new TypeError(`Space "${name}" must start with a letter, and have only a-z, 0-9 and -`);
        }
        if (urls.length === 0) throw new TypeError("A client needs at least one region");
        this.prefix = name === "default" ? "" : `/spaces/${name}`;
        this.#configured = urls.map((url) => {
            if (!/^https?:\/\/[^/]/.test(url)) {
                throw new TypeError(`Region "${url}" must begin with http:// or https:// and a host`);
            }
            return this.#region(new URL(url).href.replace(/\/+$/, ""));
        });
        this.regions = this.#configured;
        this.#send = sender({ ...options, token: "" });
    }

    /** Returns true if the region must be asked before it gets a call. */
    needsRole(region: Region): boolean {
        return this.prefix !== "" && (region.isSilent === true || region.roleUntil <= performance.now());
    }

    /** Throws a `Failure` unless the region is a member, or relays. */
    async askRole(region: Region, signal?: AbortSignal): Promise<void> {
        const reply = await this.#send(region, { method: "GET", target: "/readyz", signal });
        const code = refusalOf(reply)?.code;
        // A member that is not ready may still answer reads. Unlike a starting outsider, it gives a session.
        const isMember = code === "not_ready" && reply.token !== undefined;
        // A proxy may hide this path.
        if (reply.failure && !isMember && code !== "http_error") {
            throw new Failure(reply.failure.error, false, reply.failure.retryAfterMs);
        }
        region.role = reply.isRelayed ? "relays" : "member";
        region.roleUntil = performance.now() + ROLE_MS;
    }

    /** Takes over the members that the region's error names, if it does. */
    learn(region: Region, error: Error): void {
        if (!(this.prefix && error instanceof Refused && isOutside(error))) return;
        region.role = "refuses";
        region.roleUntil = 0;
        const { members = [], urls = {} } = error.problem;
        const named = members
            .slice(0, NAMED_MAX)
            .map((member) => urls[member] ?? "")
            .filter((url) => ORIGIN.test(url) && (url.startsWith("https:") || !region.url.startsWith("https:")))
            .map((url) => this.regions.find((known) => known.url === url) ?? this.#region(url));
        if (named.length > 0) this.regions = [...new Set([...this.#configured, ...named])];
    }

    #region(url: string): Region {
        return { url, prefix: this.prefix, avoidedUntil: 0, role: "member", roleUntil: 0 };
    }
}
