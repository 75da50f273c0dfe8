// A watch runs a query, and keeps its result current with long polls of the change feed.
//
// It asks only while its consumer waits. So nothing piles up behind a slow consumer, whose next result is the latest.
// A page of the feed without `more` shows all its items as of one moment, so the list then has only whole transactions.
// A stream has no such moment, because its entries come from different views.
// The feed has no entry for an item that a new JWT reveals or hides, so other grants make the query run again.
// The watch compares digests of the grants, because a run for each new JWT would repeat the download at every renewal.

import type { Call } from "./attempt.js";
import { type Cluster, pause } from "./cluster.js";
import { PositionExpired, Refused, asError, isStale } from "./errors.js";
import { Feed, isOutage } from "./feed.js";
import { LiveList } from "./live-list.js";
import { changesCall, queryCall, scanCall } from "./requests.js";
import type { Changes, Item, Page, ScanOptions, WatchQuery } from "./shapes.js";

const OPTIONS = /^(table|prefix|index|equal|from|to|filter|fields|reverse|limit|signal|onConnection)$/;
const PAGE_ITEMS = 1000;
const POLL_MS = 5000;
/** The least time between two steps, so that a burst of writes shares one. */
const STEP_INTERVAL_MS = 25;
/** A result of several pages is shown after this many runs, even if writes have overlapped each of them. */
const RUNS_MAX = 3;
/** The regions' clocks may differ by this much. A longer step back is a correction. */
const CLOCK_SKEW_MS = 1000;

/** The pages that a run of the query has read so far. They outlast an outage, so no page is fetched twice. */
interface Run<T> {
    /** An item that moves in an index may be on two pages. */
    items: Map<string, Item<T>>;
    cursor: string | null;
    isOneView: boolean;
}

export async function* watch<T>(cluster: Cluster, query: WatchQuery): AsyncGenerator<Item<T>[], void> {
    check(query);
    const { signal, onConnection } = query;
    const feed = new Feed(cluster);
    const watcher = new Watcher<T>(feed, query);
    const isAborted = () => signal?.aborted ?? false;
    let shown: Item<T>[] | undefined;
    let wasConnected: boolean | undefined;
    while (!isAborted()) {
        const nextStepAt = performance.now() + STEP_INTERVAL_MS;
        let items: Item<T>[] | undefined;
        try {
            items = await watcher.step();
        } catch (error) {
            if (isAborted()) return;
            if (!watcher.recover(error)) throw error;
            if (wasConnected !== false) onConnection?.(false, asError(error));
            wasConnected = false;
            await feed.backOff(signal);
            continue;
        }
        if (!wasConnected) onConnection?.(true);
        wasConnected = true;
        if (items && !(shown && areEqual(items, shown))) yield [...items];
        shown = items ?? shown;
        if (nextStepAt > performance.now()) await pause(nextStepAt - performance.now(), signal);
    }
}

/** Refuses the mistakes that no region would see. A misspelt `filter` would otherwise show every item. */
function check(query: WatchQuery): void {
    const { table, index, equal, limit = 1 } = query;
    if (!table) throw new TypeError('watch takes one query, such as { table: "issues" }');
    const unknown = Object.keys(query).find((name) => !OPTIONS.test(name));
    if (unknown !== undefined) throw new TypeError(`watch takes no option "${unknown}"`);
    if (index === undefined && equal !== undefined) throw new TypeError("equal needs an index");
    if (!Number.isSafeInteger(limit) || limit < 1) throw new TypeError("limit must be a whole number, at least 1");
}

class Watcher<T> {
    readonly #query: WatchQuery;
    readonly #feed: Feed;
    #run: Run<T> | undefined;
    #list: LiveList<T> | undefined;
    #position = "";
    /** The latest digest of the readable keys. It depends on the table and the prefix, which all requests share. */
    #grants: string | undefined;
    /** False if the next poll must answer at once. */
    #mayWait = false;
    /** The runs of the query since the last result. */
    #runs = 0;
    /** The region's clock less the monotonic one. Until it is known, every deadline is due for a poll. */
    #clockOffsetMs = Infinity;
    /** The latest time by which the list may have lost expired items. Only the feed tells the time. */
    #judgedAtMs = -Infinity;
    #hasAnswer = false;

    constructor(feed: Feed, query: WatchQuery) {
        this.#query = query;
        this.#feed = feed;
    }

    /** Runs the query, or polls once. Returns the result if it is fit to show. */
    async step(): Promise<Item<T>[] | undefined> {
        // A run has no time, so a poll reads the clock at once, unless one has just done so.
        const needsClock = !this.#list && this.#judgedAtMs === -Infinity;
        const isWhole = await (this.#list ? this.#poll(this.#list) : this.#runQuery());
        this.#hasAnswer = true;
        this.#mayWait = isWhole && !needsClock;
        if (!isWhole) return undefined;
        this.#runs = 0;
        return this.#list?.items;
    }

    /** Prepares the step after a failed one. Returns false if the error ends the watch. */
    recover(error: unknown): boolean {
        this.#mayWait = false;
        const status = error instanceof Refused ? error.status : undefined;
        // A JWT may expire during a poll. The next call asks for the current one, whose grants may differ.
        const mayRenew = status === 401 && this.#hasAnswer;
        if (mayRenew) this.#hasAnswer = false;
        const isChangeTooLarge = status === 413 && this.#list !== undefined;
        // The session covers all that was shown, so it keeps a new run from going back in time.
        if (mayRenew || isChangeTooLarge || error instanceof PositionExpired || isStale(error)) {
            this.#beginAgain();
            return true;
        }
        return isOutage(error);
    }

    #beginAgain(): void {
        this.#run = undefined;
        this.#list = undefined;
        this.#judgedAtMs = -Infinity;
    }

    async #runQuery(): Promise<boolean> {
        const { table, index, limit = Infinity } = this.#query;
        const { prefix, filter, fields, equal, from, to, reverse, signal } = this.#query;
        const options = { prefix, filter, fields, equal, from, to, reverse, signal, consistency: "session" } as const;
        const run = (this.#run ??= { items: new Map<string, Item<T>>(), cursor: null, isOneView: true });
        do {
            const range = { ...options, cursor: run.cursor, limit: Math.min(PAGE_ITEMS, limit - run.items.size) };
            const call = index === undefined ? scanCall(table, range as ScanOptions) : queryCall(table, index, range);
            const page = await this.#page<Page<T>>({ ...call, requires: ["items", "next", "position"] });
            if (!page) return false;
            if (run.cursor === null) this.#position = page.position;
            run.isOneView &&= page.position === this.#position;
            for (const item of page.items) if (!run.items.has(item.key)) run.items.set(item.key, item);
            run.cursor = page.next;
        } while (run.cursor !== null && run.items.size < limit);
        this.#run = undefined;
        this.#list = new LiveList(this.#query, [...run.items.values()], { isCut: run.cursor !== null });
        this.#runs += 1;
        return run.isOneView || this.#runs >= RUNS_MAX;
    }

    async #poll(list: LiveList<T>): Promise<boolean> {
        const { table, prefix, filter, fields, signal } = this.#query;
        const selection = { table, prefix, filter, fields, latest: true, limit: PAGE_ITEMS };
        const options = { ...selection, signal, consistency: "session", wait_ms: this.#waitMs(list) } as const;
        const page = await this.#page<Changes<T>>(changesCall(this.#position, options));
        if (!page) return false;
        if (page.changes.some((change) => change.dropped)) {
            const detail = `Table "${table}" was dropped`;
            throw new Refused({ status: 404, code: "no_such_table", detail, outcome: "not_applied", retryable: false });
        }
        this.#position = page.next;
        // Only a page that reaches the present has a time. Before that, an extension of a deadline may still come.
        const nowMs = page.time === undefined ? -Infinity : Date.parse(page.time);
        if (page.time !== undefined) {
            this.#clockOffsetMs = nowMs - performance.now();
            // A clock that was ahead has hidden items that have not expired.
            if (nowMs < this.#judgedAtMs - CLOCK_SKEW_MS) {
                this.#judgedAtMs = nowMs;
                this.#list = undefined;
                return false;
            }
            this.#judgedAtMs = Math.max(this.#judgedAtMs, nowMs);
        }
        if (list.apply(page, nowMs) === "current") return !page.more;
        this.#list = undefined;
        return false;
    }

    /** Returns a page. If its grants are not those of the pages before it, the watch begins again instead. */
    async #page<P>(call: Call): Promise<P | undefined> {
        const read = (page: object, headers: Headers) => ({ page, grants: headers.get("Tombolo-Grants") });
        const { page, grants } = (await this.#feed.call({ ...call, read })) as { page: P; grants: string | null };
        const earlier = this.#grants;
        // A region of an earlier release sends no digest.
        this.#grants = grants ?? earlier;
        const isFirstPage = this.#run?.cursor === null;
        if (isFirstPage || earlier === undefined || earlier === this.#grants) return page;
        this.#beginAgain();
        return undefined;
    }

    /** Returns the wait of a poll, which ends at the next deadline. Without one, the poll answers at once. */
    #waitMs({ deadlineMs }: LiveList<T>): number | undefined {
        if (!this.#mayWait) return undefined;
        if (deadlineMs === Infinity) return POLL_MS;
        const leftMs = Math.ceil(deadlineMs - performance.now() - this.#clockOffsetMs);
        return leftMs > 0 ? Math.min(leftMs, POLL_MS) : undefined;
    }
}

function areEqual<T>(first: Item<T>[], second: Item<T>[]): boolean {
    // Scans and the feed list an item's members in different orders.
    const text = (item: object = {}) => JSON.stringify(Object.entries(item).sort(([a], [b]) => (a < b ? -1 : 1)));
    const isEqual = (item: Item<T>, at: number) => item === second[at] || text(item) === text(second[at]);
    return first === second || (first.length === second.length && first.every(isEqual));
}
