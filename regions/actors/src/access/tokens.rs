//! A region checks tokens against its own copy of the cluster's [`TokenSet`], without a lock or a peer.
//!
//! A change takes effect in memory at once. It is then stored and pushed to the peers side by side, so a failed
//! disk does not hold up a revocation. [`exchange`] repairs what a push has missed.

mod exchange;
mod store;

use core::time::Duration;
use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::sync::{Arc, OnceLock};

use arc_swap::ArcSwap;
use tokio::time::timeout;
use tombolo_causality::RegionId;
use tombolo_protocol::TokenFile;
use tombolo_replication::access::{
    Grants, Issued, PeerTokens, Principal, RequestLimits, Secret, Token, TokenId, TokenRefusal,
    TokenSet,
};
use tombolo_settings::Settings;

use crate::error::{SubmitError, TableError};
use crate::host::clock::{ms, random, wall_ms};
use crate::host::watch;
use crate::peers::links::Links;

/// A request for a token.
#[derive(Clone, Debug)]
pub struct NewToken {
    /// The holder's name in the audit log.
    pub name: String,
    /// The holder's permissions.
    pub grants: Grants,
    /// The holder's limits.
    pub limits: RequestLimits,
    /// The time until it expires, if it does.
    pub lifetime: Option<Duration>,
}

/// The reason why a token was not accepted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Unverified {
    /// The token is not valid.
    Refused(TokenRefusal),
    /// The region may lack revocations, and has not heard its peers yet.
    Outdated,
    /// A space cannot read the tokens of `default` now.
    Stale,
}

/// The reason why a token was not issued or revoked.
#[derive(Debug, thiserror::Error)]
pub enum TokenError {
    /// Some member may not read the grants.
    #[error(transparent)]
    Gate(#[from] TableError),
    /// The set is full.
    #[error(
        "the cluster has {} valid tokens, {} with revoked ones, or {} MiB of grants; use JWTs for many clients",
        TokenSet::TOKENS_MAX,
        TokenSet::RECORDS_MAX,
        TokenSet::GRANT_BYTES_MAX >> 20
    )]
    TooMany,
    /// The new token could not be stored, and was revoked again.
    #[error(transparent)]
    NotIssued(SubmitError),
    /// The revocation holds, but this region may forget it in a restart.
    #[error("the token is revoked, but this region cannot store that yet; repeat the call")]
    NotStored,
    /// The system gives no random numbers.
    #[error("cannot get random numbers: {0}")]
    Random(#[from] io::Error),
}

/// A region's copy of the cluster's tokens.
#[derive(Debug)]
pub struct Tokens {
    links: Arc<Links>,
    known: ArcSwap<KnownTokens>,
    /// The progress of the exchange with the peers. Its lock also serializes the changes of `known`.
    progress: watch::Sender<ExchangeProgress>,
    /// The random number by which peers notice a restart.
    process: OnceLock<u64>,
    /// The longest wait for a peer or the disk.
    wait: Duration,
}

#[derive(Clone, Debug)]
struct KnownTokens {
    set: TokenSet,
    /// True while revocations may be missing, as after a restore.
    is_outdated: bool,
    /// The tokens that an operator has added on this machine since the start. They hold even then.
    local: BTreeSet<TokenId>,
}

#[derive(Debug, Default)]
struct ExchangeProgress {
    /// False as long as nobody uses tokens. Then nothing is exchanged.
    is_active: bool,
    /// The number of changes of `known`, and how many of them are durable.
    changes: u64,
    stored: u64,
    /// The reason why the latest changes are not.
    failure: Option<SubmitError>,
    /// The peers that have been asked, each with the result so far.
    peers: BTreeMap<RegionId, PeerTokens>,
}

impl NewToken {
    /// Makes the token in the name of `region`.
    pub fn issue(self, region: RegionId) -> io::Result<(Secret, Token)> {
        let Self { name, grants, limits, lifetime } = self;
        let mut bits = [0; 32];
        for part in bits.as_chunks_mut().0 {
            *part = random()?.to_le_bytes();
        }
        let secret = Secret::new(TokenId(random()?), bits);
        let at_ms = wall_ms();
        let principal = Arc::new(Principal { id: secret.id().to_string(), name, grants, limits });
        let issued = Some(Issued { hash: secret.hash().into(), at_ms, region, principal });
        let expires_at_ms = lifetime.map(|it| at_ms.saturating_add(ms(it)));
        let token = Token { id: secret.id(), expires_at_ms, issued };
        Ok((secret, token))
    }
}

impl Tokens {
    /// `has_lost_data` is true if the directory is known to be new in an existing cluster, or an old copy.
    pub(crate) fn new(
        settings: &Settings,
        links: &Arc<Links>,
        file: &TokenFile,
        has_lost_data: bool,
    ) -> Self {
        // A space stores and exchanges no tokens.
        let is_active =
            settings.security.tokens && settings.space.is_none() || !file.tokens.is_empty();
        let set = TokenSet::default().joined(&file.tokens, wall_ms()).unwrap_or_default();
        let is_outdated =
            is_active && !links.all().is_empty() && (file.is_outdated || has_lost_data);
        let changes = u64::from(file.is_outdated && !is_outdated);
        Self {
            links: Arc::clone(links),
            known: ArcSwap::from_pointee(KnownTokens { set, is_outdated, local: BTreeSet::new() }),
            progress: watch::Sender::new(ExchangeProgress {
                is_active,
                changes,
                ..ExchangeProgress::default()
            }),
            process: OnceLock::new(),
            wait: settings.replication.dial_timeout,
        }
    }

    /// Returns the principal that `secret` proves now.
    pub fn check(&self, secret: &Secret) -> Result<Arc<Principal>, Unverified> {
        let known = self.known.load();
        if known.is_outdated && !known.local.contains(&secret.id()) {
            return Err(Unverified::Outdated);
        }
        known.set.check(secret, wall_ms()).cloned().map_err(Unverified::Refused)
    }

    /// Returns true while the region honours no token of its directory, because it may lack revocations.
    pub fn is_outdated(&self) -> bool {
        self.known.load().is_outdated
    }

    /// Returns true if no other node can have revoked a token.
    pub(super) fn holds_lease(&self) -> bool {
        self.links.lease.as_ref().is_none_or(|lease| lease.check().is_ok())
    }

    /// Counts the tokens that are valid now.
    pub fn count_valid(&self) -> usize {
        self.known.load().set.count_valid(wall_ms())
    }

    /// Counts the records, with those of revoked and expired tokens.
    pub fn count_records(&self) -> usize {
        self.known.load().set.iter().len()
    }

    /// Returns all records, by id.
    pub fn all(&self) -> Vec<Token> {
        self.known.load().set.iter().cloned().collect()
    }

    /// Returns the record of `id`.
    pub fn get(&self, id: TokenId) -> Option<Token> {
        self.known.load().set.get(id).cloned()
    }

    /// Issues a token whose grants every member reads.
    pub(crate) async fn create(&self, new: NewToken) -> Result<Secret, TokenError> {
        if !self.known.load().set.has_room(wall_ms()) {
            return Err(TokenError::TooMany);
        }
        let (secret, token) = new.issue(self.links.own())?;
        if let Err(error) = self.publish(token).await {
            // Nobody will ever have its secret.
            self.join(&[Token::revocation(secret.id())]);
            return Err(TokenError::NotIssued(error));
        }
        Ok(secret)
    }

    /// Revokes a token, even one that this region has not heard of yet. It needs no peer.
    pub async fn revoke(&self, id: TokenId) -> Result<(), TokenError> {
        let is_full = self.known.load().set.iter().len() >= TokenSet::RECORDS_MAX;
        if is_full && self.get(id).is_none() {
            return Err(TokenError::TooMany);
        }
        self.publish(Token::revocation(id)).await.map_err(|_| TokenError::NotStored)
    }

    /// Adds the token of the settings, unless the region knows it or its revocation.
    ///
    /// The first token comes with the settings, because a package or a container has no data directory before its first
    /// start. It does not wait for all peers, because the operator needs it most while the links do not work yet.
    pub(crate) fn adopt(&self, first: Token) {
        match self.get(first.id) {
            None => self.join(&[first]),
            Some(Token { issued: None, .. }) => tracing::warn!(
                "the first token is revoked; delete security.first_token_hash, or a start on an empty directory would honour it until a peer answers"
            ),
            Some(_) => {}
        }
    }

    /// Takes over the file that the holder of the lease has stored.
    pub(crate) fn replace(&self, file: &TokenFile) {
        let set = TokenSet::default().joined(&file.tokens, wall_ms()).unwrap_or_default();
        self.known.store(Arc::new(KnownTokens {
            set,
            is_outdated: file.is_outdated,
            local: BTreeSet::new(),
        }));
    }

    async fn publish(&self, token: Token) -> Result<(), SubmitError> {
        self.join(core::slice::from_ref(&token));
        tokio::join!(biased; self.stored(), self.push(token)).0
    }

    fn join(&self, tokens: &[Token]) {
        self.update(|known| {
            let set = known.set.joined(tokens, wall_ms())?;
            Some(KnownTokens { set, is_outdated: known.is_outdated, local: known.local.clone() })
        });
    }

    /// Replaces `known`, unless `change` returns `None`.
    fn update(&self, change: impl FnOnce(&KnownTokens) -> Option<KnownTokens>) {
        self.progress.send_if_modified(|progress| {
            let Some(next) = change(&self.known.load()) else { return false };
            self.known.store(Arc::new(next));
            (progress.is_active, progress.failure) = (true, None);
            progress.changes += 1;
            true
        });
    }

    /// Waits until all changes so far are durable.
    async fn stored(&self) -> Result<(), SubmitError> {
        let mut progress = self.progress.subscribe();
        let changes = progress.borrow().changes;
        let is_over = |it: &ExchangeProgress| it.stored >= changes || it.failure.is_some();
        match timeout(self.wait, progress.wait_for(is_over)).await {
            Ok(Ok(it)) if it.stored >= changes => Ok(()),
            Ok(Ok(it)) => Err(it.failure.clone().unwrap_or(SubmitError::Unknown)),
            _ => Err(SubmitError::Unknown),
        }
    }

    /// Returns the content of the file of tokens.
    pub(crate) fn file(&self) -> TokenFile {
        let known = self.known.load();
        TokenFile { is_outdated: known.is_outdated, tokens: known.set.iter().cloned().collect() }
    }
}
