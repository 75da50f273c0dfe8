//! An outsider ranks the members of a space by their health, and then by their distance.
//!
//! It stays with its choice among equally near ones, so a client without a session token still reads its own writes.

use core::sync::atomic::Ordering;
use core::time::Duration;
use std::sync::{Arc, Weak};

use futures_util::future::select_all;
use parking_lot::Mutex;
use tokio::task::spawn_local;
use tombolo_replication::space::Space;

use super::member::{Health, Member};
use super::probes;
use crate::server::tunnel::Tunnels;

/// Another member replaces the chosen one only if its round trip is shorter by this much.
const MARGIN: Duration = Duration::from_millis(10);

#[derive(Debug)]
pub(super) struct Members {
    tunnels: Arc<Tunnels>,
    /// The members of all spaces. Each lives as long as its probes run.
    probed: Mutex<Vec<Weak<Member>>>,
}

impl Members {
    pub(super) fn new(tunnels: Arc<Tunnels>) -> Self {
        Self { tunnels, probed: Mutex::default() }
    }

    /// Returns the members in the order in which to try them, as soon as one serves or all have been probed.
    pub(super) async fn nearest_first(&self, space: &Space) -> Vec<Arc<Member>> {
        let members = self.of(space);
        while members.iter().all(|member| member.health() != Health::Serving) {
            let unknown = members.iter().filter(|member| member.health() == Health::Unknown);
            let probes: Vec<_> = unknown.map(|member| Box::pin(first_probe(member))).collect();
            if probes.is_empty() {
                break;
            }
            select_all(probes).await;
        }
        rank(members)
    }

    /// Returns the members in the same order, once each has answered or is late.
    pub(super) async fn all_probed(&self, space: &Space) -> Vec<Arc<Member>> {
        let members = self.of(space);
        for member in &members {
            first_probe(member).await;
        }
        rank(members)
    }

    /// Returns the members that are listed as serving, and begins to probe new ones.
    fn of(&self, space: &Space) -> Vec<Arc<Member>> {
        let known = self.tunnels.process.spaces.get();
        let mut probed = self.probed.lock();
        let mut members = Vec::new();
        for region in space.serving() {
            let Some(address) = known.addresses.get(&region) else { continue };
            let found = probed.iter().filter_map(Weak::upgrade).find(|member| {
                member.space == space.id && member.region == region && member.address == *address
            });
            let member = found.unwrap_or_else(|| {
                let member = Arc::new(Member::new(space.id, region, address, &self.tunnels));
                probed.retain(|member| member.strong_count() > 0);
                probed.push(Arc::downgrade(&member));
                spawn_local(probes::run(Arc::clone(&member)));
                member
            });
            member.is_used.store(true, Ordering::Relaxed);
            members.push(member);
        }
        members
    }
}

async fn first_probe(member: &Member) {
    member.await_health(|health| health != Health::Unknown).await;
}

fn rank(mut members: Vec<Arc<Member>>) -> Vec<Arc<Member>> {
    // A probe may change a key during the sort.
    members.sort_by_cached_key(|member| {
        let probed = member.probed.borrow();
        let margin = if member.is_chosen.load(Ordering::Relaxed) { Duration::ZERO } else { MARGIN };
        (probed.health, probed.round_trip.saturating_add(margin))
    });
    for (place, member) in members.iter().enumerate() {
        member.is_chosen.store(place == 0, Ordering::Relaxed);
    }
    members
}
