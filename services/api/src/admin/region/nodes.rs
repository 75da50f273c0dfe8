//! A region's report lists its nodes.

use tombolo_bodies::region::NodeBody;
use tombolo_storage::NodeRecord;

use crate::request::context::ApiContext;

/// Returns the holder, which is this process, and then the other nodes by name.
pub(super) fn list(cx: &ApiContext) -> Vec<NodeBody> {
    let (name, address) =
        cx.nodes.as_ref().map(|nodes| nodes.own()).map(|it| (it.name, it.api)).unzip();
    let own = NodeBody {
        name: name.unwrap_or_else(|| cx.region.name().to_string()),
        holds_lease: cx.region.health().holds_lease(),
        serves_reads: true,
        pid: std::process::id(),
        version: env!("CARGO_PKG_VERSION").to_owned(),
        address,
    };
    let others = cx.nodes.iter().flat_map(|nodes| nodes.others()).map(|node| {
        let NodeRecord { name, serves_reads, pid, version, api, .. } = NodeRecord::clone(&node);
        NodeBody { name, holds_lease: false, serves_reads, pid, version, address: Some(api) }
    });
    [own].into_iter().chain(others).collect()
}
