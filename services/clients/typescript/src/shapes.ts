// These are the shapes of options and answers. They have the names of the REST API. So the manual describes both at
// once, and a new field needs no new client.

export type Json = null | boolean | number | string | Json[] | { [name: string]: Json };
export type Consistency =
    "eventual" | "read_your_writes" | "monotonic_reads" | "session" | "bounded" | "quorum" | "strong";
export type Outcome = "not_applied" | "applied_locally" | "unknown";
export type OnSessionLoss = "refuse" | "wait" | "continue";
/** A token or a JWT, or a function that returns the current one. */
export type Token = string | (() => string | Promise<string>);
/** A condition on values, such as `{ status: "open", votes: { $gt: 5 } }`. */
export type Selector = Readonly<Record<string, unknown>>;

export interface ClientOptions {
    /** The space of all calls. The default is "default". */
    space?: string;
    token?: Token;
    /** The `session` of an earlier client. */
    session?: string;
    /** The longest silence of an attempt, beyond the waits that it asks for. The default is 10,000. */
    timeout_ms?: number;
    /** The time after which a call starts no further round. The default is 10,000. */
    retry_ms?: number;
    /**
     * Asks the regions to keep each idempotency key only this many whole seconds, which saves their disks. The client
     * then repeats a write for at most half of that time, also through `OutcomeUnknown.repeat`. It is off by default.
     */
    idempotency_ttl_s?: number;
    /**
     * What happens when only unreachable regions have changes of the session. With "refuse", the default, one call
     * fails, and the session goes on without them. With "continue" none fails. With "wait" the session keeps them.
     */
    on_session_loss?: OnSessionLoss;
    /** A replacement for the global `fetch`, such as one with its own TLS settings. */
    fetch?: (url: string, init: RequestInit) => Promise<Response>;
}

/** An item. It has `siblings` in place of `value` after concurrent writes, and neither under `keys_only`. */
export interface Item<T = Json> {
    key: string;
    version: string;
    value?: T;
    /** The type of a Redis key. */
    type?: "string" | "hash" | "set" | "zset" | "list" | "stream";
    /** The encoding of all strings of a Redis value, if any of them is not UTF-8. */
    encoding?: "base64";
    /** The bytes of a Redis key that `key` escapes. */
    key_base64?: string;
    /** The lowest value of a bounded counter. */
    floor?: number;
    /** The amount that each region may take from a bounded counter. */
    shares?: Record<string, number>;
    siblings?: Json[];
    /** The number of open conflicts. */
    conflicts?: number;
    written_at?: string;
    written_in?: string;
    expires_at?: string;
}

/** The answer to a write. A patch adds the new value. */
export type Written<T = Json> = Omit<Item<T>, "written_at" | "written_in" | "floor" | "shares">;

/** The result of one entry of a transaction. An absent item has no version. */
export interface TransactionResult {
    key: string;
    version: string | null;
    expires_at?: string;
}

/** The result of one entry of a batch. A failed entry has a `code`. */
export type BatchResult = { key: string; status: number } & Partial<TransactionResult & Problem>;

/** One page of a scan or an index. The feed continues from the first page's `position`. */
export interface Page<T = Json> {
    items: Item<T>[];
    next: string | null;
    position: string;
    /** The number of rows that the page has looked at. */
    examined?: number;
}

/** One page of a count. */
export interface Count {
    count: number;
    next: string | null;
    position: string;
    examined: number;
}

/** An entry of the change feed. That of a dropped table has no key and no version. */
export interface Change<T = Json> extends Partial<Omit<Item<T>, "written_in">> {
    position: string;
    table: string;
    region: string;
    written_at: string;
    deleted?: true;
    dropped?: true;
    /** The item's `written_at` and `written_in`, if its value is not from this change. */
    value_written_at?: string;
    value_written_in?: string;
    /** False if the item does not match the `filter`. The entry then has no value. */
    matches?: false;
}

/** One page of the change feed. */
export interface Changes<T = Json> {
    changes: Change<T>[];
    next: string;
    /** True if the page ends before the present. */
    more?: true;
    /** With `latest` and without `more`: the time by which the region judges `expires_at`. */
    time?: string;
}

/** A write that a conflict or a history shows. */
export interface PastWrite extends Pick<Item, "value" | "type" | "encoding"> {
    region: string;
    written_at: string;
    deleted?: boolean;
}

/** The members that name a conflict. */
export interface ConflictName {
    id: string;
    table: string;
    key: string;
}

export interface Conflict extends ConflictName {
    key_base64?: string;
    path: string;
    kept: PastWrite;
    lost: PastWrite;
    resolver: string;
    reason: "concurrent" | "lower_than_standing" | "higher_than_standing" | "earlier_generation";
    state: "open" | "restored" | "dismissed";
    revision?: string;
}

export type Decision = "restore" | "dismiss" | "undo";

/** One page of conflicts. */
export interface Conflicts {
    conflicts: Conflict[];
    next: string | null;
}

/** An item's winning writes, and the losing ones that are not settled. Optional members depend on its type. */
export interface History extends Pick<Item, "key" | "key_base64" | "version" | "floor" | "shares"> {
    writes: (PastWrite & { path: string; change: string; stands: boolean })[];
    conflicts: Conflict[];
    replaced?: (PastWrite & { conflict: string })[];
    resolution?: { function: string; version: number; value?: Json; error?: string };
    stored?: { updates: number; bytes: number };
    totals?: Record<string, string>;
}

export type Strategy =
    | { mode: "multi_leader" }
    | { mode: "quorum"; preset?: "balanced" | "write_heavy" | "read_heavy"; w?: number; r?: number; ordered?: boolean }
    | {
          mode: "leader_follower";
          home?: string;
          acks?: "async" | "semi_sync" | "sync";
          followers?: number;
          failover_after_ms?: number | null;
          group?: string;
      };

/** The parts of a table that can change. `null` removes an index or the default lifetime. */
export interface Alteration {
    /** An alteration takes only "custom". */
    resolver?: string;
    /** The name of the function of the resolver "custom". */
    function?: string;
    strategy?: Strategy;
    consistency?: Consistency;
    /** An alteration can only add declared fields. */
    fields?: Record<string, { type: string; resolver?: string }>;
    indexes?: Record<string, { fields: string[] } | null>;
    ttl_ms?: number | null;
    /** The time for which conflicts are kept. `null` is the region's setting. */
    conflict_retention_s?: number | null;
    /** True if a text table keeps deleted content, so that Yjs snapshots open. */
    keep_history?: boolean;
    /** The size beyond which a redis table evicts keys. `null` removes the bound. */
    bytes_max?: number | null;
    /** The keys that it evicts. `volatile-lru` spares those without a TTL. */
    eviction?: "allkeys-lru" | "volatile-lru";
}

export interface Definition extends Alteration {
    type: "register" | "counter" | "bounded_counter" | "set" | "flag" | "document" | "revisions" | "text" | "redis";
}

/** A difference between a table and a definition. `name` is that of a field or an index. */
export interface Difference {
    member: string;
    name?: string;
    current: Json;
    requested: Json;
    safe: boolean;
    action: "patch" | "keep" | "manual" | "new_table";
    detail: string;
}

/** A table as a region shows it. */
export interface Table extends Definition {
    name: string;
    id: string;
    strategy: Strategy;
    regions: string[];
    /** A guarantee that the table lacks, or that a change could not keep. */
    warning?: string;
}

/** The state of an index in one region. */
export interface Index {
    name: string;
    fields: string[];
    state: "ready" | "building";
    items_done: number;
    items_total: number | null;
}

/** The body of an error. `index` names the entry of a transaction. */
export interface Problem {
    status: number;
    code: string;
    detail: string;
    outcome: Outcome;
    retryable: boolean;
    /** Advice for people. It is missing where the detail says enough. */
    remedy?: string;
    index?: number;
    /** For `allowance_exhausted`: the share of each region. */
    shares?: Record<string, number>;
    /** For `definition_pending`: a guarantee that does not hold yet. */
    warning?: string;
    /** The regions that the request waits for. */
    regions?: string[];
    /** For `outside_space`: the space, its regions, and the URLs of some of them. */
    space?: string;
    members?: string[];
    urls?: Record<string, string>;
    /** For `table_exists`: the differences, the alteration that makes the safe ones, and its condition. */
    differences?: Difference[];
    patch?: Alteration;
    etag?: string;
    /** The client sets this when its session has given up changes. */
    session_lost?: boolean;
}

/** The condition and the lifetime of one write. */
export interface ItemOptions {
    if_match?: string;
    if_none_match?: "*";
    ttl_ms?: number | "none";
}

/** An entry of a transaction or a batch. */
export type Write = { table: string; key: string } & ItemOptions &
    ({ put: unknown } | { patch: object } | { delete: true } | { check: true });

interface CallOptions {
    consistency?: Consistency;
    wait_ms?: number;
    timeout_ms?: number;
    /** Ends the call. A write that may have arrived then fails with `OutcomeUnknown`. */
    signal?: AbortSignal;
}

export interface WriteOptions extends CallOptions {
    w?: number;
    /** The default is a random key. With `null` the write has no key, and is not repeated once it may have arrived. */
    idempotency_key?: string | null;
    /** True says that applying the write twice is harmless, so any region may get a repetition. */
    repeat_anywhere?: boolean;
}

export interface ItemWriteOptions extends ItemOptions, WriteOptions {
    scope?: "global";
    /** True leaves the value out of the answer. */
    minimal?: boolean;
}

export type SettleOptions = Omit<ItemWriteOptions, "ttl_ms" | "minimal">;

export interface ReadOptions extends CallOptions {
    max_staleness_ms?: number;
    r?: number;
}

interface PageOptions extends ReadOptions {
    prefix?: string;
    filter?: Selector;
    /** Returns only these members of each value, such as `["/title"]`. */
    fields?: readonly string[];
    reverse?: boolean;
    keys_only?: boolean;
    /** The size of one page. */
    limit?: number;
    cursor?: string | null;
}

/** A range of keys. `from` is inclusive, and `to` exclusive. */
export interface ScanOptions extends PageOptions {
    from?: string;
    to?: string;
}

/** A range of an index. `equal` fixes its leading fields, and `from` and `to` bound the next one. */
export interface QueryOptions extends PageOptions {
    equal?: Json[];
    from?: Json;
    to?: Json;
}

/** A range of keys, or with `index` a range of that index. */
export interface CountOptions extends Omit<QueryOptions, "fields" | "keys_only" | "limit"> {
    index?: string;
}

export interface ConflictsOptions extends ReadOptions, Pick<PageOptions, "limit" | "cursor"> {
    table?: string;
    key?: string;
    state?: Conflict["state"];
}

/** A range of a table's keys, or with `index` a range of that index. */
export interface WatchQuery extends Pick<QueryOptions, "filter" | "fields" | "equal" | "from" | "to" | "reverse"> {
    table: string;
    prefix?: string;
    index?: string;
    /** The most items of a result. */
    limit?: number;
    /** Ends the watch without an error. */
    signal?: AbortSignal;
    /** Is called with true when a region answers, and with false and the cause when none can go on. */
    onConnection?: (isOpen: boolean, cause?: Error) => void;
}

interface FeedOptions extends Pick<PageOptions, "prefix" | "filter" | "fields"> {
    table?: string;
    signal?: AbortSignal;
    /** Asks for one entry for each item in a page, as a text always gets. */
    latest?: boolean;
}

export interface ChangesOptions extends FeedOptions {
    limit?: number;
    wait_ms?: number;
}

export interface FollowOptions extends FeedOptions {
    /** Is called with true when a stream opens, and with false when it breaks. A failed attempt has a cause. */
    onConnection?: (isOpen: boolean, cause?: Error) => void;
}
