//! The test cluster runs nodes in one thread, simulates disks and cut links, and records every agreed change.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use tombolo_agreement::{
    GroupId, NodeStep, Options, Packet, Proposal, RaftParticipant, RegionFacts, Status, VoterState,
};
use tombolo_causality::{Dot, Incarnation, Partition, RegionId, ReplicaId, VersionVector};

pub(crate) const ELECTION_TICKS: usize = 10;

pub(crate) fn name(region_index: usize) -> RegionId {
    RegionId::new(&format!("r{region_index}")).unwrap()
}

fn region_index(region: RegionId) -> usize {
    region.as_str()[1..].parse().unwrap()
}

#[derive(Default)]
pub(crate) struct Region {
    pub(crate) node: Option<RaftParticipant>,
    pub(crate) disk: VoterState,
    pub(crate) applied: VersionVector,
    pub(crate) status: Status,
    /// The witnesses that it knows.
    witnesses: Vec<RegionId>,
    /// True if the disk completes no sync.
    pub(crate) is_stalled: bool,
    /// The digest of its catalog.
    pub(crate) digest: u64,
    paused: Option<RaftParticipant>,
}

impl Region {
    pub(crate) fn pause(&mut self) {
        self.paused = self.node.take();
    }

    pub(crate) fn resume(&mut self) {
        self.node = self.paused.take();
    }
}

/// A copy of a region's directory.
pub(crate) struct Image {
    disk: VoterState,
    applied: VersionVector,
}

#[derive(Default)]
pub(crate) struct Cluster {
    pub(crate) regions: Vec<Region>,
    pub(crate) members: Vec<usize>,
    witnesses: Vec<usize>,
    pub(crate) cuts: BTreeSet<(usize, usize)>,
    /// Packets with their sender and recipient.
    pub(crate) in_flight: VecDeque<(usize, usize, Packet)>,
    /// True if the test's faults allow two leaders of a term, and two histories.
    pub(crate) may_split: bool,
    nonces: u64,
    /// The call id of each agreed change, by group and change number.
    history: BTreeMap<(GroupId, u64), u64>,
    leaders: BTreeMap<u32, RegionId>,
}

impl Cluster {
    pub(crate) fn new(members: usize, witnesses: usize) -> Self {
        let all = members + witnesses;
        let mut cluster = Self {
            regions: (0..all).map(|_| Region::default()).collect(),
            members: (0..members).collect(),
            witnesses: (members..all).collect(),
            ..Self::default()
        };
        for at in 0..all {
            cluster.regions[at].witnesses = (members..all).map(name).collect();
            cluster.start(at);
        }
        cluster.deliver_all();
        cluster
    }

    fn nonce(&mut self) -> u64 {
        self.nonces += 1_000;
        self.nonces
    }

    pub(crate) fn start(&mut self, at: usize) {
        let region = name(at);
        let nonce = self.nonce();
        let stream =
            ReplicaId { region, incarnation: Incarnation(nonce), partition: Partition::AGREED };
        let options = Options {
            region,
            stream: (!self.witnesses.contains(&at)).then_some(stream),
            witnesses: self.regions[at].witnesses.clone(),
            election_ticks: ELECTION_TICKS,
            nonce,
            recovery_term: u32::try_from(nonce).unwrap(),
            is_confirmed: false,
        };
        self.regions[at].node =
            Some(RaftParticipant::new(options, self.regions[at].disk.clone()).unwrap());
    }

    /// Tells one region, as the list of spaces does.
    pub(crate) fn set_witness(&mut self, at: usize, witness: Option<usize>) {
        let witnesses = Vec::from_iter(witness.map(name));
        self.regions[at].witnesses.clone_from(&witnesses);
        self.with(at, |node| node.set_witnesses(witnesses));
    }

    pub(crate) fn kill(&mut self, at: usize) {
        (self.regions[at].node, self.regions[at].status) = (None, Status::default());
    }

    pub(crate) fn image(&self, at: usize) -> Image {
        Image { disk: self.regions[at].disk.clone(), applied: self.regions[at].applied.clone() }
    }

    /// Stops a region, and replaces its directory.
    pub(crate) fn put_back(&mut self, at: usize, image: &Image) {
        self.kill(at);
        self.regions[at].disk = image.disk.clone();
        self.regions[at].applied = image.applied.clone();
    }

    /// Lets time pass only in one region, until it leads.
    pub(crate) fn elect(&mut self, at: usize) {
        for _ in 0..4 * ELECTION_TICKS {
            self.with(at, RaftParticipant::tick);
            self.deliver_all();
        }
        assert_eq!(self.leader(at), Some(at));
    }

    pub(crate) fn isolate(&mut self, at: usize) {
        self.cuts.extend((0..self.regions.len()).map(|other| (at, other)));
    }

    fn peers(&self, at: usize) -> impl Iterator<Item = usize> + '_ {
        (0..self.regions.len()).filter(move |other| {
            let is_cut = self.cuts.contains(&(at, *other)) || self.cuts.contains(&(*other, at));
            *other != at && !is_cut && self.regions[*other].node.is_some()
        })
    }

    /// Feeds an input to a running node and performs the resulting steps.
    pub(crate) fn with(&mut self, at: usize, input: impl FnOnce(&mut RaftParticipant)) {
        let mut facts =
            RegionFacts { connected: self.peers(at).map(name).collect(), ..RegionFacts::default() };
        let region = &mut self.regions[at];
        if !self.witnesses.contains(&at) {
            facts.members = self.members.iter().map(|it| (name(*it), None)).collect();
            (facts.applied, facts.catalog) = (region.applied.clone(), region.applied.clone());
            facts.digest = region.digest;
            facts.is_ready = self.members.contains(&at);
        }
        let Some(node) = &mut region.node else { return };
        node.observe(facts);
        input(node);
        loop {
            match node.poll().unwrap() {
                NodeStep::Persist(_) if region.is_stalled => return,
                NodeStep::Persist(stored) => {
                    assert!(stored.is_valid(), "{stored:?}");
                    region.disk = *stored;
                    node.synced();
                }
                NodeStep::Proceed(packets, status) => {
                    region.status = *status;
                    for (via, packet) in packets {
                        assert!(packet.is_valid(), "{packet:?}");
                        self.in_flight.push_back((at, region_index(via), packet));
                    }
                    return self.check(at);
                }
            }
        }
    }

    fn check(&mut self, at: usize) {
        if !self.may_split {
            self.assert_one_history(at);
        }
        let Region { status, applied, .. } = &mut self.regions[at];
        if let Some(due) = &status.next_to_apply {
            applied.learn(due.dot);
            self.with(at, |_| {});
        }
    }

    fn assert_one_history(&mut self, at: usize) {
        let status = &self.regions[at].status;
        if let Some(it) = status.leadership {
            assert_eq!(*self.leaders.entry(it.term).or_insert(it.leader), it.leader, "two leaders");
        }
        let Some(snapshot) = &status.snapshot else { return };
        for (number, agreed) in (1..=snapshot.changes).rev().zip(snapshot.recent.iter().rev()) {
            let first = self.history.entry((snapshot.group, number)).or_insert(agreed.call);
            assert_eq!(*first, agreed.call, "two histories");
        }
    }

    pub(crate) fn deliver(&mut self, (from, to, packet): (usize, usize, Packet)) {
        if self.peers(from).any(|peer| peer == to) {
            self.with(to, |node| node.receive(name(from), packet).unwrap());
        }
    }

    /// Delivers all packets without advancing time.
    pub(crate) fn deliver_all(&mut self) {
        (0..self.regions.len()).for_each(|at| self.with(at, |_| {}));
        for _ in 0..100_000 {
            let Some(next) = self.in_flight.pop_front() else { return };
            self.deliver(next);
        }
        unreachable!("the nodes never fall silent");
    }

    /// Ticks every node. Members also replicate their applied changes.
    pub(crate) fn tick(&mut self) {
        for at in 0..self.regions.len() {
            if self.members.contains(&at) && self.regions[at].node.is_some() {
                for peer in self.peers(at).collect::<Vec<_>>() {
                    let theirs = self.regions[peer].applied.clone();
                    self.regions[at].applied.join(&theirs);
                }
            }
            self.with(at, RaftParticipant::tick);
        }
    }

    /// Runs for this many election timeouts.
    pub(crate) fn run(&mut self, timeouts: usize) {
        for _ in 0..timeouts * ELECTION_TICKS {
            self.tick();
            self.deliver_all();
        }
    }

    /// Proposes a change if the region knows a leader. Returns the call id.
    pub(crate) fn propose(&mut self, at: usize) -> u64 {
        let call = self.nonce();
        let basis = self.regions[at].applied.clone();
        if let Some(stream) = self.regions[at].status.stream {
            let dot = Dot::new(stream, basis.get(&stream) + 1);
            let proposal = Proposal { call, dot, basis, hash_before: [0; 16], change: vec![1] };
            self.with(at, |node| node.propose(proposal).unwrap());
        }
        call
    }

    pub(crate) fn knows(&self, at: usize, call: u64) -> bool {
        let snapshot = self.regions[at].status.snapshot.as_ref();
        snapshot.is_some_and(|it| it.recent.iter().any(|agreed| agreed.call == call))
    }

    pub(crate) fn agrees(&mut self, at: usize) -> bool {
        let call = self.propose(at);
        self.deliver_all();
        self.knows(at, call)
    }

    pub(crate) fn leader(&self, at: usize) -> Option<usize> {
        self.regions[at].status.leadership.map(|it| region_index(it.leader))
    }

    pub(crate) fn voters(&self, at: usize) -> Vec<usize> {
        self.regions[at].status.voters().into_iter().map(region_index).collect()
    }
}
