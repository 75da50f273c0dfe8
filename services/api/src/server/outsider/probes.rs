//! A long poll looks like a cut link, and a node without the lease has no links that could tell them apart.
//!
//! So an outsider probes each member on a tunnel of its own, while it has requests for the space. A probe holds no data.

use core::pin::pin;
use core::sync::atomic::Ordering;
use core::time::Duration;
use std::io;
use std::sync::Arc;

use tokio::time::{Instant, sleep, timeout};

use super::member::{Health, Member, Probed, new_key};
use crate::http::route::ListenerKind;
use crate::http::upstream::Socket;
use crate::server::tunnel::headers::Readiness;

/// The pause between two probes of a member.
const INTERVAL: Duration = Duration::from_millis(400);
/// The time for which probes go on after the last request.
const LINGER: Duration = Duration::from_mins(10);

/// Probes `member` until no request needs it.
pub(super) async fn run(mut member: Arc<Member>) {
    let mut reloads = member.tunnels.process.tls.reloads();
    let mut used_at = Instant::now();
    let mut socket = None;
    loop {
        let is_new = socket.is_none();
        socket = probe(&member, socket).await;
        // The first round trip of a tunnel includes the member's work to accept it.
        if !is_new || socket.is_none() {
            sleep(INTERVAL).await;
        }
        if reloads.borrow_and_update().has_changed() {
            socket = None;
            member.probed.send_modify(|probed| probed.key = new_key());
        }
        if member.is_used.swap(false, Ordering::Relaxed) {
            used_at = Instant::now();
        }
        if used_at.elapsed() > LINGER || !is_listed(&member) {
            // A running stream still holds it.
            let Err(shared) = Arc::try_unwrap(member) else { return };
            member = shared;
        }
    }
}

fn is_listed(member: &Member) -> bool {
    let known = member.tunnels.process.spaces.get();
    let space = known.list.as_ref().and_then(|list| list.get(member.space));
    space.is_some_and(|space| space.serving().any(|region| region == member.region))
}

/// Records one probe. Returns its tunnel, if that still works.
async fn probe(member: &Member, socket: Option<Socket>) -> Option<Socket> {
    let is_new = socket.is_none();
    let mut probe = pin!(async {
        match socket {
            Some(socket) => timeout(member.timeout(), member.probe(socket)).await?,
            None => member.dial(ListenerKind::Api).await,
        }
    });
    let silence_max = member.tunnels.settings.replication.silence_max;
    let probed = if let Ok(probed) = timeout(silence_max, &mut probe).await {
        probed
    } else {
        set_health(member, member.health().max(Health::Late));
        probe.await
    };
    let Probed { socket, status, round_trip } = match probed {
        Ok(probed) => probed,
        Err(error) => {
            let is_silent = error.kind() == io::ErrorKind::TimedOut;
            if set_health(member, if is_silent { Health::Silent } else { Health::Down }) {
                tracing::info!(space_id = %member.space, member = %member.region, %error, "cannot reach a member of a space");
            }
            return None;
        }
    };
    let health = match status.readiness {
        Readiness::Serving | Readiness::Refusing => Health::Serving,
        Readiness::Impaired => Health::Impaired,
        Readiness::Unavailable(_) => Health::Down,
    };
    // Only a new health wakes the running requests.
    member.probed.send_if_modified(|probed| {
        probed.round_trip = if is_new { round_trip } else { probed.round_trip.min(round_trip) };
        probed.status = Some(status);
        false
    });
    set_health(member, health);
    Some(socket)
}

/// Returns true if the health has changed.
fn set_health(member: &Member, health: Health) -> bool {
    member.probed.send_if_modified(|probed| {
        let has_changed = core::mem::replace(&mut probed.health, health) != health;
        // The other end of an idle tunnel may be gone without a word.
        if has_changed && matches!(health, Health::Down | Health::Silent) {
            probed.key = new_key();
        }
        has_changed
    })
}
