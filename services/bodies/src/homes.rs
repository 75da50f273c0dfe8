//! These bodies answer `/v1/failover` and the calls on a table's home.

use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;

use crate::present;

/// The tables of a move.
#[derive(Debug, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema), schema(as = Failover))]
pub struct FailoverBody {
    pub dry_run: bool,
    pub tables: Vec<HomeBody>,
}

/// The home of a table.
#[derive(Debug, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema), schema(as = Home))]
pub struct HomeBody {
    pub table: String,
    /// The group that it moves with.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub group: Option<String>,
    /// The tables of that group, as far as the token covers them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub group_tables: Vec<String>,
    pub home: String,
    /// The home that the table's definition or an alteration has named. A move does not change it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub declared_home: Option<String>,
    pub epoch: u32,
    /// `serving`, `taking_over`, or `unavailable` if writes through this region cannot be confirmed.
    pub state: String,
    /// The cause of an outage.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub reason: Option<String>,
    /// Former homes and followers that are unavailable. Writes do not wait for them.
    pub deposed: Vec<String>,
    /// The result of the move, in a dry run.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub result: Option<MoveResultBody>,
    pub dry_run: bool,
    pub stranded: Vec<StrandedWriteBody>,
    /// True if `stranded` lists all stranded writes.
    pub stranded_complete: bool,
    /// The reason why the list may be incomplete.
    pub note: Option<String>,
}

impl HomeBody {
    /// Says why the table takes no writes. A home that only lacks followers is not called unavailable.
    pub fn outage(&self) -> Option<String> {
        let Self { table, home, .. } = self;
        let reason = self.reason.as_ref()?;
        Some(if reason.starts_with("it waits for ") {
            format!("{table} takes no writes: {reason}")
        } else {
            format!("home region {home} is unavailable: {reason}")
        })
    }
}

/// The home of a table after a move.
#[derive(Debug, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema), schema(as = MoveResult))]
pub struct MoveResultBody {
    pub home: String,
    pub epoch: u32,
    pub deposed: Vec<String>,
    /// The reason why this region would refuse the move.
    pub refusal: Option<String>,
}

/// A stranded write: a former home made it, and had not replicated it before the failover.
#[derive(Debug, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema), schema(as = StrandedWrite))]
pub struct StrandedWriteBody {
    pub key: String,
    pub change: String,
    pub written_in: String,
    #[cfg_attr(feature = "openapi", schema(format = DateTime))]
    pub written_at: String,
    /// True if the write has no effect. Otherwise it merges as a concurrent one.
    #[serde(default)]
    #[cfg_attr(feature = "openapi", schema(required))]
    pub void: bool,
    /// The method of a request to the item that has the write's effect: `PUT`, `PATCH` or `DELETE`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub method: Option<String>,
    /// The body of that request.
    #[serde(default, deserialize_with = "present", skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "openapi", schema(value_type = Option<Value>))]
    pub value: Option<Box<RawValue>>,
    /// The `ttl_ms` of that request, if it needs one: a number or `none`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "openapi", schema(value_type = Option<Value>))]
    pub ttl_ms: Option<serde_json::Value>,
    /// The `If-Match` of that request, if it needs one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub if_match: Option<String>,
    /// The `If-None-Match` of that request, if it needs one: `*`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub if_none_match: Option<String>,
    /// The reason why a void write to a Redis key cannot be restored. It then has no `method`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub refusal: Option<String>,
    /// The number of void writes of its change in all tables, if there are several. Reports may list fewer.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub change_writes: Option<usize>,
}
