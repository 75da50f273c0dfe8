// These functions find out whether a session is lost, and what is left of it.
//
// `stale_replica` alone proves no loss. It also answers a bound on staleness, a version, a position of the feed, and a
// home that is behind. The list of tables depends on the session alone, and a region that is behind forwards it.
//
// The client cannot take single changes out of a token. So it replaces a lost session by the tokens of scans, each of
// which covers the whole view of a reachable region.

import { type Region, type Send, refusalOf, tablePath } from "./attempt.js";
import { TomboloError, isStale } from "./errors.js";
import type { Table } from "./shapes.js";

/** The time for which a region waits for a session's changes by default. */
const WAIT_MS = 1000;
const TABLES = { method: "GET", target: "/v1/tables", requires: ["tables"] };

/** Returns true if regions refuse the session, and none of them can serve it. */
export async function isLost(send: Send, regions: Region[], tokens: string, signal?: AbortSignal): Promise<boolean> {
    let isRefused = false;
    for (const region of regions) {
        const reply = await send(region, { ...TABLES, waitsMs: WAIT_MS, signal }, tokens);
        if (reply.hasLoss) return true;
        if (!reply.failure) return false;
        // A rate limit, an abort or a failed token function may hide the region that has the changes.
        if (refusalOf(reply)?.status === 429 || !(reply.failure.error instanceof TomboloError)) return false;
        isRefused ||= isStale(reply.failure.error);
    }
    return isRefused;
}

/** Returns `tokens` with all that `regions` show, which includes every write of the session that they have. */
export async function surviving(send: Send, regions: Region[], tokens = ""): Promise<string> {
    for (const region of regions) {
        const listed = (await send(region, TABLES)).result as { tables: Table[] } | undefined;
        const table = listed?.tables[0];
        if (table) tokens = await withView(send, region, table.name, tokens);
    }
    return tokens;
}

/** Returns `tokens` with all that `region` shows of any table, or unchanged if it cannot scan `table` with them. */
export async function withView(send: Send, region: Region, table: string, tokens = ""): Promise<string> {
    const target = `${tablePath(table, "items")}?limit=1&keys_only=true&consistency=session`;
    const reply = await send(region, { method: "GET", target, waitsMs: WAIT_MS }, tokens);
    return reply.failure ? tokens : (reply.token ?? tokens);
}

/** Returns a token for an answer of an earlier era: its own, unless that still has the lost changes. */
export async function salvage(send: Send, region: Region, token: string): Promise<string> {
    const reply = await send(region, { method: "GET", target: "/v1/tables?wait_ms=0" }, token);
    return reply.failure ? surviving(send, [region]) : (reply.token ?? "");
}
