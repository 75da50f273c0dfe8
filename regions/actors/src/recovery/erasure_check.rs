//! A region asks the members of a space before it erases its copy.
//!
//! Its own list may come from a backup that is older than its return to the space. And if an operator has removed it,
//! it may hold writes that no member has. After a fork, a member has other changes under the same dots, so its vector
//! counts only up to the fork.

use core::time::Duration;

use futures_util::future::join_all;
use tokio::time::timeout;
use tombolo_causality::{Incarnation, RegionId, ReplicaId, VersionVector};
use tombolo_protocol::Purpose;
use tombolo_replication::StartRecord;
use tombolo_replication::fork::{StartIds, fork_points, start_ids};
use tombolo_replication::space::{CopyState, Space};
use tombolo_settings::Settings;
use tombolo_tls::Tls;

use crate::peers::connection::ConnectionError;
use crate::peers::endpoint::PeerEndpoint;
use crate::peers::handshake::hello;
use crate::recovery::forks::HistoryClient;
use crate::recovery::stopped_region::StoppedRegion;
use crate::status::spaces::KnownSpaces;

/// The members' answers to a region that is about to erase its copy.
#[derive(Debug, Default)]
pub struct ErasureAnswers {
    /// The changes of the members that confirm that the region has left, if any does.
    pub held: Option<VersionVector>,
    /// The other members, each with the cause.
    pub missing: Vec<(RegionId, String)>,
}

impl ErasureAnswers {
    /// Asks every region that holds `space`. `settings` are those of the space, and `stores` hold the region's copy.
    pub async fn ask(
        settings: &Settings,
        space: &Space,
        stores: &[StoppedRegion],
        known: &KnownSpaces,
        tls: &Tls,
    ) -> Self {
        let histories: Vec<_> = stores.iter().map(OwnHistory::of).collect();
        let wait = settings.replication.dial_timeout;
        let own = ReplicaId::new(settings.region.name, Incarnation(0));
        let hello = hello(settings.cluster.id.as_str(), own, VersionVector::new(), Purpose::Erase);
        let ask = async |member| {
            let address = known.addresses.get(&member).ok_or("it has no address")?;
            let endpoint = PeerEndpoint::new(address.host(), address.port(), tls.clone())
                .in_space(settings.space);
            let client = HistoryClient::connect(&endpoint, hello.clone(), member, wait).await;
            let client = client.map_err(|error| error.to_string())?;
            held_by(client, &histories, wait).await.map_err(|error| error.to_string())
        };
        let holds = |state: CopyState| state.runs() && state != CopyState::Joining;
        let members = space.copies.iter().filter(|copy| holds(copy.state)).map(|copy| copy.region);
        let mut answers = Self::default();
        for (member, answer) in members.clone().zip(join_all(members.map(ask)).await) {
            match answer {
                Ok(vector) => answers.held.get_or_insert_default().join(&vector),
                Err(cause) => answers.missing.push((member, cause)),
            }
        }
        answers
    }
}

/// Returns the changes of a member, without those of another history of this region.
async fn held_by(
    mut member: HistoryClient,
    histories: &[OwnHistory],
    wait: Duration,
) -> Result<VersionVector, ConnectionError> {
    let mut held = member.welcome.vector.clone();
    if member.welcome.protocol >= StartRecord::PROTOCOL_MIN {
        let starts =
            timeout(wait, member.starts()).await.map_err(|_| ConnectionError::Silent)??;
        for history in histories {
            history.cut_at_forks(&mut held, &starts);
        }
    }
    Ok(held)
}

/// The changes of one store, and the starts of its own region.
struct OwnHistory {
    vector: VersionVector,
    starts: StartIds,
}

impl OwnHistory {
    fn of(store: &StoppedRegion) -> Self {
        let mut starts = start_ids(store.view.catalog().starts());
        starts.retain(|dot, _| dot.replica.region == store.identity.replica.region);
        Self { vector: VersionVector::clone(store.view.vector()), starts }
    }

    /// Lowers `held`, the vector of a member that knows `starts`, to the points at which the histories fork.
    fn cut_at_forks(&self, held: &mut VersionVector, starts: &StartIds) {
        let mut shared = held.clone();
        shared.meet(&self.vector);
        held.truncate(&fork_points(&self.starts, starts, &shared));
    }
}

#[cfg(test)]
mod tests {
    use tombolo_causality::{Dot, StartId};

    use super::*;

    #[test]
    fn a_members_changes_count_only_up_to_a_start_that_the_copy_lacks() {
        let own = ReplicaId::new(RegionId::new("a").unwrap(), Incarnation(1));
        let vector = |seq| -> VersionVector { [(own, seq)].into_iter().collect() };
        let history = OwnHistory { vector: vector(9), starts: StartIds::new() };
        for (started_at, counted) in [(5, 4), (10, 12)] {
            let starts = StartIds::from([(Dot::new(own, started_at), StartId::from_random(7))]);
            let mut held = vector(12);
            history.cut_at_forks(&mut held, &starts);
            assert_eq!(held, vector(counted));
        }
    }
}
