//! Tests spaces. `region.in_space("eu")` is a client below the prefix.

mod backups;
mod changes;
mod list;
mod listeners;
mod memory;
mod operators;
mod outsiders;
mod placement;
mod residency;
mod supervisor;
mod witness;

use std::path::PathBuf;

use serde_json::{Value, json};

use crate::support::{LocalRegion, RegionClient, WAIT_TIMEOUT, until};

/// Creates a space in `members`, and waits until all of them serve it. Returns their clients below its prefix.
#[track_caller]
pub(crate) fn create<const N: usize>(name: &str, members: [&LocalRegion; N]) -> [RegionClient; N] {
    create_with(name, members, json!({}))
}

/// Does the same with further fields of the `goal`, such as `witness`.
#[track_caller]
pub(crate) fn create_with<const N: usize>(
    name: &str,
    members: [&LocalRegion; N],
    mut goal: Value,
) -> [RegionClient; N] {
    goal["regions"] = members.iter().map(|member| member.name.as_str()).collect();
    put_space(members[0], name, &goal);
    members.map(|member| {
        await_space(member, name, "/state", "active");
        let client = await_ready(member, name);
        client.wait_leader(&[]);
        client
    })
}

/// States the goal of a space. The regions may not have reached it yet.
#[track_caller]
pub(crate) fn put_space(region: &RegionClient, name: &str, goal: &Value) -> Value {
    let reply = region.send_admin("PUT", &format!("/v1/spaces/{name}"), Some(goal));
    assert!(reply.status < 300, "{reply:?}");
    reply.body
}

/// Returns the space as `region` lists it, or null.
pub(crate) fn listed(region: &RegionClient, name: &str) -> Value {
    let list = region.call_admin("GET", "/v1/spaces").body;
    let mut spaces = list["spaces"].as_array().into_iter().flatten();
    spaces.rfind(|space| space["name"] == name).cloned().unwrap_or_default()
}

/// Waits until the listed space has `value` at the JSON `pointer`, such as `/here/status`. Returns the space.
#[track_caller]
pub(crate) fn await_space(region: &RegionClient, name: &str, pointer: &str, value: &str) -> Value {
    until(WAIT_TIMEOUT, &format!("{name} has {value} at {pointer} in {}", region.name), || {
        let space = listed(region, name);
        if space.pointer(pointer) == Some(&json!(value)) {
            Ok(space)
        } else {
            Err(space.to_string())
        }
    })
}

/// Waits until `region` answers for the space, and returns its client below the prefix.
#[track_caller]
pub(crate) fn await_ready(region: &RegionClient, name: &str) -> RegionClient {
    let client = region.in_space(name);
    until(WAIT_TIMEOUT, "the space is ready", || {
        let reply = client.call("GET", "/readyz", None);
        if reply.status == 200 { Ok(()) } else { Err(reply.text()) }
    });
    client
}

/// Returns the directory of the region's copy of a listed space.
#[track_caller]
pub(crate) fn directory(region: &LocalRegion, name: &str) -> PathBuf {
    region.data_dir.join("spaces").join(listed(region, name)["id"].as_str().unwrap())
}
