//! The join check decides whether a region with an empty directory needs a state transfer first.
//!
//! A founding member whose peers are empty too opens at once. If the peers have data, it has lost its
//! directory or starts late. A region added later, or not added yet, learns that from their refusals. Both
//! kinds copy a member's state before they serve, and retry until they are admitted.
//!
//! If no peer answers, the settings decide whether the region turns ready. It serves no data in either case.
//! If a peer reports a duplicate process, the region does not start.

use core::time::Duration;
use std::sync::Arc;

use futures_util::future::join_all;
use tokio::time::{sleep, timeout};
use tombolo_causality::{ReplicaId, VersionVector};
use tombolo_protocol::{Hello, Purpose, RefusalCode, Welcome, initial_donor};
use tombolo_replication::state_transfer::furthest_ahead;
use tombolo_storage::PendingTransfer;

use crate::error::StartError;
use crate::peers::connection::ConnectionError;
use crate::peers::handshake::{dial, hello};
use crate::peers::links::Link;
use crate::recovery::identity_check::REDIAL_INTERVAL;

/// Returns the state transfer that `own` needs before it serves, judging by the answers within `wait`.
///
/// It needs one if a member has data or does not know it as a founder. A member whose release is too old
/// may have data, so the region waits for its upgrade. Fails if a peer keeps reporting a duplicate process.
pub(crate) async fn initial_transfer(
    cluster: &str,
    own: ReplicaId,
    peers: &[Arc<Link>],
    wait: Duration,
) -> Result<Option<PendingTransfer>, StartError> {
    let hello = hello(cluster, own, VersionVector::new(), Purpose::Identify);
    let answers = join_all(peers.iter().map(|link| query_peer(link, &hello, wait))).await;
    let mut refusals = Vec::new();
    let mut vectors = Vec::new();
    let mut too_old = None;
    for (link, answer) in peers.iter().zip(answers) {
        match answer {
            Some(Ok(welcome)) => {
                link.record_handshake(&welcome.vector);
                vectors.push((link.peer, welcome.vector));
            }
            Some(Err(ConnectionError::Refused { code, .. })) => refusals.push((link.peer, code)),
            Some(Err(ConnectionError::TooOld(_))) => too_old = Some(link.peer),
            _ => {}
        }
    }
    if let Some((peer, _)) = refusals.iter().find(|(_, code)| *code == RefusalCode::Running) {
        return Err(StartError::Running { peer: *peer });
    }
    let vectors = vectors.iter().map(|(peer, vector)| (*peer, vector));
    let ahead = || furthest_ahead(vectors, &VersionVector::new());
    let donor = initial_donor(&refusals).or_else(ahead).or(too_old);
    Ok(donor.map(PendingTransfer::new))
}

/// Returns the peer's last answer within `wait`. Retries if the peer is not listening, since it may be
/// starting too, or if it reports a duplicate, since old frames may be in transit. A failed
/// connection does not replace an answer.
async fn query_peer(
    link: &Link,
    hello: &Hello,
    wait: Duration,
) -> Option<Result<Welcome, ConnectionError>> {
    let mut last_answer = None;
    let attempts = async {
        loop {
            let answer = dial(&link.endpoint, hello.clone(), link.peer, wait).await;
            let may_change = answer.as_ref().is_err_and(|error| {
                error.is_unreachable()
                    || matches!(error, ConnectionError::Refused { code: RefusalCode::Running, .. })
            });
            if matches!(
                answer,
                Ok(_) | Err(ConnectionError::Refused { .. } | ConnectionError::TooOld(_))
            ) {
                last_answer = Some(answer.map(|(_, _, welcome)| welcome));
            }
            if !may_change {
                return;
            }
            sleep(REDIAL_INTERVAL).await;
        }
    };
    timeout(wait, attempts).await.ok();
    last_answer
}
