//! The search finds the fork point by comparing running hashes with the members.

use core::time::Duration;
use std::collections::BTreeMap;

use tokio::time::timeout;
use tombolo_causality::{Dot, RegionId, ReplicaId, VersionVector};
use tombolo_protocol::Purpose;
use tombolo_replication::fork::{CommonPoint, Step};
use tombolo_replication::{Member, RunningHash, StreamPosition};
use tombolo_storage::{LogReader, Store, View};
use tombolo_topology::Settings;

use super::NotRecovered;
use super::asking::{Witness, hash_here, lives};
use crate::connection::ConnectionError;
use crate::dialling::hello;
use crate::roster::Roster;

/// The combined result from all members.
#[derive(Debug)]
pub(super) struct Fork {
    /// An incarnation of this region whose history has forked.
    pub(super) from: ReplicaId,
    /// The last sequence shared with the members, for each incarnation of this region.
    pub(super) common: BTreeMap<ReplicaId, u64>,
    /// The join of the members' vectors.
    pub(super) known: VersionVector,
}

/// The members' reports on one incarnation.
#[derive(Clone, Copy, Debug, Default)]
struct Told {
    /// The peer with the longest prefix of the local history, and its last sequence.
    this: Option<(RegionId, u64)>,
    /// The last sequence before another history diverges.
    another: Option<u64>,
}

/// A comparison that a log is too short to decide, after a state transfer or because segments were released.
#[derive(Clone, Copy, Debug)]
struct Untold {
    peer: RegionId,
    life: ReplicaId,
    /// The peer's position in the stream, if it reports one.
    there: Option<StreamPosition>,
    /// The bounds of the possible fork point.
    between: (u64, u64),
}

impl Untold {
    /// Returns true if `other`, whose log is long enough, has the same history up to this peer's position.
    /// The result for `other` then covers this peer too.
    async fn is_told_by(&self, other: &mut Witness, wait: Duration) -> Result<bool, NotRecovered> {
        let Some(there) = self.there else { return Ok(false) };
        let up_to = [Dot::new(self.life, there.seq)];
        let theirs = hashes_of(other, &up_to, wait).await?;
        Ok(theirs == [Some(there.hash)])
    }
}

/// Searches for the fork with all members except those in `without`.
pub(super) async fn find(
    settings: &Settings,
    without: &[RegionId],
    own: ReplicaId,
    (store, view): (&Store, &View),
) -> Result<Fork, NotRecovered> {
    let roster = Roster::new(settings, store.overlay.views());
    let mut asked = roster.peers();
    let is_asked = |region: &&RegionId| asked.iter().any(|member| member.region == **region);
    if let Some(region) = without.iter().find(|region| !is_asked(region)) {
        return Err(NotRecovered::NoSuchMember { region: *region });
    }
    asked.retain(|member| !without.contains(&member.region));
    if asked.is_empty() {
        return Err(NotRecovered::NobodyAsked { own });
    }
    let (mut told, mut known) = (BTreeMap::<_, Told>::new(), VersionVector::new());
    let wait = settings.replication.identity_check;
    let call = async |member: &Member| {
        let peer = member.region;
        let unanswered = |because| NotRecovered::Unanswered { peer, because };
        let address = roster.address(member);
        let (host, port) = address.ok_or_else(|| unanswered("it has no address".to_owned()))?;
        let vector = (**view.vector()).clone();
        let hello = hello(settings.cluster.id.as_str(), own, vector, Purpose::Identify);
        let called = timeout(wait, Witness::call(hello, peer, (&host, port))).await;
        let called = called.unwrap_or(Err(ConnectionError::Silent));
        called.map_err(|error| unanswered(error.to_string()))
    };
    let mut untold = Vec::new();
    for member in &asked {
        let witness = call(member).await?;
        known.join(&witness.welcome.vector);
        let mut comparing = Comparing { witness, wait, log: store.reader.log() };
        for (life, here) in lives(view, own.region) {
            let compared = comparing.compare((life, here), told.entry(life).or_default()).await;
            match compared {
                Err(NotRecovered::LogTooShort { from, to, .. }) => {
                    untold.push(comparing.untold(life, (from, to)).await?);
                }
                compared => compared?,
            }
        }
    }
    for one in &untold {
        let tells = |member: &&Member| {
            let mut of_it = untold.iter().filter(|other| other.life == one.life);
            of_it.all(|other| other.peer != member.region)
        };
        let mut is_told = false;
        for member in asked.iter().filter(tells) {
            is_told = is_told || one.is_told_by(&mut call(member).await?, wait).await?;
        }
        if !is_told {
            let (from, to) = one.between;
            return Err(NotRecovered::LogTooShort { peer: one.peer, from, to });
        }
    }
    for Told { this, another } in told.values() {
        if let (Some((peer, seq)), Some(common)) = (*this, *another)
            && seq > common
        {
            return Err(NotRecovered::Split { peer, seq });
        }
    }
    let forked = told.iter().find(|(_, told)| told.another.is_some());
    let from = forked.map(|(life, _)| *life).ok_or(NotRecovered::NotForked { own })?;
    let common = |told: Told| told.another.or(told.this.map(|(_, seq)| seq)).unwrap_or_default();
    let common = told.into_iter().map(|(life, told)| (life, common(told))).collect();
    Ok(Fork { from, common, known })
}

/// A comparison of one peer's history with the local one.
struct Comparing {
    witness: Witness,
    /// The timeout for each answer.
    wait: Duration,
    log: LogReader,
}

impl Comparing {
    async fn compare(
        &mut self,
        life: (ReplicaId, StreamPosition),
        told: &mut Told,
    ) -> Result<(), NotRecovered> {
        let both = self.witness.both_know(life.0, life.1);
        if both == 0 || self.is_same(life, both).await? {
            if told.this.is_none_or(|(_, most)| most < both) {
                told.this = Some((self.witness.peer, both));
            }
            return Ok(());
        }
        let mut search = CommonPoint::before(both);
        let common = loop {
            match search.step() {
                Step::Ask(seq) => {
                    let (ours, theirs) = self.hashes(life, seq).await?;
                    search.told(seq, ours, theirs);
                }
                Step::Found(common) => break common,
                Step::Untold { from, to } => return Err(self.too_short(from, to)),
            }
        };
        told.another = Some(told.another.map_or(common, |least| least.min(common)));
        Ok(())
    }

    async fn is_same(
        &mut self,
        life: (ReplicaId, StreamPosition),
        seq: u64,
    ) -> Result<bool, NotRecovered> {
        match self.hashes(life, seq).await? {
            (Some(ours), Some(theirs)) => Ok(ours == theirs),
            _ => Err(self.too_short(0, seq)),
        }
    }

    fn too_short(&self, from: u64, to: u64) -> NotRecovered {
        NotRecovered::LogTooShort { peer: self.witness.peer, from, to }
    }

    /// Returns the local and the remote running hash at `seq`.
    async fn hashes(
        &mut self,
        life: (ReplicaId, StreamPosition),
        seq: u64,
    ) -> Result<(Option<RunningHash>, Option<RunningHash>), NotRecovered> {
        let ours = hash_here(&mut self.log, life, seq)?;
        let theirs = hashes_of(&mut self.witness, &[Dot::new(life.0, seq)], self.wait).await?;
        Ok((ours, theirs.into_iter().flatten().next()))
    }

    /// Records the peer's last position in a stream whose comparison was inconclusive.
    async fn untold(
        &mut self,
        life: ReplicaId,
        between: (u64, u64),
    ) -> Result<Untold, NotRecovered> {
        let peer = self.witness.peer;
        let seq = self.witness.knows(&life);
        let theirs = hashes_of(&mut self.witness, &[Dot::new(life, seq)], self.wait).await?;
        let there = theirs.into_iter().flatten().next().map(|hash| StreamPosition { seq, hash });
        Ok(Untold { peer, life, there, between })
    }
}

/// Requests running hashes from a peer.
async fn hashes_of(
    witness: &mut Witness,
    up_to: &[Dot],
    wait: Duration,
) -> Result<Vec<Option<RunningHash>>, NotRecovered> {
    let peer = witness.peer;
    let answered = timeout(wait, witness.hashes(up_to)).await;
    let answered = answered.unwrap_or(Err(ConnectionError::Silent));
    answered.map_err(|error| NotRecovered::Unanswered { peer, because: error.to_string() })
}

#[cfg(test)]
mod tests {
    use core::time::Duration;

    use tokio::io::{duplex, split};
    use tombolo_causality::Incarnation;
    use tombolo_protocol::{Frame, Welcome};

    use super::*;
    use crate::connection::{FrameReader, FrameWriter, HELLO_BYTES_MAX};

    const WAIT: Duration = Duration::from_secs(5);

    /// Checks whether a member with the hash `ours` at change 7, after a state transfer, is covered by a
    /// member whose log has `theirs`.
    async fn is_told(ours: u8, theirs: Option<u8>) -> bool {
        let [life, peer] = ["a", "b"].map(|name| {
            let region = RegionId::new(name).unwrap();
            ReplicaId::new(region, Incarnation(1))
        });
        let hash = |byte| RunningHash([byte; 16]);
        let (here, there) = duplex(1 << 10);
        let ((reading, writing), (asked, answering)) = (split(here), split(there));
        let welcome = Welcome {
            replica: peer,
            protocol: 1,
            vector: [(life, 9)].into_iter().collect(),
            cut: VersionVector::new(),
            yours: StreamPosition::default(),
            knows_others: false,
        };
        let (reader, writer) =
            (FrameReader::new(Box::new(reading)), FrameWriter::new(Box::new(writing)));
        let mut other = Witness::met(peer, welcome, (reader, writer));
        let there = Some(StreamPosition { seq: 7, hash: hash(ours) });
        let untold = Untold { peer: life.region, life, there, between: (0, 7) };
        let answers = async {
            let (mut asked, mut answering) =
                (FrameReader::new(Box::new(asked)), FrameWriter::new(Box::new(answering)));
            let question = asked.read(HELLO_BYTES_MAX, WAIT).await.unwrap();
            assert_eq!(question, Frame::AskHistory { origin: life, seq: 7 });
            answering.write(&Frame::History { seq: 7, hash: theirs.map(hash) }).await.unwrap();
        };
        tokio::join!(untold.is_told_by(&mut other, WAIT), answers).0.unwrap()
    }

    #[tokio::test]
    async fn who_has_caught_up_by_state_knows_the_history_that_another_log_tells() {
        assert!(is_told(1, Some(1)).await);
        assert!(!is_told(1, Some(2)).await);
        assert!(!is_told(1, None).await);
    }
}
