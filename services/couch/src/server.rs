//! Clients ask about the server before they sync: PouchDB reads its `uuid` from `GET /`. These calls name no database.

use actix_web::HttpResponse;
use actix_web::http::StatusCode;
use serde_json::json;
use tombolo_api::mount::Caller;
use tombolo_datatypes::DataType;
use tombolo_replication::access::Scope;

use crate::error::CouchError;
use crate::query::CouchQuery;
use crate::reply;
use crate::route::ServerCall;

/// The release of CouchDB whose protocol this server speaks.
const COUCHDB_VERSION: &str = "3.3.0";

/// The most ids of one call of `_uuids`.
const UUIDS_MAX: u64 = 1_000;

pub(crate) fn answer(
    call: ServerCall,
    uuid: &str,
    caller: &Caller,
    query: &CouchQuery,
) -> Result<HttpResponse, CouchError> {
    let region = caller.region();
    let value = match call {
        ServerCall::Welcome => json!({
            "couchdb": "Welcome",
            "version": COUCHDB_VERSION,
            "uuid": uuid,
            "vendor": {"name": "Tombolo", "version": env!("CARGO_PKG_VERSION"), "region": region.name().as_str()},
        }),
        ServerCall::Up if region.is_serving() => json!({"status": "ok"}),
        ServerCall::Up => {
            let reason = "The region is not ready for writes";
            return Err(CouchError::new(
                StatusCode::SERVICE_UNAVAILABLE,
                "service_unavailable",
                reason,
            ));
        }
        ServerCall::AllDatabases => json!(database_names(caller)?),
        ServerCall::Session => {
            let roles: &[&str] = if caller.is_administrator() { &["_admin"] } else { &[] };
            json!({"ok": true, "userCtx": {"name": null, "roles": roles}})
        }
        ServerCall::Uuids => json!({"uuids": uuids(query.number("count")?.unwrap_or(1))?}),
    };
    Ok(reply::json(StatusCode::OK, &value))
}

fn database_names(caller: &Caller) -> Result<Vec<String>, CouchError> {
    caller.grants().check_some_table(Scope::Read)?;
    let view = caller.latest_view(Scope::Read)?;
    let databases = view.tables().filter(|table| table.shape.data_type == DataType::Revisions);
    let mut names: Vec<_> = databases.map(|table| table.name.as_str().to_owned()).collect();
    names.retain(|name| caller.grants().allows_some_key(Scope::Read, name));
    names.sort_unstable();
    Ok(names)
}

fn uuids(count: u64) -> Result<Vec<String>, CouchError> {
    if count > UUIDS_MAX {
        return Err(CouchError::bad_request(format!("`count` must be at most {UUIDS_MAX}")));
    }
    (0..count).map(|_| random_id()).collect()
}

pub(crate) fn random_id() -> Result<String, CouchError> {
    let mut bytes = [0; 16];
    getrandom::fill(&mut bytes).map_err(CouchError::internal)?;
    Ok(hex(bytes))
}

pub(crate) fn hex(bytes: [u8; 16]) -> String {
    format!("{:032x}", u128::from_be_bytes(bytes))
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn a_call_gives_at_most_a_thousand_distinct_uuids() {
        assert_eq!(BTreeSet::from_iter(uuids(UUIDS_MAX).unwrap()).len(), 1_000);
        assert_eq!(uuids(UUIDS_MAX + 1).unwrap_err().error, "bad_request");
    }
}
