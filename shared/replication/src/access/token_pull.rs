//! A region copies each peer's tokens page by page. A restored region learns here when it has caught up.
//!
//! A restored peer may hold tokens that were revoked since, so only its revocations are taken. A peer that lacks
//! this region's tokens has lost its directory, and with it any revocation, so it vouches for nothing.

use std::collections::BTreeSet;

use super::{Token, TokenId, TokenPage};

/// A position in the changes of a peer's tokens. The default is before all.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct TokenCursor {
    /// The random number of the peer's process. Another process answers from the start.
    pub process: u64,
    /// The last revision received.
    pub revision: u64,
}

/// The progress of copying one peer's tokens.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PeerTokens {
    /// The last page has not arrived.
    Missing,
    /// All have arrived, but the peer may itself lack revocations.
    Outdated,
    /// All have arrived from a peer that honours them, and that knows those of this region.
    Current,
}

/// The copying of one peer's tokens.
#[derive(Clone, Debug)]
pub struct TokenPull {
    cursor: TokenCursor,
    was_outdated: bool,
    /// The restored tokens that the peer has not named yet.
    unconfirmed: BTreeSet<TokenId>,
}

impl PeerTokens {
    /// Returns true if a restored region may honour its tokens again: it knows as much as a peer that does, or
    /// as much as all members together.
    pub fn suffice(peers: &[Self]) -> bool {
        peers.contains(&Self::Current) || !peers.contains(&Self::Missing)
    }
}

impl TokenPull {
    /// `restored` are the tokens that this region would honour if it were not outdated.
    pub fn new(restored: impl Iterator<Item = TokenId>) -> Self {
        Self {
            cursor: TokenCursor::default(),
            was_outdated: false,
            unconfirmed: restored.collect(),
        }
    }

    /// Returns the position to ask for.
    pub fn cursor(&self) -> TokenCursor {
        self.cursor
    }

    /// Takes a page of the peer's `process`. Returns the records to join, and the progress once they are joined.
    pub fn receive(
        &mut self,
        process: u64,
        is_outdated: bool,
        TokenPage { mut tokens, revision, is_last }: TokenPage,
    ) -> (Vec<Token>, PeerTokens) {
        // Once the peer has caught up, the tokens that were skipped hold.
        let must_repeat = core::mem::replace(&mut self.was_outdated, is_outdated) && !is_outdated;
        self.cursor = TokenCursor { process, revision: if must_repeat { 0 } else { revision } };
        tokens.retain(|token| {
            self.unconfirmed.remove(&token.id);
            !is_outdated || token.issued.is_none()
        });
        let progress = if must_repeat || !is_last {
            PeerTokens::Missing
        } else if is_outdated || !self.unconfirmed.is_empty() {
            PeerTokens::Outdated
        } else {
            PeerTokens::Current
        };
        (tokens, progress)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_restored_region_needs_one_current_peer_or_all_members() {
        use PeerTokens::{Current, Missing, Outdated};
        assert!(PeerTokens::suffice(&[]) && PeerTokens::suffice(&[Missing, Current]));
        assert!(PeerTokens::suffice(&[Outdated, Outdated]));
        assert!(!PeerTokens::suffice(&[Outdated, Missing]));
    }

    #[test]
    fn only_a_peer_that_knows_the_restored_tokens_vouches_for_them() {
        let mut pull = TokenPull::new([TokenId(1)].into_iter());
        let mut receive = |is_outdated, tokens| {
            let (_, progress) =
                pull.receive(7, is_outdated, TokenPage { tokens, revision: 3, is_last: true });
            (progress, pull.cursor().revision)
        };
        assert_eq!(receive(false, Vec::new()), (PeerTokens::Outdated, 3));
        assert_eq!(receive(true, vec![Token::revocation(TokenId(1))]), (PeerTokens::Outdated, 3));
        assert_eq!(receive(false, Vec::new()), (PeerTokens::Missing, 0));
        assert_eq!(receive(false, Vec::new()), (PeerTokens::Current, 3));
    }
}
