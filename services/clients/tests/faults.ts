// These tools put faults between the TypeScript client and its regions.

import { Client, type ClientOptions } from "tombolo";

export type Fault = (send: () => Promise<Response>) => Promise<Response>;
export const pass: Fault = (send) => send();
export const lose: Fault = async (send) => {
    await (await send()).body?.cancel();
    throw new TypeError("fetch failed");
};
export const gateway: Fault = async (send) => {
    await (await send()).text();
    return new Response("Bad gateway", { status: 502 });
};
export const refuse = (status: number, code: string): Fault => {
    const problem = { status, code, detail: "planted", outcome: "not_applied", retryable: true };
    return () => Promise.resolve(Response.json(problem, { status }));
};

/** Returns a client whose requests meet these faults in turn, and the region, key and key's life of each write. */
export function faulty(urls: readonly string[], faults: Fault[], options: ClientOptions = {}) {
    const regions: number[] = [];
    const used = new Set<string | null>();
    const lives: (string | null)[] = [];
    const db = new Client(urls, {
        ...options,
        fetch: (url, init) => {
            if (init.method !== "GET") {
                regions.push(urls.indexOf(new URL(url).origin));
                used.add(new Headers(init.headers).get("Idempotency-Key"));
                lives.push(new Headers(init.headers).get("Idempotency-TTL"));
            }
            return (faults.shift() ?? pass)(() => fetch(url, init));
        },
    });
    return { db, regions, used, lives };
}
