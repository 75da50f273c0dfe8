//! The token set is a state-based CRDT: a two-phase set, in which a revocation always wins.
//!
//! It stays outside the log, so a revocation waits for no backlog, no majority and no disk. Each change of a
//! record gets the set's next revision, and a peer asks for the records after the last one that it has.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::{Principal, Secret, Token, TokenId, TokenRefusal};

/// All tokens and revocations that a region knows.
#[derive(Clone, Debug, Default)]
pub struct TokenSet {
    records: BTreeMap<TokenId, (u64, Token)>,
    revision: u64,
}

/// The records that changed after some revision, the earliest first.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TokenPage {
    /// The records.
    pub tokens: Vec<Token>,
    /// The revision after which the next page begins.
    pub revision: u64,
    /// True if no record changed later.
    pub is_last: bool,
}

impl TokenSet {
    /// The most tokens that are valid at once.
    pub const TOKENS_MAX: usize = 10_000;
    /// The most records, with those of revoked and expired tokens.
    pub const RECORDS_MAX: usize = 100_000;
    /// The most bytes of all records' grants. It keeps the file of tokens readable.
    pub const GRANT_BYTES_MAX: usize = 512 << 20;
    /// The most bytes of one page's grants. The page then fits the smallest frame.
    const PAGE_GRANT_BYTES_MAX: usize = 1 << 20;
    /// The most records of one page.
    pub const PAGE_RECORDS_MAX: usize = 256;
    /// The time for which an expired token is kept, so that no slightly wrong clock forgets a revocation.
    pub const EXPIRED_KEPT_MS: u64 = 7 * 24 * 60 * 60 * 1_000;

    /// Returns the number of changes so far. It is meaningless in another process.
    pub fn revision(&self) -> u64 {
        self.revision
    }

    /// Iterates over all records, by id.
    pub fn iter(&self) -> impl ExactSizeIterator<Item = &Token> {
        self.records.values().map(|(_, token)| token)
    }

    /// Returns the record of `id`.
    pub fn get(&self, id: TokenId) -> Option<&Token> {
        self.records.get(&id).map(|(_, token)| token)
    }

    /// Returns the principal that `secret` proves at `now_ms`.
    pub fn check(&self, secret: &Secret, now_ms: u64) -> Result<&Arc<Principal>, TokenRefusal> {
        self.get(secret.id()).ok_or(TokenRefusal::Unknown)?.check(secret, now_ms)
    }

    /// Counts the tokens that are neither revoked nor expired at `now_ms`.
    pub fn count_valid(&self, now_ms: u64) -> usize {
        self.iter().filter(|token| token.issued.is_some() && !token.has_expired(now_ms)).count()
    }

    /// Returns true if another token may be issued at `now_ms`.
    pub fn has_room(&self, now_ms: u64) -> bool {
        self.count_valid(now_ms) < Self::TOKENS_MAX
            && self.records.len() < Self::RECORDS_MAX
            && self.iter().map(Token::grant_bytes).sum::<usize>() < Self::GRANT_BYTES_MAX
    }

    /// Returns the set with `tokens` joined in, or `None` if they bring nothing new. The result lacks the
    /// records that expired long before `now_ms`.
    pub fn joined(&self, tokens: &[Token], now_ms: u64) -> Option<Self> {
        let is_kept =
            |token: &Token| !token.has_expired(now_ms.saturating_sub(Self::EXPIRED_KEPT_MS));
        let news = |set: &Self, token: &Token| match set.get(token.id) {
            Some(known) => Some(known.join(token)).filter(|joined| joined != known),
            None => is_kept(token).then(|| token.clone()),
        };
        tokens.iter().find_map(|token| news(self, token))?;
        let mut next = self.clone();
        for token in tokens {
            if let Some(joined) = news(&next, token) {
                next.revision += 1;
                next.records.insert(token.id, (next.revision, joined));
            }
        }
        next.records.retain(|_, (_, token)| is_kept(token));
        Some(next)
    }

    /// Returns the first records that changed after `revision`.
    pub fn page(&self, revision: u64) -> TokenPage {
        let mut later = Vec::new();
        if revision < self.revision {
            later.extend(self.records.values().filter(|(changed, _)| *changed > revision));
            later.sort_unstable_by_key(|(changed, _)| *changed);
        }
        let mut bytes = 0;
        let fitting = later.iter().take(Self::PAGE_RECORDS_MAX).take_while(|(_, token)| {
            bytes += token.grant_bytes();
            bytes <= Self::PAGE_GRANT_BYTES_MAX
        });
        let count = fitting.count();
        let next = later.get(count).map(|(changed, _)| changed - 1);
        later.truncate(count);
        TokenPage {
            tokens: later.into_iter().map(|(_, token)| token.clone()).collect(),
            revision: next.unwrap_or(self.revision),
            is_last: next.is_none(),
        }
    }
}

#[cfg(test)]
mod tests {
    use tombolo_causality::RegionId;

    use super::*;
    use crate::access::{Grant, Grants, Issued, RequestLimits};

    fn secret(id: u64) -> Secret {
        Secret::new(TokenId(id), [7; 32])
    }

    fn token(id: u64, expires_at_ms: Option<u64>) -> Token {
        let name = id.to_string();
        let limits = RequestLimits::default();
        let principal = Arc::new(Principal { id: name.clone(), name, grants: Grants::ALL, limits });
        let hash = secret(id).hash().into();
        let region = RegionId::new("a").unwrap();
        let issued = Some(Issued { hash, at_ms: 0, region, principal });
        Token { id: TokenId(id), expires_at_ms, issued }
    }

    fn set(tokens: &[Token]) -> TokenSet {
        let join =
            |set: TokenSet, token| set.joined(core::slice::from_ref(token), 0).unwrap_or(set);
        tokens.iter().fold(TokenSet::default(), join)
    }

    #[test]
    fn a_secret_proves_its_principal_until_it_expires() {
        let set = set(&[token(1, Some(10))]);
        let check = |secret, now_ms| set.check(&secret, now_ms).map(|it| it.name.clone());
        assert_eq!(check(secret(1), 9), Ok("1".to_owned()));
        assert_eq!(check(secret(1), 10), Err(TokenRefusal::Expired));
        assert_eq!(check(secret(2), 9), Err(TokenRefusal::Unknown));
        assert_eq!(check(Secret::new(TokenId(1), [8; 32]), 9), Err(TokenRefusal::Unknown));
    }

    #[test]
    fn a_revocation_wins_in_every_order() {
        let records = [token(1, Some(10)), Token::revocation(TokenId(1))];
        for order in [[0, 1, 0], [1, 0, 0], [1, 1, 0], [0, 0, 1], [1, 0, 1]] {
            let set = set(&order.map(|nth| records[nth].clone()));
            assert_eq!(set.check(&secret(1), 0).err(), Some(TokenRefusal::Revoked));
            assert_eq!(set.get(TokenId(1)).unwrap().expires_at_ms, Some(10), "{order:?}");
            assert!(set.joined(&records, 0).is_none());
        }
    }

    #[test]
    fn pages_bring_every_change_once() {
        let tokens: Vec<_> = (0..600).rev().map(|id| token(id, None)).collect();
        let source = TokenSet::default().joined(&tokens, 0).unwrap();
        let mut copied = Vec::new();
        let mut revision = 0;
        let mut pages = Vec::new();
        for _ in 0..4 {
            let page = source.page(revision);
            pages.push((page.tokens.len(), page.is_last));
            copied.extend(page.tokens);
            revision = page.revision;
        }
        assert_eq!(pages, [(256, false), (256, false), (88, true), (0, true)]);
        assert_eq!(copied, tokens);
        let revoked = [Token::revocation(TokenId(599))];
        assert_eq!(source.joined(&revoked, 0).unwrap().page(revision).tokens, revoked);
    }

    #[test]
    fn a_token_is_forgotten_a_week_after_its_end_and_does_not_return() {
        let old = set(&[token(1, Some(10))]);
        let kept = TokenSet::EXPIRED_KEPT_MS;
        let ids = |now_ms| {
            let set = old.joined(&[token(2, None)], now_ms).unwrap();
            assert!(set.joined(&[token(1, Some(10))], now_ms).is_none());
            set.iter().map(|token| token.id.0).collect::<Vec<_>>()
        };
        assert_eq!((ids(kept + 9), ids(kept + 10)), (vec![1, 2], vec![2]));
    }

    #[test]
    fn large_grants_fill_a_page_and_the_set_sooner() {
        let mut large = token(0, Some(10));
        let grants = vec![Grant { key_prefix: "k".repeat(504), ..Grant::ALL }; 64];
        Arc::make_mut(&mut large.issued.as_mut().unwrap().principal).grants =
            Grants::new(grants).unwrap();
        let tokens: Vec<_> =
            (0..16_384).map(|id| Token { id: TokenId(id), ..large.clone() }).collect();
        let set = TokenSet::default().joined(&tokens[1..], 0).unwrap();
        assert_eq!(set.page(set.page(0).revision).tokens, tokens[33..65]);
        assert!(set.has_room(10));
        assert!(!set.joined(&tokens[..1], 0).unwrap().has_room(10));
    }

    #[test]
    fn valid_tokens_and_records_are_limited() {
        let of = |count: usize, make: &dyn Fn(u64) -> Token| {
            let tokens: Vec<_> = (0..count as u64).map(make).collect();
            TokenSet::default().joined(&tokens, 0).unwrap()
        };
        let valid = |count| of(count, &|id| token(id, Some(10)));
        assert!(valid(TokenSet::TOKENS_MAX - 1).has_room(9));
        assert!(
            !valid(TokenSet::TOKENS_MAX).has_room(9) && valid(TokenSet::TOKENS_MAX).has_room(10)
        );
        let revoked = |count| of(count, &|id| Token::revocation(TokenId(id))).has_room(0);
        assert!(revoked(TokenSet::RECORDS_MAX - 1) && !revoked(TokenSet::RECORDS_MAX));
    }
}
