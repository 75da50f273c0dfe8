//! The list of spaces says where the copies belong. Only a copy's region knows whether it runs, and has backups.
//! The list cannot record an outage, because the outage may cost the majority that a change of the list needs.
//!
//! So a client's read also asks those regions. A region that gives no answer in time counts as alive, unless its link
//! is down. The console and the peers get only this region's knowledge, and wait for nobody.

use std::collections::BTreeSet;
use std::time::Duration;

use futures_util::future::join_all;
use serde::de::DeserializeOwned;
use tombolo_bodies::spaces::{SpaceBody, SpacesBody};
use tombolo_console::{AdminCall, Backend};
use tombolo_region::Region;

use crate::admin::links::link_body;
use crate::request::{ApiRequest, Source};

const PEER_TIMEOUT: Duration = Duration::from_secs(2);

/// A space as one peer lists it.
pub(super) struct PeerAnswer {
    peer: String,
    space: SpaceBody,
}

/// Corrects the state of the active spaces that this region does not serve.
pub(super) async fn complete_list(
    region: &Region,
    request: &ApiRequest<'_>,
    backend: &dyn Backend,
    spaces: &mut [SpaceBody],
) {
    let is_doubtful = |space: &SpaceBody| {
        space.state == "active" && (space.here.role != "member" || space.here.has_failed())
    };
    let peers = spaces.iter().filter(|space| is_doubtful(space)).flat_map(SpaceBody::serving);
    let lists = ask::<SpacesBody>(region, request, backend, peers.collect(), "/v1/spaces").await;
    let mut answers = Vec::new();
    for (peer, list) in lists {
        answers
            .extend(list.spaces.into_iter().map(|space| PeerAnswer { peer: peer.clone(), space }));
    }
    for space in spaces.iter_mut().filter(|space| is_doubtful(space)) {
        judge(region, space, &answers);
    }
}

/// Corrects the state of one space, and adds the backups of the other copies.
pub(super) async fn complete(
    region: &Region,
    request: &ApiRequest<'_>,
    backend: &dyn Backend,
    space: &mut SpaceBody,
) {
    if space.id.is_none() {
        return;
    }
    let path = format!("/v1/spaces/{}", space.name);
    let peers = space.copies.iter().map(|copy| copy.region.as_str()).collect();
    let answers = ask::<SpaceBody>(region, request, backend, peers, &path).await;
    let answers: Vec<_> =
        answers.into_iter().map(|(peer, space)| PeerAnswer { peer, space }).collect();
    for answer in answers.iter().filter(|answer| answer.space.id == space.id) {
        if let Some(copy) = space.copies.iter_mut().find(|copy| copy.region == answer.peer) {
            copy.backups = answer.space.copy(&answer.peer).and_then(|own| own.backups.clone());
        }
    }
    judge(region, space, &answers);
}

/// Calls `space` unavailable if each copy has failed, or lies in a region that this one cannot reach.
pub(super) fn judge(region: &Region, space: &mut SpaceBody, answers: &[PeerAnswer]) {
    space.judge_copies(|space, holder| {
        if holder == region.name().as_str() {
            return space.here.has_failed();
        }
        let answer =
            answers.iter().find(|answer| answer.peer == holder && answer.space.id == space.id);
        answer.map_or_else(|| is_down(region, holder), |answer| answer.space.here.has_failed())
    });
}

/// A node without the lease has no links, and cannot tell.
fn is_down(region: &Region, peer: &str) -> bool {
    let link = region.cluster().links().into_iter().find(|link| link.peer.as_str() == peer);
    !region.health().is_follower()
        && link.is_none_or(|link| link_body(region.name(), link).is_down())
}

/// Returns the answers of those `peers` that give one. A peer of an earlier release may refuse the call.
async fn ask<T: DeserializeOwned>(
    region: &Region,
    request: &ApiRequest<'_>,
    backend: &dyn Backend,
    mut peers: BTreeSet<&str>,
    path: &str,
) -> Vec<(String, T)> {
    if !matches!(request.source, Source::Client(_)) {
        return Vec::new();
    }
    peers.remove(region.name().as_str());
    let calls = peers.into_iter().map(|peer| async move {
        let reply = backend.call(AdminCall::get(path).at(peer).timeout(PEER_TIMEOUT)).await;
        let reply = reply.ok().filter(|reply| reply.status == 200)?;
        Some((peer.to_owned(), serde_json::from_slice::<T>(&reply.body).ok()?))
    });
    join_all(calls).await.into_iter().flatten().collect()
}
