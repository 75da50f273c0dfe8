//! A region asks the members of a space before it erases its copy.
//!
//! Its own list may come from a backup that is older than its return to the space. And if an operator has removed it,
//! it may hold writes that no member has.

use futures_util::future::join_all;
use tombolo_causality::{Incarnation, RegionId, ReplicaId, VersionVector};
use tombolo_protocol::Purpose;
use tombolo_replication::space::{CopyState, Space};
use tombolo_settings::Settings;
use tombolo_tls::Tls;

use crate::peers::endpoint::PeerEndpoint;
use crate::peers::handshake::{dial, hello};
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
    /// Asks every region that holds `space`. `settings` are those of the space.
    pub async fn ask(settings: &Settings, space: &Space, known: &KnownSpaces, tls: &Tls) -> Self {
        let own = ReplicaId::new(settings.region.name, Incarnation(0));
        let hello = hello(settings.cluster.id.as_str(), own, VersionVector::new(), Purpose::Erase);
        let ask = async |member| {
            let address = known.addresses.get(&member).ok_or("it has no address")?;
            let endpoint = PeerEndpoint::new(address.host(), address.port(), tls.clone())
                .in_space(settings.space);
            match dial(&endpoint, hello.clone(), member, settings.replication.dial_timeout).await {
                Ok((_, _, welcome)) => Ok(welcome.vector),
                Err(error) => Err(error.to_string()),
            }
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
