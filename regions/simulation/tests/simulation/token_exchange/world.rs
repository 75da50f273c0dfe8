//! The regions of one seed, with their clients, clocks, disks and network. Beside them stands the record of
//! what each region must know.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use tombolo_causality::RegionId;
use tombolo_protocol::{TokenFile, TokenReply, TokenRequest};
use tombolo_replication::access::{
    Grants, Issued, Principal, RequestLimits, Secret, Token, TokenId, TokenSet,
};
use tombolo_simulation::Random;

use super::region::Region;
use super::{TokenBug, TokenViolation};

const DAY_MS: u64 = 24 * 60 * 60 * 1_000;

/// A token's id, and true if the event is its revocation.
pub(crate) type TokenEvent = (TokenId, bool);

/// A region's file, with the events that the region had heard when it wrote it.
#[derive(Clone)]
pub(crate) struct Image {
    pub(crate) file: Vec<u8>,
    pub(crate) heard: BTreeSet<TokenEvent>,
    pub(crate) is_outdated: bool,
}

pub(crate) struct TokenMachine {
    pub(crate) region: Region,
    pub(crate) disk: Image,
    pub(crate) heard: BTreeSet<TokenEvent>,
    /// True from a restore until a peer's last page arrives.
    pub(crate) is_behind: bool,
    backup: Image,
    /// The lead of its clock, up to three days.
    skew_ms: u64,
    /// The calls that are acknowledged once the file is written.
    waiting: Vec<TokenEvent>,
    /// The number of the pull that awaits each peer's answer.
    pulls: BTreeMap<usize, u64>,
    /// The regions that have been outdated at the same time as this one.
    outdated_with: BTreeSet<usize>,
}

#[derive(Clone)]
struct Message {
    from: usize,
    to: usize,
    call: u64,
    is_reply: bool,
    body: Vec<u8>,
}

pub(crate) struct TokenWorld {
    pub(crate) random: Random,
    pub(crate) machines: Vec<TokenMachine>,
    /// Every token ever made, with its end. Its id is its index.
    pub(crate) issued: Vec<(Secret, Option<u64>)>,
    pub(crate) acknowledged: BTreeSet<TokenEvent>,
    /// The tokens whose revocation has been on all disks at once.
    pub(crate) settled: BTreeSet<TokenId>,
    /// The rare states that this world has been in.
    pub(crate) reached: BTreeSet<&'static str>,
    bug: Option<TokenBug>,
    now_ms: u64,
    messages: Vec<Message>,
    /// The directions in which messages are lost.
    cuts: BTreeSet<(usize, usize)>,
}

impl TokenWorld {
    pub(crate) fn new(seed: u64, bug: Option<TokenBug>) -> Self {
        let mut random = Random::new(seed);
        let count = 2 + usize::try_from(random.below(3)).unwrap();
        let file = TokenFile::default().encode().unwrap();
        let empty = Image { file, heard: BTreeSet::new(), is_outdated: false };
        let machine = |own| TokenMachine {
            region: Region::start(&empty.file, random.next_u64(), others(count, own), 0),
            disk: empty.clone(),
            heard: BTreeSet::new(),
            is_behind: false,
            backup: empty.clone(),
            skew_ms: random.below(3 * DAY_MS),
            waiting: Vec::new(),
            pulls: BTreeMap::new(),
            outdated_with: BTreeSet::new(),
        };
        Self {
            machines: (0..count).map(machine).collect(),
            random,
            issued: Vec::new(),
            acknowledged: BTreeSet::new(),
            settled: BTreeSet::new(),
            reached: BTreeSet::new(),
            bug,
            now_ms: 0,
            messages: Vec::new(),
            cuts: BTreeSet::new(),
        }
    }

    pub(crate) fn clock_ms(&self, at: usize) -> u64 {
        self.now_ms + self.machines[at].skew_ms
    }

    /// Makes one random move of a client, a region or a fault.
    pub(crate) fn step(&mut self) -> Result<(), TokenViolation> {
        let count = self.machines.len();
        let at = self.index(count);
        let peer = (at + 1 + self.index(count - 1)) % count;
        match self.random.below(100) {
            0..4 => self.create(at, 1),
            4..8 => self.revoke(at),
            8..28 => self.pull(at, peer),
            28..40 => self.store(at),
            40 => self.restart(at),
            41 => self.machines[at].backup = self.machines[at].image(),
            42 => self.restore(at),
            43 => self.now_ms += self.random.below(10 * DAY_MS),
            44 => self.cuts.extend([(at, peer)]),
            45 => self.cuts.extend([(at, peer), (peer, at)]),
            46..48 => self.cuts.retain(|(from, to)| *from != at && *to != at),
            _ if self.messages.is_empty() => {}
            fate => {
                let nth = self.index(self.messages.len());
                let message = self.messages.swap_remove(nth);
                let is_lost = fate < 52 || self.cuts.contains(&(message.from, message.to));
                if fate >= 95 {
                    self.messages.push(message.clone());
                }
                if !is_lost {
                    return self.deliver(&message);
                }
            }
        }
        self.check_region(at)
    }

    /// Ends all faults. One round ends every restore, and two more bring every record everywhere.
    pub(crate) fn heal(&mut self) -> Result<(), TokenViolation> {
        let count = self.machines.len();
        self.deliver_all()?;
        for at in (0..3).flat_map(|_| 0..count) {
            self.store(at);
            others(count, at).for_each(|peer| self.pull(at, peer));
            self.deliver_all()?;
        }
        Ok(())
    }

    /// Creates `count` tokens. Only the first is pushed.
    pub(crate) fn create(&mut self, at: usize, count: usize) {
        let tokens: Vec<_> = (0..count).map(|_| self.issue(at)).collect();
        self.publish(at, &tokens);
    }

    fn issue(&mut self, at: usize) -> Token {
        let id = TokenId(self.issued.len() as u64);
        let at_ms = self.clock_ms(at);
        let secret = Secret::new(id, self.random.bytes(32).try_into().unwrap());
        let expires_at_ms = self.random.one_in(2).then(|| at_ms + self.random.below(10 * DAY_MS));
        let name = id.0.to_string();
        let limits = RequestLimits::default();
        let principal = Arc::new(Principal { id: name.clone(), name, grants: Grants::ALL, limits });
        let hash = secret.hash().into();
        let region = RegionId::new(&format!("r{at}")).unwrap();
        self.issued.push((secret, expires_at_ms));
        Token { id, expires_at_ms, issued: Some(Issued { hash, at_ms, region, principal }) }
    }

    /// Revokes any token, even one that the region has not heard of.
    fn revoke(&mut self, at: usize) {
        let id = TokenId(self.random.below(self.issued.len() as u64));
        if self.machines[at].region.set.get(id).is_none() {
            self.reached.insert("revocation of an unknown token");
        }
        self.publish(at, &[Token::revocation(id)]);
    }

    fn publish(&mut self, from: usize, tokens: &[Token]) {
        self.join(from, tokens);
        self.machines[from].waiting.extend(tokens.iter().map(event_of));
        let body = TokenRequest::Push(tokens[0].clone()).encode().unwrap();
        let push = |to| Message { from, to, call: 0, is_reply: false, body: body.clone() };
        self.messages.extend(others(self.machines.len(), from).map(push));
    }

    fn join(&mut self, at: usize, tokens: &[Token]) {
        let now_ms = self.clock_ms(at);
        let TokenMachine { region, heard, .. } = &mut self.machines[at];
        let before = region.set.iter().len();
        region.join(tokens, now_ms);
        heard.extend(tokens.iter().map(event_of));
        if region.set.iter().len() < before {
            self.reached.insert("expired token forgotten");
        }
    }

    /// Asks for the next page. An earlier pull has then timed out.
    fn pull(&mut self, from: usize, to: usize) {
        let call = self.random.next_u64();
        let machine = &mut self.machines[from];
        machine.pulls.insert(to, call);
        let body = TokenRequest::Pull(machine.region.cursor(to)).encode().unwrap();
        self.messages.push(Message { from, to, call, is_reply: false, body });
    }

    fn deliver_all(&mut self) -> Result<(), TokenViolation> {
        while let Some(message) = self.messages.pop() {
            self.deliver(&message)?;
        }
        Ok(())
    }

    fn deliver(&mut self, message: &Message) -> Result<(), TokenViolation> {
        let Message { from, to, call, is_reply, ref body } = *message;
        if !is_reply {
            match TokenRequest::decode(body).unwrap() {
                TokenRequest::Push(token) => self.join(to, &[token]),
                TokenRequest::Pull(cursor) => {
                    let body = self.machines[to].region.answer(cursor).encode().unwrap();
                    self.messages.push(Message { from: to, to: from, call, is_reply: true, body });
                    return Ok(());
                }
            }
        } else if self.machines[to].pulls.get(&from) == Some(&call) {
            self.receive(to, from, TokenReply::decode(body).unwrap());
        }
        self.check_region(to)
    }

    fn receive(&mut self, at: usize, peer: usize, mut reply: TokenReply) {
        let now_ms = self.clock_ms(at);
        let is_last = reply.page.is_last;
        let machine = &mut self.machines[at];
        machine.pulls.remove(&peer);
        // Of a restored peer's events, only revocations count.
        machine
            .heard
            .extend(reply.page.tokens.iter().map(event_of).filter(|it| it.1 || !reply.is_outdated));
        machine.is_behind &= !is_last;
        match self.bug {
            Some(TokenBug::RevocationNotPulled) => {
                reply.page.tokens.retain(|it| it.issued.is_some());
            }
            Some(TokenBug::OutdatedPeerBelieved) => reply.is_outdated = false,
            Some(TokenBug::PageSkipped) if !is_last => {
                reply.page.revision += TokenSet::PAGE_RECORDS_MAX as u64;
            }
            _ => {}
        }
        let was_outdated = machine.region.is_outdated;
        let source = if reply.is_outdated { "caught up with all" } else { "caught up with one" };
        let has_more = machine.region.receive(peer, reply, now_ms);
        if was_outdated && !machine.region.is_outdated {
            self.reached.insert(source);
        }
        if !is_last {
            self.reached.insert("several pages");
        }
        if has_more {
            self.pull(at, peer);
        }
    }

    fn store(&mut self, at: usize) {
        let machine = &mut self.machines[at];
        machine.disk = machine.image();
        if !machine.disk.is_outdated {
            machine.outdated_with.clear();
        }
        self.acknowledged.extend(machine.waiting.drain(..));
        let is_everywhere = |event| self.machines.iter().all(|it| it.disk.heard.contains(event));
        let revocations = self.machines[at].heard.iter().filter(|it| it.1 && is_everywhere(it));
        self.settled.extend(revocations.map(|(id, _)| *id));
    }

    fn restart(&mut self, at: usize) {
        let peers = others(self.machines.len(), at);
        let now_ms = self.clock_ms(at);
        let machine = &mut self.machines[at];
        machine.region = Region::start(&machine.disk.file, self.random.next_u64(), peers, now_ms);
        machine.heard.clone_from(&machine.disk.heard);
        machine.is_behind = machine.disk.is_outdated;
        machine.waiting.clear();
        machine.pulls.clear();
    }

    fn restore(&mut self, at: usize) {
        let TokenMachine { backup, disk, .. } = &mut self.machines[at];
        let mut file = TokenFile::decode(&backup.file).unwrap();
        file.is_outdated = self.bug != Some(TokenBug::BackupNotMarked);
        let file = file.encode().unwrap();
        let heard = backup.heard.clone();
        *disk = Image { file, heard, is_outdated: true };
        self.restart(at);
        // An event is lost with its last durable copy.
        self.acknowledged
            .retain(|event| self.machines.iter().any(|it| it.disk.heard.contains(event)));
        // A region that hears only restored peers may miss what all of them once knew.
        let count = self.machines.len();
        let outdated: Vec<_> =
            (0..count).filter(|it| self.machines[*it].disk.is_outdated).collect();
        for own in &outdated {
            let with = &mut self.machines[*own].outdated_with;
            with.extend(&outdated);
            if with.len() == count {
                self.settled.clear();
            }
        }
    }

    fn index(&mut self, len: usize) -> usize {
        usize::try_from(self.random.below(len as u64)).unwrap()
    }
}

impl TokenMachine {
    fn image(&self) -> Image {
        let Self { region, heard, .. } = self;
        Image { file: region.file(), heard: heard.clone(), is_outdated: region.is_outdated }
    }
}

fn event_of(token: &Token) -> TokenEvent {
    (token.id, token.issued.is_none())
}

fn others(count: usize, own: usize) -> impl Iterator<Item = usize> {
    (0..count).filter(move |peer| *peer != own)
}
