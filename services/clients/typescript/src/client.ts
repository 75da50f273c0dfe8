// The client turns each method into REST calls.

import { type Call, segments, tablePath } from "./attempt.js";
import { batch } from "./batch.js";
import { Cluster } from "./cluster.js";
import { ensureTable } from "./ensure.js";
import { Refused, Untrusted } from "./errors.js";
import { events } from "./events.js";
import { Feed, isOutage } from "./feed.js";
import {
    type Query,
    changesCall,
    entriesCall,
    entryOf,
    json,
    queryCall,
    readCall,
    scanCall,
    streamCall,
    tableCall,
    writeCall,
} from "./requests.js";
import type {
    Alteration,
    BatchResult,
    Change,
    Changes,
    ChangesOptions,
    ClientOptions,
    Conflict,
    ConflictName,
    Conflicts,
    ConflictsOptions,
    Count,
    CountOptions,
    Decision,
    Definition,
    FollowOptions,
    History,
    Index,
    Item,
    ItemWriteOptions,
    Json,
    Page,
    QueryOptions,
    ReadOptions,
    ScanOptions,
    SettleOptions,
    Table,
    Token,
    TransactionResult,
    WatchQuery,
    Write,
    WriteOptions,
    Written,
} from "./shapes.js";
import { Space } from "./space.js";
import { watch } from "./watch.js";

/** A session with a cluster. Concurrent calls may share it. A type argument describes values, and checks nothing. */
export class Client {
    readonly #cluster: Cluster;

    /** `regions` lists the URLs of API listeners, the nearest first. */
    constructor(regions: string | readonly string[], options: ClientOptions = {}) {
        this.#cluster = new Cluster(new Space(typeof regions === "string" ? [regions] : regions, options), options);
    }

    /** The session as text. A client that starts with it sees all that this one has written and read. */
    get session(): string {
        return this.#cluster.session.toString();
    }

    /** Returns a client with a session of its own. Both share what they learn about failed regions. */
    withSession(session = ""): Client {
        return this.#with({ session });
    }

    /** Returns a client that acts for a user, in a session of its own. It never falls back on this client's token. */
    withToken(token: Token, session = ""): Client {
        return this.#with({ token, session });
    }

    /** Lists the tables. */
    async tables(options: ReadOptions = {}): Promise<Table[]> {
        return ((await this.#read("/v1/tables", options)) as { tables: Table[] }).tables;
    }

    /** Returns a table's definition. */
    async table(name: string, options: ReadOptions = {}): Promise<Table> {
        return (await this.#read(tablePath(name), options)) as Table;
    }

    /** Defines a table. Repeating a definition changes nothing. It succeeds once a majority has agreed. */
    async defineTable(name: string, definition: Definition): Promise<Table> {
        return (await this.#cluster.call(tableCall("PUT", name, definition))) as Table;
    }

    /** Defines a table, or makes the safe changes that it lacks. If others remain, it then throws, and names them. */
    ensureTable(name: string, definition: Definition): Promise<Table> {
        return ensureTable(this.#cluster, name, definition);
    }

    /** Adds declared fields, or changes a table's strategy, read level, custom resolver, indexes or lifetime. */
    async alterTable(name: string, changes: Alteration): Promise<Table> {
        return (await this.#cluster.call(tableCall("PATCH", name, changes))) as Table;
    }

    /** Drops a table and its items. */
    async dropTable(name: string): Promise<void> {
        await this.#cluster.call(tableCall("DELETE", name));
    }

    /** Lists a table's indexes, with their progress in the region that answers. */
    async indexes(table: string): Promise<Index[]> {
        return ((await this.#read(tablePath(table, "indexes"), {})) as { indexes: Index[] }).indexes;
    }

    /** Returns an item, or null if it does not exist. */
    async get<T = Json>(table: string, key: string, options: ReadOptions = {}): Promise<Item<T> | null> {
        return (await orNull(this.#read(tablePath(table, "item"), options, { key }))) as Item<T> | null;
    }

    /** Returns the item of each table and key, all from one view. */
    async getMany<T = Json>(
        reads: readonly { table: string; key: string }[],
        options: ReadOptions = {},
    ): Promise<(Item<T> | null)[]> {
        const post = { method: "POST", headers: { "Content-Type": "application/json" }, body: json({ reads }) };
        return ((await this.#read("/v1/reads", options, {}, post)) as { items: (Item<T> | null)[] }).items;
    }

    /** Writes a whole value. `{ floor: 0, value: 100 }` creates a bounded counter. */
    async put(table: string, key: string, value: unknown, options: ItemWriteOptions = {}): Promise<Written> {
        return (await this.#write("PUT", table, key, options, json(value))) as Written;
    }

    /** Applies operations of the table's type, such as `{ increment: { "/views": 1 } }`. */
    async patch<T = Json>(
        table: string,
        key: string,
        operations: object,
        options: ItemWriteOptions = {},
    ): Promise<Written<T>> {
        return (await this.#write("PATCH", table, key, options, json(operations))) as Written<T>;
    }

    /** Sets the given fields of a document, and keeps the others. `null` removes a field. */
    merge<T = Json>(table: string, key: string, fields: object, options: ItemWriteOptions = {}): Promise<Written<T>> {
        return this.patch(table, key, { merge: fields }, options);
    }

    /** Deletes an item, if it exists. */
    async delete(table: string, key: string, options: ItemWriteOptions = {}): Promise<void> {
        await this.#write("DELETE", table, key, options);
    }

    /** Applies all writes or none. A refusal names the entry in `index`. */
    async transact(writes: readonly Write[], options: WriteOptions = {}): Promise<TransactionResult[]> {
        const call = entriesCall("/v1/transactions", writes.map(entryOf), options);
        return (await this.#cluster.call(call)) as TransactionResult[];
    }

    /**
     * Applies each write alone. A failed entry throws nothing: check the `status` of each result.
     *
     * A long batch takes several requests. If it stops between them, it throws `BatchInterrupted`.
     */
    batch(writes: readonly Write[], options: WriteOptions = {}): Promise<BatchResult[]> {
        return batch(this.#cluster, writes, options);
    }

    /** Returns one page of a table, in the order of its keys. */
    async scanPage<T = Json>(table: string, options: ScanOptions = {}): Promise<Page<T>> {
        return (await this.#cluster.call(scanCall(table, options))) as Page<T>;
    }

    /** Yields the items of all pages. */
    async *scan<T = Json>(table: string, options: ScanOptions = {}): AsyncGenerator<Item<T>, void> {
        for await (const page of pages((next) => this.scanPage<T>(table, next), options)) yield* page.items;
    }

    /** Returns one page of an index. */
    async queryPage<T = Json>(table: string, index: string, options: QueryOptions = {}): Promise<Page<T>> {
        return (await this.#cluster.call(queryCall(table, index, options))) as Page<T>;
    }

    /** Yields the items of all pages of an index. */
    async *query<T = Json>(table: string, index: string, options: QueryOptions = {}): AsyncGenerator<Item<T>, void> {
        for await (const page of pages((next) => this.queryPage<T>(table, index, next), options)) yield* page.items;
    }

    /** Returns the count of one page. The counts of all pages add up. */
    async countPage(table: string, { index, ...range }: CountOptions = {}): Promise<Count> {
        if (index === undefined && range.equal !== undefined) throw new TypeError("equal needs an index");
        const call =
            index === undefined
                ? scanCall(table, range as ScanOptions, { count: true })
                : queryCall(table, index, range, { count: true });
        return (await this.#cluster.call(call)) as Count;
    }

    /** Counts the items that `scan` would yield, or with `index` those of `query`. */
    async count(table: string, options: CountOptions = {}): Promise<number> {
        let count = 0;
        for await (const page of pages((next) => this.countPage(table, next), options)) count += page.count;
        return count;
    }

    /** Returns one page of the feed after a position. The `next` of `changes("now")` is the present position. */
    async changes<T = Json>(since: string, options: ChangesOptions = {}): Promise<Changes<T>> {
        return (await this.#cluster.call(changesCall(since, options))) as Changes<T>;
    }

    /**
     * Yields the changes after a position until `signal` aborts, through outages and from any region.
     *
     * An entry may repeat, and none is missed. "now" means the time of the first iteration.
     */
    async *follow<T = Json>(since: string, options: FollowOptions = {}): AsyncGenerator<Change<T>, void> {
        const { onConnection, ...filter } = options;
        const feed = new Feed(this.#cluster);
        const isAborted = () => options.signal?.aborted ?? false;
        while (!isAborted()) {
            let cause: Error | undefined;
            try {
                // "now" must become a position first, or a stream that breaks before its first entry would skip changes.
                if (since === "now") {
                    const page = (await feed.call(changesCall(since, filter))) as Changes<T>;
                    since = page.next;
                    yield* page.changes;
                }
                const body = (await feed.call(streamCall(since, filter))) as ReadableStream<Uint8Array>;
                onConnection?.(true);
                for await (const { id, name = "message", data } of events(body, options.signal)) {
                    if (data && name === "message") yield JSON.parse(data) as Change<T>;
                    if (id) since = id;
                }
            } catch (error) {
                if (isOutage(error) && !(error instanceof Untrusted)) cause = error;
                else if (!isAborted()) throw error;
            }
            onConnection?.(false, cause);
            await feed.backOff(options.signal);
        }
    }

    /** Yields the result of a query, and then each new one. It follows writes and expiry, from any region. */
    watch<T = Json>(query: WatchQuery): AsyncGenerator<Item<T>[], void> {
        return watch(this.#cluster, query);
    }

    /** Returns one page of the conflicts, each with its winning and its losing write. */
    async conflictsPage(options: ConflictsOptions = {}): Promise<Conflicts> {
        return (await this.#read("/v1/conflicts", options)) as Conflicts;
    }

    /** Yields the conflicts of all pages. */
    async *conflicts(options: ConflictsOptions = {}): AsyncGenerator<Conflict, void> {
        for await (const page of pages((next) => this.conflictsPage(next), options)) yield* page.conflicts;
    }

    /** Returns a conflict as it is now, or null if it has ended. */
    async conflict({ id, table, key }: ConflictName, options: ReadOptions = {}): Promise<Conflict | null> {
        for await (const conflict of this.conflicts({ ...options, table, key })) {
            if (conflict.id === id) return conflict;
        }
        return null;
    }

    /** "restore" writes the lost value again, "dismiss" keeps the winner, and "undo" takes either back. */
    async settle({ id, table, key }: ConflictName, decision: Decision, options: SettleOptions = {}): Promise<Conflict> {
        const path = `/v1/conflicts/${segments(id, decision)}`;
        const call = writeCall("POST", path, undefined, { ...options, table, key }, [table]);
        return (await this.#cluster.call(call)) as Conflict;
    }

    /** Returns the writes that an item consists of, and its conflicts, or null if the region has no trace of it. */
    async history(table: string, key: string, options: ReadOptions = {}): Promise<History | null> {
        return (await orNull(this.#read(tablePath(table, "item", "history"), options, { key }))) as History | null;
    }

    #read(path: string, options: ReadOptions, query: Query = {}, call: Partial<Call> = {}): Promise<unknown> {
        return this.#cluster.call({ ...readCall(path, options, query), ...call });
    }

    #write(method: string, table: string, key: string, options: ItemWriteOptions, body?: string): Promise<unknown> {
        // The key travels in the query, because proxies and `fetch` rewrite paths.
        return this.#cluster.call(writeCall(method, tablePath(table, "item"), body, { ...options, key }, [table]));
    }

    #with(options: ClientOptions): Client {
        const urls = this.#cluster.space.regions.slice(0, 1).map((region) => region.url);
        const other = new Client(urls, { ...this.#cluster.options, ...options });
        other.#cluster.space = this.#cluster.space;
        return other;
    }
}

/** Yields each page of a listing. An empty one need not be the last. */
async function* pages<Options, P extends { next: string | null }>(
    readPage: (options: Options) => Promise<P>,
    options: Options,
): AsyncGenerator<P, void> {
    for (;;) {
        const page = await readPage(options);
        yield page;
        if (page.next === null) return;
        options = { ...options, cursor: page.next };
    }
}

async function orNull(read: Promise<unknown>): Promise<unknown> {
    try {
        return await read;
    } catch (error) {
        if (error instanceof Refused && error.code === "no_such_item") return null;
        throw error;
    }
}
