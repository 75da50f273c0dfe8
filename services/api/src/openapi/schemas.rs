//! These types describe the bodies that are not serialized from a type. A test checks them on real responses.

mod conflicts;
mod entries;
pub(super) mod items;

use std::collections::BTreeMap;

use serde::Serialize;
use serde_json::Value as Json;
use tombolo_bodies::audit::AuditBody;
use tombolo_bodies::backlog::BacklogBody;
use tombolo_bodies::backups::BackupBody;
use tombolo_bodies::capacity::CapacityBody;
use tombolo_bodies::convergence::{DigestBody, VerificationBody, VerificationsBody};
use tombolo_bodies::events::EventsBody;
use tombolo_bodies::homes::{FailoverBody, HomeBody};
use tombolo_bodies::links::LinksBody;
use tombolo_bodies::members::{MemberBody, MembersBody, PromotionBody};
use tombolo_bodies::problem::ProblemBody;
use tombolo_bodies::region::{HealthBody, RegionBody};
use tombolo_bodies::resolvers::{RehearsalBody, ResolversBody};
use tombolo_bodies::series::SeriesBody;
use tombolo_bodies::settings::SettingsBody;
use tombolo_bodies::spaces::SpacesBody;
use tombolo_bodies::tables::{CountsBody, IndexBody, IndexesBody, TablesBody};
use tombolo_bodies::tokens::{ExplanationBody, NewTokenBody, TokensBody};
use tombolo_bodies::whole::{ExportPageBody, ImportBody};
use tombolo_datatypes::DataType;
use tombolo_replication::EvictionPolicy;
use tombolo_resolvers::ResolverKind;
use utoipa::openapi::RefOr;
use utoipa::openapi::schema::Schema;
use utoipa::{PartialSchema, ToSchema};

use super::{parameters, whole};
use crate::admin::backups;
use crate::admin::cluster;
use crate::admin::explain::ExplainRequestBody;
use crate::admin::homes;
use crate::admin::tokens;
use crate::http::vocabulary;

/// Any JSON value, nested at most 64 deep. Numbers keep their digits.
#[derive(Serialize, ToSchema)]
#[schema(value_type = Json)]
struct Value(Json);

/// A text.
#[derive(Serialize, ToSchema)]
struct Text(String);

/// A requested table definition, with the values that this version supports.
#[derive(Serialize, ToSchema)]
#[serde(deny_unknown_fields)]
struct TableDefinition {
    /// The data type, which determines the operations on items.
    #[schema(schema_with = data_type)]
    r#type: String,
    /// The rule that picks the winner of concurrent writes. The default is the type's first resolver.
    #[schema(required = false, schema_with = resolver)]
    resolver: String,
    /// The installed resolver that a `custom` table runs.
    #[schema(required = false)]
    function: String,
    #[schema(required = false)]
    strategy: Strategy,
    /// All regions of the table's space. To keep a table in fewer regions, create a space.
    #[schema(required = false)]
    regions: Vec<String>,
    /// The declared fields of a document, by JSON pointer: `{"/views":{"type":"counter"}}`.
    #[schema(required = false, value_type = Object)]
    fields: Json,
    /// The lifetime of an item whose write names none.
    #[schema(required = false, minimum = 1)]
    ttl_ms: Option<u64>,
    /// The time for which conflicts are kept. The default is the region's `items.conflict_retention_s`.
    #[schema(required = false, minimum = 1)]
    conflict_retention_s: Option<u64>,
    /// True if a text table keeps deleted content, so that Yjs snapshots open.
    #[schema(required = false)]
    keep_history: bool,
    /// The size beyond which a redis table evicts its least recently used keys; null for none.
    #[schema(required = false, minimum = 1)]
    bytes_max: Option<u64>,
    /// The keys that such a table evicts. `volatile-lru` spares those without a TTL, and refuses growth once they fill it.
    #[schema(required = false, schema_with = eviction)]
    eviction: String,
    /// The indexes of a register, document or revisions table, by name.
    #[schema(required = false)]
    indexes: BTreeMap<String, IndexBody>,
    /// The default read level.
    #[schema(required = false, schema_with = parameters::consistency)]
    consistency: String,
}

/// The changeable fields of a table's definition.
#[derive(Serialize, ToSchema)]
struct TableAlteration {
    /// Only `custom`: it moves a `last_write_wins` or `siblings` table to `function`.
    #[schema(required = false, schema_with = custom)]
    resolver: String,
    /// The installed resolver that a `custom` table runs.
    #[schema(required = false)]
    function: String,
    /// Omitted fields keep their values.
    #[schema(required = false)]
    strategy: Strategy,
    /// The lifetime of an item whose write names none; null for none. Stored items keep their deadlines.
    #[schema(required = false, minimum = 1)]
    ttl_ms: Option<u64>,
    /// The time for which conflicts are kept, also the stored ones; null for the region's `items.conflict_retention_s`.
    #[schema(required = false, minimum = 1)]
    conflict_retention_s: Option<u64>,
    /// True if a text table keeps deleted content from now on. Content that is gone does not return.
    #[schema(required = false)]
    keep_history: bool,
    /// The size beyond which a redis table evicts its least recently used keys; null for none.
    #[schema(required = false, minimum = 1)]
    bytes_max: Option<u64>,
    /// The keys that such a table evicts. `volatile-lru` spares those without a TTL, and refuses growth once they fill it.
    #[schema(required = false, schema_with = eviction)]
    eviction: String,
    /// The fields of a document to declare, by JSON pointer. The others stay, and no declaration can change.
    #[schema(required = false, value_type = Object)]
    fields: Json,
    /// The indexes to add or replace, by name; null drops one. The others stay.
    #[schema(required = false, value_type = Object)]
    indexes: Json,
    /// The default read level.
    #[schema(required = false, schema_with = parameters::consistency)]
    consistency: String,
}

/// A region to add.
#[derive(Serialize, ToSchema)]
#[serde(deny_unknown_fields)]
struct NewMember {
    region: String,
    /// The address that the others dial: host:port.
    replication: String,
}

/// The replication strategy.
#[derive(Serialize, ToSchema)]
struct Strategy {
    #[schema(schema_with = mode)]
    mode: String,
    /// `leader_follower`: the region that accepts writes.
    #[schema(required = false)]
    home: String,
    /// `leader_follower`: `async` (the default), `semi_sync` or `sync`.
    #[schema(required = false)]
    acks: String,
    /// `semi_sync`: the followers that a write waits for.
    #[schema(required = false)]
    followers: u32,
    /// `leader_follower`: the silence after which another region takes over; null for never.
    #[schema(required = false)]
    failover_after_ms: Option<u32>,
    /// `leader_follower`: the group whose tables share this strategy and move together; null for none.
    #[schema(required = false)]
    group: Option<String>,
    /// `quorum`: `balanced` (the default), `write_heavy` or `read_heavy`. A preset follows the members;
    /// `w` or `r` without one are fixed numbers.
    #[schema(required = false)]
    preset: String,
    /// `quorum`: the regions that hold the table.
    #[schema(required = false)]
    n: u32,
    /// `quorum`: the regions that a write waits for.
    #[schema(required = false)]
    w: u32,
    /// `quorum`: the regions that a read asks.
    #[schema(required = false)]
    r: u32,
    /// `quorum`: whether a write reads its item first.
    #[schema(required = false)]
    ordered: bool,
}

fn data_type() -> Schema {
    parameters::words(DataType::ALL.map(DataType::name))
}

fn resolver() -> Schema {
    parameters::words(ResolverKind::ALL.map(ResolverKind::name))
}

fn eviction() -> Schema {
    parameters::words(EvictionPolicy::ALL.map(EvictionPolicy::name))
}

fn custom() -> Schema {
    parameters::words([ResolverKind::Custom.name()])
}

fn mode() -> Schema {
    parameters::words(vocabulary::STRATEGY_MODES)
}

pub(super) fn all() -> Vec<(String, RefOr<Schema>)> {
    let mut all = Vec::new();
    add::<Value>(&mut all);
    add::<Text>(&mut all);
    add::<items::Item>(&mut all);
    add::<items::Items>(&mut all);
    add::<items::Written>(&mut all);
    add::<items::Operated>(&mut all);
    add::<items::Operations>(&mut all);
    add::<items::Keys>(&mut all);
    add::<items::Count>(&mut all);
    add::<items::MergePatch>(&mut all);
    add::<entries::Writes>(&mut all);
    add::<entries::TransactionResults>(&mut all);
    add::<entries::BatchResults>(&mut all);
    add::<whole::ExportRequest>(&mut all);
    add::<whole::ImportRequest>(&mut all);
    add::<ExportPageBody>(&mut all);
    add::<ImportBody>(&mut all);
    add::<BacklogBody>(&mut all);
    add::<entries::Reads>(&mut all);
    add::<entries::ReadResults>(&mut all);
    add::<IndexesBody>(&mut all);
    add::<super::changes::Changes>(&mut all);
    all.push(super::changes::form());
    add::<conflicts::History>(&mut all);
    add::<conflicts::Conflicts>(&mut all);
    add::<TableDefinition>(&mut all);
    add::<TableAlteration>(&mut all);
    add::<RegionBody>(&mut all);
    add::<HealthBody>(&mut all);
    add::<TablesBody>(&mut all);
    add::<cluster::RelayedCluster>(&mut all);
    add::<DigestBody>(&mut all);
    add::<VerificationBody>(&mut all);
    add::<VerificationsBody>(&mut all);
    add::<SettingsBody>(&mut all);
    add::<CountsBody>(&mut all);
    add::<SeriesBody>(&mut all);
    add::<CapacityBody>(&mut all);
    add::<EventsBody>(&mut all);
    add::<homes::HomeRequestBody>(&mut all);
    add::<HomeBody>(&mut all);
    add::<homes::FailoverRequestBody>(&mut all);
    add::<FailoverBody>(&mut all);
    add::<backups::BackupRequestBody>(&mut all);
    add::<BackupBody>(&mut all);
    add::<LinksBody>(&mut all);
    add::<MembersBody>(&mut all);
    add::<MemberBody>(&mut all);
    add::<PromotionBody>(&mut all);
    add::<tokens::TokenRequestBody>(&mut all);
    add::<NewTokenBody>(&mut all);
    add::<TokensBody>(&mut all);
    add::<ExplainRequestBody>(&mut all);
    add::<ExplanationBody>(&mut all);
    add::<AuditBody>(&mut all);
    add::<ResolversBody>(&mut all);
    add::<tombolo_bodies::redis::RedisKeyBody>(&mut all);
    add::<crate::mount::RedisEdit>(&mut all);
    add::<RehearsalBody>(&mut all);
    add::<SpacesBody>(&mut all);
    add::<super::spaces::SpaceGoal>(&mut all);
    add::<NewMember>(&mut all);
    add::<ProblemBody>(&mut all);
    all
}

fn add<T: ToSchema + PartialSchema>(all: &mut Vec<(String, RefOr<Schema>)>) {
    all.push((T::name().into_owned(), T::schema()));
    T::schemas(all);
}
