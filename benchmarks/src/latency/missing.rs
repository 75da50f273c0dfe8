//! Lists the API features that this benchmark omits. It probes the region, so the list stays current.

use super::site::Site;

/// Each feature's name, and a request that is refused without the feature.
const FEATURES: [(&str, &str, &str, Option<&str>); 8] = [
    ("bounded counters", "PUT", "/v1/tables/asked", Some(r#"{"type":"bounded_counter"}"#)),
    ("documents", "PUT", "/v1/tables/asked", Some(r#"{"type":"document"}"#)),
    ("texts", "PUT", "/v1/tables/asked", Some(r#"{"type":"text"}"#)),
    (
        "leader-follower tables",
        "PUT",
        "/v1/tables/asked",
        Some(r#"{"type":"register","strategy":{"mode":"leader_follower","home":"us-east"}}"#),
    ),
    (
        "quorum tables",
        "PUT",
        "/v1/tables/asked",
        Some(r#"{"type":"register","strategy":{"mode":"quorum","preset":"balanced"}}"#),
    ),
    ("bounded reads", "GET", "/v1/tables/register_max/items/asked?consistency=bounded", None),
    ("quorum reads", "GET", "/v1/tables/register_max/items/asked?consistency=quorum", None),
    ("strong reads", "GET", "/v1/tables/register_max/items/asked?consistency=strong", None),
];

/// Describes the features that `site` refuses, and those that it supports but that are not measured.
pub(super) async fn describe(site: &Site) -> anyhow::Result<String> {
    let (mut refused, mut unmeasured) = (Vec::new(), Vec::new());
    for (name, method, path, body) in FEATURES {
        let reply = site.send(method, path, body).await?;
        match reply.body["code"].as_str() {
            Some(code) if reply.status == 422 => refused.push(format!("{name} ({code})")),
            _ => unmeasured.push(name.to_owned()),
        }
    }
    let refused = ("This version refuses", refused);
    let unmeasured = ("It has and this benchmark does not measure", unmeasured);
    let lines = [refused, unmeasured].into_iter().filter(|(_, names)| !names.is_empty());
    let lines: Vec<_> =
        lines.map(|(what, names)| format!("{what}: {}.", names.join(", "))).collect();
    Ok(lines.join("\n"))
}
