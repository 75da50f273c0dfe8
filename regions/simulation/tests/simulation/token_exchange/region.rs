//! A model of a region's tokens. It calls the production set and formats as `tombolo_region::Tokens` does.

use std::collections::BTreeMap;

use tombolo_protocol::{TokenFile, TokenReply};
use tombolo_replication::access::{PeerTokens, Secret, Token, TokenCursor, TokenPull, TokenSet};

/// One process of a region.
pub(crate) struct Region {
    pub(crate) set: TokenSet,
    pub(crate) is_outdated: bool,
    process: u64,
    peers: BTreeMap<usize, (TokenPull, PeerTokens)>,
}

impl Region {
    pub(crate) fn start(
        file: &[u8],
        process: u64,
        peers: impl Iterator<Item = usize>,
        now_ms: u64,
    ) -> Self {
        let TokenFile { is_outdated, tokens } = TokenFile::decode(file).unwrap();
        let set = TokenSet::default().joined(&tokens, now_ms).unwrap_or_default();
        let restored =
            set.iter().filter(|it| is_outdated && it.issued.is_some() && !it.has_expired(now_ms));
        let pull = TokenPull::new(restored.map(|it| it.id));
        let peers = peers.map(|peer| (peer, (pull.clone(), PeerTokens::Missing))).collect();
        Self { set, is_outdated, process, peers }
    }

    pub(crate) fn cursor(&self, peer: usize) -> TokenCursor {
        self.peers[&peer].0.cursor()
    }

    pub(crate) fn honours(&self, secret: &Secret, now_ms: u64) -> bool {
        !self.is_outdated && self.set.check(secret, now_ms).is_ok()
    }

    pub(crate) fn join(&mut self, tokens: &[Token], now_ms: u64) {
        if let Some(set) = self.set.joined(tokens, now_ms) {
            self.set = set;
        }
    }

    pub(crate) fn file(&self) -> Vec<u8> {
        let tokens = self.set.iter().cloned().collect();
        TokenFile { is_outdated: self.is_outdated, tokens }.encode().unwrap()
    }

    pub(crate) fn answer(&self, cursor: TokenCursor) -> TokenReply {
        let revision = if cursor.process == self.process { cursor.revision } else { 0 };
        let page = self.set.page(revision);
        TokenReply { process: self.process, is_outdated: self.is_outdated, page }
    }

    /// Returns true if the peer has more.
    pub(crate) fn receive(&mut self, peer: usize, reply: TokenReply, now_ms: u64) -> bool {
        let (pull, known) = self.peers.get_mut(&peer).unwrap();
        let (tokens, progress) = pull.receive(reply.process, reply.is_outdated, reply.page);
        if progress != PeerTokens::Missing {
            *known = progress;
        }
        self.join(&tokens, now_ms);
        let results: Vec<_> = self.peers.values().map(|(_, known)| *known).collect();
        self.is_outdated &= !PeerTokens::suffice(&results);
        progress == PeerTokens::Missing
    }
}
