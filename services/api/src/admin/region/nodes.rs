//! A region's report lists its nodes.

use serde::Serialize;
use tombolo_storage::NodeRecord;

use crate::request::context::ApiContext;

/// One process of a region.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema), schema(as = Node))]
pub(super) struct NodeBody {
    /// `storage.node`, or its default. Without a database it is the region's name.
    pub(super) name: String,
    /// True for the one node that writes.
    holds_lease: bool,
    /// False while it passes all reads to the holder of the lease.
    serves_reads: bool,
    /// The id of its process.
    pid: u32,
    /// The release that it runs.
    version: String,
    /// The host and port at which other nodes reach its API listener. It is null without a database.
    #[cfg_attr(test, schema(required))]
    address: Option<String>,
}

/// Returns the holder, which is this process, and then the other nodes by name.
pub(super) fn list(cx: &ApiContext) -> Vec<NodeBody> {
    let (name, address) =
        cx.nodes.as_ref().map(|nodes| nodes.own()).map(|it| (it.name, it.api)).unzip();
    let own = NodeBody {
        name: name.unwrap_or_else(|| cx.region.name().to_string()),
        holds_lease: cx.region.holds_lease(),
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
