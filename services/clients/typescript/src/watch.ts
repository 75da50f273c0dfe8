// A watch runs a query, and keeps its result current with long polls of the change feed.
//
// It asks only while its consumer waits. So nothing piles up behind a slow consumer, whose next result is the latest.
// A page of the feed without `more` shows all its items as of one moment, so the list then has only whole transactions.

import { type Call, tablePath } from "./attempt.js";
import { type Cluster, PAUSE_MS_MAX, pause } from "./cluster.js";
import { PositionExpired, Refused, isStale, isTransient } from "./errors.js";
import { LiveList } from "./live-list.js";
import { queryCall, readCall } from "./requests.js";
import type { Changes, Item, Page, WatchQuery } from "./shapes.js";

const OPTIONS = /^(table|prefix|index|equal|from|to|filter|fields|reverse|limit|signal|onConnection)$/;
const PAGE_ITEMS = 1000;
const POLL_MS = 5000;
/** The least time between two steps, so that a burst of writes shares one. */
const STEP_INTERVAL_MS = 25;
/** A result of several pages is shown after this many runs, even if writes have overlapped each of them. */
const RUNS_MAX = 3;
/** The regions' clocks may differ by this much. A longer step back is a correction. */
const CLOCK_SKEW_MS = 1000;

export async function* watch<T>(cluster: Cluster, query: WatchQuery): AsyncGenerator<Item<T>[], void> {
    check(query);
    const { signal, onConnection } = query;
    const watcher = new Watcher<T>(cluster, query);
    const isAborted = () => signal?.aborted ?? false;
    let shown: Item<T>[] | undefined;
    let wasConnected: boolean | undefined;
    while (!isAborted()) {
        let nextStepAt = performance.now() + STEP_INTERVAL_MS;
        let items: Item<T>[] | undefined;
        let isConnected = true;
        try {
            items = await watcher.step();
        } catch (error) {
            if (isAborted()) return;
            if (!watcher.recover(error)) throw error;
            isConnected = false;
            nextStepAt = performance.now() + (PAUSE_MS_MAX * Math.random()) / 2;
        }
        if (isConnected !== wasConnected) onConnection?.(isConnected);
        wasConnected = isConnected;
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
    readonly #cluster: Cluster;
    #list: LiveList<T> | undefined;
    #position = "";
    /** False if the next poll must answer at once. */
    #mayWait = false;
    /** The runs of the query since the last result. */
    #runs = 0;
    /** The region's clock less the monotonic one. Until it is known, every deadline is due for a poll. */
    #clockOffsetMs = Infinity;
    /** The latest time by which the list may have lost expired items. Only the feed tells the time. */
    #judgedAtMs = -Infinity;
    #hasAnswer = false;

    constructor(cluster: Cluster, query: WatchQuery) {
        this.#query = query;
        this.#cluster = cluster;
    }

    /** Runs the query, or polls once. Returns the result if it is fit to show. */
    async step(): Promise<Item<T>[] | undefined> {
        // A run has no time, so a poll reads the clock at once, unless one has just done so.
        const needsClock = !this.#list && this.#judgedAtMs === -Infinity;
        const isWhole = await (this.#list ? this.#poll(this.#list) : this.#run());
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
            this.#list = undefined;
            this.#judgedAtMs = -Infinity;
            return true;
        }
        return isTransient(error);
    }

    async #run(): Promise<boolean> {
        const { table, index, limit = Infinity } = this.#query;
        const { prefix, filter, fields, equal, from, to, reverse, signal } = this.#query;
        const options = { prefix, filter, fields, equal, from, to, reverse, signal, consistency: "session" } as const;
        // An item that moves in an index may be on two pages.
        const items = new Map<string, Item<T>>();
        let cursor: string | null = null;
        let isOneView = true;
        do {
            const range = { ...options, cursor, limit: Math.min(PAGE_ITEMS, limit - items.size) };
            const page = (await this.#call(
                index === undefined ? readCall(tablePath(table, "items"), range) : queryCall(table, index, range),
            )) as Page<T>;
            if (cursor === null) this.#position = page.position;
            isOneView &&= page.position === this.#position;
            for (const item of page.items) if (!items.has(item.key)) items.set(item.key, item);
            cursor = page.next;
        } while (cursor !== null && items.size < limit);
        this.#list = new LiveList(this.#query, [...items.values()], { isCut: cursor !== null });
        this.#runs += 1;
        return isOneView || this.#runs >= RUNS_MAX;
    }

    async #poll(list: LiveList<T>): Promise<boolean> {
        const { table, prefix, filter, fields, signal } = this.#query;
        const options = { filter, fields, signal, consistency: "session", wait_ms: this.#waitMs(list) } as const;
        const selection = { table, prefix, since: this.#position, latest: true, limit: PAGE_ITEMS };
        const page = (await this.#call(readCall("/v1/changes", options, selection))) as Changes<T>;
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

    /** A watch does not end for a lost session, so it leaves the report to another call. */
    #call(call: Call): Promise<unknown> {
        return this.#cluster.call({ ...call, reportsLoss: false });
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
