//! Only `default` stores and exchanges tokens. The other spaces of a process check them here.
//!
//! A node may hold the lease of `eu` while another holds that of `default`, or none does. So each node also keeps a
//! *copy* of the tokens in the database. It trusts that for a second, and a revocation waits as long.

use core::time::Duration;
use std::sync::{Arc, Weak};

use arc_swap::ArcSwapOption;
use tokio::sync::Notify;
use tokio::time::{Instant, timeout};
use tombolo_replication::access::{Principal, Secret, Token, TokenRefusal, TokenSet};

use super::tokens::{Tokens, Unverified};
use crate::host::clock::wall_ms;
use crate::host::watch;

/// A copy holds for this long after its reading began.
pub(crate) const TOKEN_COPY_AGE_MAX: Duration = Duration::from_secs(1);

/// The tokens of `default`, as the other spaces see them.
#[derive(Debug, Default)]
pub(crate) struct ClusterTokens {
    /// The tokens of this process's latest `default` that was no follower.
    held: ArcSwapOption<Weak<Tokens>>,
    copy: watch::Sender<Option<TokenCopy>>,
    /// Asks for a reading before its time.
    pub(crate) wanted: Notify,
}

/// The result of one reading of the database.
#[derive(Debug)]
pub(crate) struct TokenCopy {
    pub(crate) began: Instant,
    pub(crate) set: Result<Arc<TokenSet>, Unverified>,
}

impl ClusterTokens {
    /// Uses `tokens` for as long as their region runs and holds its lease.
    pub(crate) fn hold(&self, tokens: &Arc<Tokens>) {
        self.held.store(Some(Arc::new(Arc::downgrade(tokens))));
    }

    pub(crate) fn set_copy(&self, copy: TokenCopy) {
        self.copy.send_replace(Some(copy));
    }

    /// Returns the principal that `secret` proves now.
    pub(crate) fn check(&self, secret: &Secret) -> Result<Arc<Principal>, Unverified> {
        match self.held() {
            Some(tokens) => tokens.check(secret),
            None => self.copied()?.check(secret, wall_ms()).cloned().map_err(Unverified::Refused),
        }
    }

    /// Checks `secret` after another reading, if that could overturn `refusal`. The token may be a moment old.
    pub(crate) async fn check_afresh(
        &self,
        secret: &Secret,
        refusal: Unverified,
    ) -> Result<Arc<Principal>, Unverified> {
        let may_lag =
            matches!(refusal, Unverified::Stale | Unverified::Refused(TokenRefusal::Unknown));
        if may_lag && self.held().is_none() {
            let asked = Instant::now();
            self.wanted.notify_one();
            let mut copies = self.copy.subscribe();
            let next =
                copies.wait_for(|copy| copy.as_ref().is_some_and(|copy| copy.began >= asked));
            if timeout(TOKEN_COPY_AGE_MAX, next).await.is_err() {
                return Err(Unverified::Stale);
            }
        }
        self.check(secret)
    }

    /// Returns all records, by id.
    pub(crate) fn all(&self) -> Result<Vec<Token>, Unverified> {
        match self.held() {
            Some(tokens) => Ok(tokens.all()),
            None => Ok(self.copied()?.iter().cloned().collect()),
        }
    }

    /// Returns true if a valid token is honoured now.
    pub(crate) fn are_current(&self) -> bool {
        self.held().map_or_else(|| self.copied().is_ok(), |tokens| !tokens.is_outdated())
    }

    fn held(&self) -> Option<Arc<Tokens>> {
        self.held.load().as_ref()?.upgrade().filter(|tokens| tokens.holds_lease())
    }

    fn copied(&self) -> Result<Arc<TokenSet>, Unverified> {
        match &*self.copy.borrow() {
            Some(copy) if copy.began.elapsed() < TOKEN_COPY_AGE_MAX => copy.set.clone(),
            _ => Err(Unverified::Stale),
        }
    }
}

#[cfg(test)]
mod tests {
    use tombolo_replication::access::{Grants, RequestLimits};

    use super::*;
    use crate::access::tokens::NewToken;

    #[tokio::test(start_paused = true)]
    async fn a_copy_is_read_again_for_a_new_token_and_is_not_trusted_for_long() {
        let limits = RequestLimits::default();
        let new = NewToken { name: "a".to_owned(), grants: Grants::ALL, limits, lifetime: None };
        let (secret, token) = new.issue("a".parse().unwrap()).unwrap();
        let tokens = ClusterTokens::default();
        let read =
            |set| tokens.set_copy(TokenCopy { began: Instant::now(), set: Ok(Arc::new(set)) });
        read(TokenSet::default());
        tokio::time::advance(TOKEN_COPY_AGE_MAX / 2).await;
        let unknown = tokens.check(&secret).unwrap_err();
        let reader = async {
            tokens.wanted.notified().await;
            read(TokenSet::default().joined(&[token], 0).unwrap());
        };
        let (checked, ()) = tokio::join!(biased; tokens.check_afresh(&secret, unknown), reader);
        assert_eq!(checked.unwrap().name, "a");

        tokio::time::advance(TOKEN_COPY_AGE_MAX).await;
        assert!(!tokens.are_current());
        assert_eq!(tokens.check(&secret), Err(Unverified::Stale));
        assert_eq!(tokens.check_afresh(&secret, unknown).await, Err(Unverified::Stale));
    }
}
