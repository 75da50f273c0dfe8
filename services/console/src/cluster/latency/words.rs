//! The calls of the REST contract in words.

/// The purpose of a call, such as "Read an item".
pub(super) fn of(method: &str, route: &str) -> String {
    let path = route.trim_start_matches("/v1").trim_start_matches('/');
    if let Some(action) = action(method, path) {
        return action.to_owned();
    }
    let verb = match method {
        "GET" => "Read",
        "HEAD" | "OPTIONS" => "Check",
        "PUT" => "Write",
        "DELETE" => "Delete",
        _ => "Change",
    };
    let object = match path {
        "tables/{table}" => "a table’s definition",
        "tables/{table}/items/{key}" => "an item",
        "tables/{table}/item" => "an item (key in the query)",
        "tables/{table}/items/{key}/history" => "an item’s history",
        "tables/{table}/item/history" => "an item’s history (key in the query)",
        "tables/{table}/items" => "a range of items",
        "tables/{table}/indexes" => "a table’s indexes",
        "tables/{table}/indexes/{name}" => "an index",
        "tables/{table}/home" => "a table’s home",
        "resolvers/{name}" => "a function",
        "members/{region}" => "a member",
        "tokens/{id}" => "a token",
        "changes" => "the change feed",
        "audit" => "the audit log",
        "region" => "the region’s status",
        "cluster" => "the cluster’s status",
        "" | "openapi.json" | "docs" | "docs.js" => "the API reference",
        _ if route.starts_with('/') => return format!("{verb} the {path}"),
        _ => return "Unknown route".to_owned(),
    };
    format!("{verb} {object}")
}

/// The calls whose method does not tell what they do.
fn action(method: &str, path: &str) -> Option<&'static str> {
    Some(match (method, path) {
        (_, "livez") => "Liveness probe",
        (_, "readyz") => "Readiness probe",
        ("POST", "transactions") => "Commit a transaction",
        ("POST", "batch") => "Write a batch",
        ("POST", "reads") => "Read several items",
        ("POST", "conflicts/{id}/restore") => "Restore a conflict",
        ("POST", "conflicts/{id}/dismiss") => "Dismiss a conflict",
        ("POST", "conflicts/{id}/undo") => "Reopen a conflict",
        ("POST", "tables/{table}/rehearsal") => "Rehearse a function",
        ("POST", "links/{peer}/pause") => "Pause a link",
        ("POST", "links/{peer}/resume") => "Resume a link",
        ("POST", "links/{peer}/resync") => "Resync a link",
        ("POST", "verify") => "Compare the regions",
        ("POST", "backups") => "Take a backup",
        ("POST", "promotion") => "Promote the region",
        ("POST", "failover") => "Fail over tables",
        ("POST", "tokens") => "Create a token",
        _ => return None,
    })
}
