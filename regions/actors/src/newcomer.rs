//! The join check decides whether a region with an empty directory needs a state transfer first.
//!
//! A founding member whose peers are empty too opens at once. If the peers have data, it has lost its
//! directory or starts late. A region added later, or not added yet, learns that from their refusals. Both
//! kinds copy a member's state before they serve, and retry until they are admitted.
//!
//! If no peer answers, the settings decide. If a peer reports a duplicate process, the region does not start.

use core::time::Duration;
use std::sync::Arc;

use tokio::time::{Instant, sleep, timeout_at};
use tombolo_causality::{ReplicaId, VersionVector};
use tombolo_protocol::{Hello, Purpose, RefusalCode, Welcome, met_by as met_of};
use tombolo_replication::catch_up::furthest_ahead;
use tombolo_storage::CatchingUp;

use crate::connection::ConnectionError;
use crate::dialling::{dial, hello};
use crate::error::StartError;
use crate::identity_check::{ASK_AGAIN, join_all};
use crate::links::Link;

/// Returns the state transfer that `own` needs before it serves, judging by the answers within `wait`.
///
/// It needs one if a member has data or does not know it as a founder, or if it `joins`. Fails if a peer
/// keeps reporting a duplicate process.
pub(crate) async fn met_by(
    cluster: &str,
    own: ReplicaId,
    peers: &[Arc<Link>],
    wait: Duration,
    joins: bool,
) -> Result<Option<CatchingUp>, StartError> {
    let hello = hello(cluster, own, VersionVector::new(), Purpose::Identify);
    let until = Instant::now() + wait;
    let answers = join_all(peers.iter().map(|link| ask(link, &hello, until))).await;
    let (mut refusals, mut shown) = (Vec::new(), Vec::new());
    for (link, answer) in peers.iter().zip(answers) {
        match answer {
            Some(Ok(welcome)) => shown.push((link.peer, welcome.vector)),
            Some(Err(ConnectionError::Refused { code, .. })) => refusals.push((link.peer, code)),
            _ => {}
        }
    }
    if let Some((peer, _)) = refusals.iter().find(|(_, code)| *code == RefusalCode::Running) {
        return Err(StartError::Running { peer: *peer });
    }
    let anybody = || peers.first().filter(|_| joins).map(|link| link.peer);
    let shown = shown.iter().map(|(peer, vector)| (*peer, vector));
    let ahead = || furthest_ahead(shown, &VersionVector::new());
    let giver = met_of(&refusals).or_else(ahead).or_else(anybody);
    Ok(giver.map(CatchingUp::from_the_first_part))
}

/// Returns the peer's last answer before `until`. Retries if the peer is not listening, since it may be
/// starting too, or if it reports a duplicate, since old frames may be in transit.
async fn ask(
    link: &Link,
    hello: &Hello,
    until: Instant,
) -> Option<Result<Welcome, ConnectionError>> {
    let mut said = None;
    let asking = async {
        loop {
            let (host, port) = &link.address;
            let answer = dial((host, *port), hello.clone(), link.peer).await;
            let may_change = matches!(
                answer,
                Err(ConnectionError::Closed
                    | ConnectionError::Io(_)
                    | ConnectionError::Refused { code: RefusalCode::Running, .. })
            );
            said = Some(answer.map(|(_, _, welcome)| welcome));
            if !may_change {
                return;
            }
            sleep(ASK_AGAIN).await;
        }
    };
    timeout_at(until, asking).await.ok();
    said
}
