//! A tunnel is an HTTP/1.1 connection from an [outsider](super::outsider) to the replication port of a space's member.
//!
//! ```text
//!  client ─▶ outsider's worker ═══ tunnel ═══▶ port (─▶ the holder's port) ─▶ member's worker ─▶ the space's API
//! ```
//!
//! A member never relays a request from a tunnel, so lists that disagree cause no loop.

pub(super) mod headers;
pub(super) mod inbound;

use std::sync::Arc;

use tombolo_causality::RegionId;
use tombolo_protocol::TunnelKind;
use tombolo_region::Process;
use tombolo_replication::space::{Outside, SpaceId};
use tombolo_settings::{HostName, ListenerUrl, Settings};
use tombolo_tls::Throttle;

use super::shutdown::{Shutdown, drain};
use crate::http::connections::Connections;
use crate::http::route::ListenerKind;

/// The parts that all tunnels of a process share.
#[derive(Debug)]
pub(super) struct Tunnels {
    pub(super) process: Process,
    /// The settings of `default`, with the listeners' real ports.
    pub(super) settings: Settings,
    pub(super) shutdown: Shutdown,
    /// The tunnels to members, by listener.
    pub(super) dialled: [Arc<Connections>; 2],
    /// The tunnels from outsiders, by listener.
    accepted: [Arc<Connections>; 2],
    /// The requests from outsiders whose responses have not ended.
    running: Arc<Connections>,
    turned_away: Throttle,
}

impl Tunnels {
    /// Allows `tunnels_max` for each listener, in each direction.
    pub(super) fn new(
        process: &Process,
        settings: Settings,
        shutdown: Shutdown,
        tunnels_max: [usize; 2],
    ) -> Arc<Self> {
        process.port.relayed_tunnels().add_permits(tunnels_max.iter().sum());
        Arc::new(Self {
            process: process.clone(),
            settings,
            shutdown,
            dialled: tunnels_max.map(Connections::new),
            accepted: tunnels_max.map(Connections::new),
            running: Connections::new(usize::MAX),
            turned_away: Throttle::default(),
        })
    }

    /// Returns the URL of this region's listener.
    pub(super) fn url(&self, listener: ListenerKind) -> Option<ListenerUrl> {
        let Settings { region, listen, http, admin, .. } = &self.settings;
        let (url, bound) = match listener {
            ListenerKind::Api => (&http.url, listen.api),
            ListenerKind::Admin => (&admin.url, listen.admin),
        };
        let own = self.process.spaces.get().addresses.get(&region.name).map(ToString::to_string);
        url.or_derived(&own.unwrap_or_default(), bound, self.process.tls.mode(listener.into()))
    }

    /// Returns the names under which this region's admin listener answers.
    pub(super) fn admin_hosts(&self) -> Vec<HostName> {
        let mut hosts = self.settings.admin.hosts_allowed.clone();
        hosts.extend(self.url(ListenerKind::Admin).and_then(|url| url.host_name()));
        hosts
    }

    /// Waits until no tunnel with `peer` may carry the data of `space`. Returns the reason.
    pub(super) async fn forbidden(&self, space: SpaceId, peer: RegionId) -> &'static str {
        let mut known = self.process.spaces.get();
        loop {
            let listed = known.list.as_ref().and_then(|list| list.get(space));
            if listed.is_some_and(|space| space.outside == Outside::Refuse) {
                return "the space now refuses outsiders";
            }
            if !known.addresses.contains_key(&peer) {
                return "it has left the cluster";
            }
            known = self.process.spaces.after(&known).await;
        }
    }

    /// Waits briefly for the requests from outsiders. A worker that stops waits only for its own listener's.
    pub(super) async fn drain(&self) {
        drain(|| self.running.count() > 0).await;
    }
}

impl From<ListenerKind> for TunnelKind {
    fn from(listener: ListenerKind) -> Self {
        match listener {
            ListenerKind::Api => Self::Api,
            ListenerKind::Admin => Self::Admin,
        }
    }
}
