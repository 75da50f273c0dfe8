//! This module describes parameters and headers.

use serde_json::json;
use tombolo_datatypes::Outcome;
use tombolo_replication::Consistency;
use utoipa::openapi::Required;
use utoipa::openapi::header::Header;
use utoipa::openapi::path::{Parameter, ParameterBuilder, ParameterIn};
use utoipa::openapi::schema::{ObjectBuilder, Schema, Type};

use crate::conflicts;

/// The location of a parameter.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum ParamLocation {
    Path,
    Query,
    Header,
}

/// A parameter of a request, or a header of either side.
#[derive(Debug)]
pub(super) struct Param {
    pub(super) name: &'static str,
    pub(super) location: ParamLocation,
    pub(super) is_required: bool,
    pub(super) meaning: &'static str,
    pub(super) schema: fn() -> Schema,
}

const fn in_path(name: &'static str, meaning: &'static str, schema: fn() -> Schema) -> Param {
    Param { name, location: ParamLocation::Path, is_required: true, meaning, schema }
}

const fn in_query(name: &'static str, meaning: &'static str, schema: fn() -> Schema) -> Param {
    Param { name, location: ParamLocation::Query, is_required: false, meaning, schema }
}

const fn header(name: &'static str, meaning: &'static str) -> Param {
    Param { name, location: ParamLocation::Header, is_required: false, meaning, schema: text }
}

/// Describes a required response header.
const fn always(name: &'static str, meaning: &'static str) -> Param {
    Param { is_required: true, ..header(name, meaning) }
}

pub(super) static TABLE: Param = in_path("table", "The table's name.", table_name);
pub(super) static KEY: Param = in_path(
    "key",
    "The item's key: 1 to 512 bytes of UTF-8, percent-encoded; `%2F` is a slash in the key. `.` and \
     `..` are no keys.",
    key,
);
pub(super) static KEY_IN_QUERY: Param = Param {
    is_required: true,
    ..in_query("key", "The item's key, where proxies leave it alone.", key)
};
pub(super) static PEER: Param = in_path("peer", "The other region's name.", text);
pub(super) static MEMBER: Param = in_path("region", "The member's name.", text);
pub(super) static LOST: Param = in_query(
    "lost",
    "`true` where it is gone for good, and its disk with it: nobody waits for what it alone may know.",
    boolean,
);
pub(super) static CONFLICT: Param =
    in_path("id", "The conflict, by the id that it has in every region.", conflict_id);
pub(super) static CONFLICT_HINTS: [&Param; 2] = [
    &in_query(
        "table",
        "The conflict's table. With `key` it spares a search of all conflicts.",
        text,
    ),
    &in_query("key", "The key of the conflict's item. A wrong hint only costs the search.", text),
];
pub(super) static PAGE: Param = in_path("page", "The page's name.", text);
pub(super) static LOCATION: Param = always("Location", "The next page, as a relative URL.");
pub(super) static TABLE_IN_QUERY: Param = in_query(
    "table",
    "Only this table; all of them without it, or where it is empty.",
    table_or_all,
);

/// The parameters of a scan.
pub(super) static RANGE: [&Param; 5] = [
    &in_query("prefix", "Only keys that begin with this.", text),
    &in_query("from", "Only keys from this one on, it included.", text),
    &in_query("to", "Only keys before this one.", text),
    &CURSOR,
    &LIMIT,
];
/// The parameters of a listing of conflicts.
pub(super) static CONFLICTS: [&Param; 5] = [
    &TABLE_IN_QUERY,
    &in_query(
        "key",
        "Only of items with this key; of all without it, or where it is empty.",
        key_or_all,
    ),
    &in_query("state", "Only those that are open, or were settled so.", record_state),
    &CURSOR,
    &LIMIT,
];
static CURSOR: Param =
    in_query("cursor", "Where to go on: the `next` of the page before, of the same listing.", text);
static LIMIT: Param = in_query("limit", "How many there may be on the page.", limit);

/// The guarantees of a read.
pub(super) static READ: [&Param; 5] = [
    &CONSISTENCY,
    &STALENESS,
    &WAIT,
    &in_query("r", "How many regions the read asks; the table's R without it.", at_least_one),
    &TIMEOUT,
];
static TIMEOUT: Param =
    in_query("timeout_ms", "How long to wait for other regions, in ms; 5000 without it.", number);
/// The guarantees of any write.
pub(super) static WRITE: [&Param; 2] = [
    &in_query(
        "w",
        "How many regions must hold it durably, and show it, before it is answered; the table's own number without it.",
        at_least_one,
    ),
    &TIMEOUT,
];
/// The parameters that order a write to an item.
pub(super) static ORDERED: [&Param; 3] = [
    &CONSISTENCY,
    &WAIT,
    &in_query(
        "scope",
        "`global` with `If-None-Match: *` creates the item once in the world.",
        scope,
    ),
];
/// The conditions and the idempotency key of a write.
pub(super) static WRITE_CONDITIONS: [&Param; 3] = [
    &header(
        "If-Match",
        "Only where the item, or the table, has this version, or one of these, as `ETag` writes \
         them; `*`: only where there is one. Of an item of a `siblings` table it names what is \
         replaced.",
    ),
    &header("If-None-Match", "`*`: only where there is none."),
    &Param {
        schema: idempotency_key,
        ..header(
            "Idempotency-Key",
            "With the same key the same request is done once, and answered as it was the first \
             time. Other parameters of the query do not make it another request.",
        )
    },
];
/// The conditions of a read.
pub(super) static READ_CONDITIONS: [&Param; 2] = [
    &header("If-Match", "Only where the item has this version, or one of these."),
    &header("If-None-Match", "Only where it has none of these."),
];
static CONSISTENCY: Param = in_query(
    "consistency",
    "The read level. Without it a read gets the table's default, and `session` too if it sends a token. \
     Only `session` and `strong` order a write after its session.",
    consistency,
);
static STALENESS: Param = in_query(
    "max_staleness_ms",
    "For how long at most, in ms, a write may be missing that any region has acknowledged; 5000 where \
     only `consistency=bounded` is asked for. It can be asked for with every `consistency`. Less than the \
     round trip to the farthest region cannot be had.",
    number,
);
static WAIT: Param = in_query(
    "wait_ms",
    "How long to wait, in ms, for what the session has seen and is not here yet, before another \
     region is asked; 1000 without it.",
    number,
);

pub(super) static ON_EVERY_CALL: [&Param; 2] = [
    &header("Tombolo-Session", "The latest session token, from any region."),
    &in_query("session", "The session token, where headers cannot be set.", text),
];
/// The trace context of a write.
pub(super) static TRACEPARENT: Param =
    header("traceparent", "The trace that the call belongs to (W3C); carried with the change.");

pub(super) static ETAG: Param = always(
    "ETag",
    "The item's version in quotes, in answers to writes too: there it is no tag of the answer's own body.",
);
pub(super) static ETAG_OF_TABLE: Param =
    always("ETag", "Changes whenever the table's definition does.");
pub(super) static ACKS: Param =
    always("Tombolo-Acks", "The regions that had it durably when it was answered.");
pub(super) static ACKS_IF_UNMET: Param =
    header("Tombolo-Acks", "Where `w` is unmet: the regions that are known to hold the write.");
pub(super) static SCOPE: Param = Param {
    schema: scope,
    ..header(
        "Tombolo-Condition-Scope",
        "How far a condition was checked, where there was one: against this region's state, or \
         where it is decided for all.",
    )
};
pub(super) static RETRY_AFTER: Param =
    Param { schema: number, ..always("Retry-After", "After how many seconds to try again.") };
pub(super) static ACCEPT: Param = header("Accept", "The `Content-Type` to send.");
pub(super) static ACCEPT_ENCODING: Param =
    header("Accept-Encoding", "`identity`, where the body was compressed.");
pub(super) static ACCEPT_PATCH: Param =
    always("Accept-Patch", "The `Content-Type` to send with a PATCH.");
pub(super) static ON_EVERY_REPLY: [&Param; 7] = [
    &header("Tombolo-Warning", "A promise that the answer does not make, because W + R <= N."),
    &always("Cache-Control", "That no cache may give the answer to anybody else."),
    &always("Vary", "The headers of the request on which the answer depends."),
    &always("Tombolo-Region", "The region that was asked."),
    &always("Tombolo-Served-By", "The region that answered."),
    &always("Tombolo-Session", "The session as it now is: to be sent with the next call."),
    &Param {
        schema: at_least_one,
        ..header(
            "Tombolo-Session-Lost",
            "Of how many replicas the session has forgotten something: no region has it any more, a failover \
             has stranded it, or the token has no room for it.",
        )
    },
];

fn text() -> Schema {
    ObjectBuilder::new().schema_type(Type::String).build().into()
}

fn boolean() -> Schema {
    ObjectBuilder::new().schema_type(Type::Boolean).build().into()
}

fn table_name() -> Schema {
    let pattern = Some("^[a-z][a-z0-9_-]{0,62}$");
    ObjectBuilder::new().schema_type(Type::String).pattern(pattern).build().into()
}

fn table_or_all() -> Schema {
    let pattern = Some("^([a-z][a-z0-9_-]{0,62})?$");
    ObjectBuilder::new().schema_type(Type::String).pattern(pattern).build().into()
}

fn key_or_all() -> Schema {
    ObjectBuilder::new().schema_type(Type::String).max_length(Some(512)).build().into()
}

fn key() -> Schema {
    let builder = ObjectBuilder::new().schema_type(Type::String);
    builder.min_length(Some(1)).max_length(Some(512)).build().into()
}

fn number() -> Schema {
    ObjectBuilder::new().schema_type(Type::Integer).minimum(Some(0)).build().into()
}

fn at_least_one() -> Schema {
    ObjectBuilder::new().schema_type(Type::Integer).minimum(Some(1)).build().into()
}

fn limit() -> Schema {
    let builder = ObjectBuilder::new().schema_type(Type::Integer).minimum(Some(1));
    builder.maximum(Some(1_000)).default(Some(json!(100))).build().into()
}

fn idempotency_key() -> Schema {
    let pattern = Some("^[!-~]{1,255}$");
    ObjectBuilder::new().schema_type(Type::String).pattern(pattern).build().into()
}

fn conflict_id() -> Schema {
    let pattern = Some("^[0-9a-f]{32}$");
    ObjectBuilder::new().schema_type(Type::String).pattern(pattern).build().into()
}

pub(super) fn record_state() -> Schema {
    words(conflicts::STATES.map(Outcome::name))
}

fn scope() -> Schema {
    words(["region", "global"])
}

pub(super) fn consistency() -> Schema {
    words(Consistency::ALL.map(Consistency::name))
}

/// Returns the schema of an enumeration.
pub(super) fn words<const N: usize>(words: [&'static str; N]) -> Schema {
    ObjectBuilder::new().schema_type(Type::String).enum_values(Some(words)).build().into()
}

impl Param {
    pub(super) fn describe(&self) -> Parameter {
        let location = match self.location {
            ParamLocation::Path => ParameterIn::Path,
            ParamLocation::Query => ParameterIn::Query,
            ParamLocation::Header => ParameterIn::Header,
        };
        ParameterBuilder::new()
            .name(self.name)
            .parameter_in(location)
            .required(if self.is_required { Required::True } else { Required::False })
            .description(Some(self.meaning))
            .schema(Some((self.schema)()))
            .build()
    }

    /// Describes the parameter as a response header.
    pub(super) fn describe_header(&self) -> Header {
        let mut described = Header::new((self.schema)());
        described.description = Some(self.meaning.to_owned());
        // OpenAPI has this field, but utoipa's model lacks it.
        described.extensions = self.is_required.then(|| [("required", true)].into_iter().collect());
        described
    }
}
