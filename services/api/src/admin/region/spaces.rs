//! A region's report has its part in each space. So a failed copy, which answers nothing itself, shows in all regions.

use tombolo_bodies::spaces::SpaceBody;
use tombolo_region::Region;
use tombolo_replication::access::Scope;
use tombolo_replication::space::Outside;

use crate::admin::spaces;
use crate::request::{ApiRequest, Source};

/// Returns all further spaces in `default`, as its metrics do. Another space reports only itself.
pub(super) fn parts(region: &Region, request: &ApiRequest<'_>) -> Vec<SpaceBody> {
    if !may_see(request) {
        return Vec::new();
    }
    let own = region.settings().space.map(|space| space.id.to_string());
    let mut parts = spaces::body(region).spaces;
    parts.retain(|space| space.id.is_some() && (own.is_none() || own == space.id));
    if matches!(request.source, Source::Peer) {
        // The cause of a failure may quote a key, and the peer may be an outsider.
        for space in parts.iter_mut().filter(|space| space.outside == Outside::Refuse.name()) {
            space.here.error = None;
        }
    }
    parts
}

/// Returns the names of the sections `[spaces.NAME]` that apply to nothing.
pub(super) fn unused_sections(region: &Region, request: &ApiRequest<'_>) -> Vec<String> {
    let settings = region.settings();
    match &region.process().spaces.get().list {
        Some(list) if settings.space.is_none() && may_see(request) => {
            let unused = settings.spaces.keys().filter(|name| list.named(**name).is_none());
            unused.map(ToString::to_string).collect()
        }
        _ => Vec::new(),
    }
}

fn may_see(request: &ApiRequest<'_>) -> bool {
    request.context.grants().check_unconfined(Scope::Monitor).is_ok()
}
