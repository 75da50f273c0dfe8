// A live list holds the result of a query, and applies pages of the change feed to it.
//
// It knows the order of keys, and nothing of selectors or indexes: the region and its clients would disagree about
// numbers, arrays and siblings. So some pages outdate the list, and the query must run again: one that concerns an
// index's result, or one that leaves a gap below the limit.

import type { Change, Changes, Item, WatchQuery } from "./shapes.js";

export class LiveList<T> {
    /** The result, in the query's order. A change replaces the array. */
    items: Item<T>[] = [];
    /** The earliest deadline of the items, in ms since 1970. */
    deadlineMs = Infinity;
    readonly #query: WatchQuery;
    #byKey = new Map<string, Item<T>>();
    /** True if the limit may hide further items. */
    #isCut: boolean;

    constructor(query: WatchQuery, items: Item<T>[], { isCut }: { isCut: boolean }) {
        this.#query = query;
        this.#isCut = isCut;
        this.#replace(items);
    }

    /** Applies the entries, and drops what has expired at `nowMs`. An outdated list is of no further use. */
    apply({ changes }: Changes<T>, nowMs: number): "current" | "outdated" {
        const { index, limit = Infinity } = this.#query;
        let hasChanged = this.deadlineMs <= nowMs;
        for (const change of changes) {
            const key = change.key ?? "";
            if (change.deleted || change.matches === false) {
                if (this.#byKey.delete(key)) hasChanged = true;
            } else if (index !== undefined) {
                return "outdated";
            } else if (this.#covers(key)) {
                // The feed shows only the length of a large Redis collection.
                if ("length" in change) return "outdated";
                this.#byKey.set(key, itemOf(change));
                hasChanged = true;
            }
        }
        if (!hasChanged) return "current";
        const items = [...this.#byKey.values()].filter((item) => deadlineOf(item) > nowMs);
        if (this.#isCut && items.length < limit) return "outdated";
        if (index === undefined) items.sort((first, second) => this.#compare(first.key, second.key));
        this.#isCut ||= items.length > limit;
        this.#replace(items.slice(0, limit));
        return "current";
    }

    #replace(items: Item<T>[]): void {
        this.items = items;
        this.#byKey = new Map(items.map((item) => [item.key, item]));
        this.deadlineMs = items.reduce((earliest, item) => Math.min(earliest, deadlineOf(item)), Infinity);
    }

    /** Returns true if the key is in the query's range, and not beyond the limit. */
    #covers(key: string): boolean {
        const { from, to } = this.#query as { from?: string; to?: string };
        if (from && compareKeys(key, from) < 0) return false;
        if (to && compareKeys(key, to) >= 0) return false;
        return !this.#isCut || this.#compare(key, this.items.at(-1)?.key ?? key) <= 0;
    }

    #compare(first: string, second: string): number {
        return this.#query.reverse ? compareKeys(second, first) : compareKeys(first, second);
    }
}

/** Compares by code point, as regions do. `<` would put an emoji before U+FFFD. */
function compareKeys(first: string, second: string): number {
    let at = 0;
    while (at < first.length && first[at] === second[at]) at += 1;
    return (first.codePointAt(at) ?? -1) - (second.codePointAt(at) ?? -1);
}

function deadlineOf({ expires_at }: Item<unknown>): number {
    return expires_at === undefined ? Infinity : Date.parse(expires_at);
}

/** Returns an entry's item as a scan shows it. */
function itemOf<T>({ region, written_at, value_written_at, value_written_in, ...rest }: Change<T>): Item<T> {
    const item: Partial<typeof rest> = rest;
    delete item.position;
    delete item.table;
    return { ...item, written_at: value_written_at ?? written_at, written_in: value_written_in ?? region } as Item<T>;
}
