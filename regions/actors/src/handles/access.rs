//! The API authenticates clients, manages their tokens and records their actions here.

use std::sync::Arc;

use tokio::time::sleep;
use tombolo_causality::RegionId;
use tombolo_protocol::{PRINCIPAL_HEADER, encode_principal};
use tombolo_replication::access::{Principal, Secret, Token, TokenId};
use tombolo_tls::Tls;

use super::health::POLL_AGE_MAX;
use crate::access::audit::Audit;
use crate::access::cluster_tokens::TOKEN_COPY_AGE_MAX;
use crate::access::tokens::{NewToken, TokenError, Tokens, Unverified};
use crate::boot::actors::Actors;
use crate::error::{RequestError, TableError};
use crate::peers::forwarding::ForwardRequest;

/// A region's certificates, tokens and audit log.
#[derive(Clone, Copy, Debug)]
pub struct Access<'a>(pub(super) &'a Actors);

impl<'a> Access<'a> {
    /// The region's certificates.
    pub fn tls(self) -> &'a Tls {
        &self.0.links.tls
    }

    /// The cluster's tokens, as far as this region knows them. Only `default` has any.
    pub fn tokens(self) -> &'a Tokens {
        &self.0.tokens
    }

    /// Returns the principal that `secret` proves now, with its grants for all spaces.
    pub fn check_token(self, secret: &Secret) -> Result<Arc<Principal>, Unverified> {
        match self.0.settings().space {
            None => self.0.tokens.check(secret),
            Some(_) => self.0.process().tokens.check(secret),
        }
    }

    /// Works like [`Self::check_token`], but a space first renews a copy of the tokens that may lag.
    pub async fn verify_token(self, secret: &Secret) -> Result<Arc<Principal>, Unverified> {
        match self.check_token(secret) {
            Err(refusal) if self.0.settings().space.is_some() => {
                Box::pin(self.0.process().tokens.check_afresh(secret, refusal)).await
            }
            checked => checked,
        }
    }

    /// Returns the records of the cluster's tokens, in any space.
    pub fn all_tokens(self) -> Result<Vec<Token>, Unverified> {
        match self.0.settings().space {
            None => Ok(self.0.tokens.all()),
            Some(_) => self.0.process().tokens.all(),
        }
    }

    /// Returns false while the region refuses all tokens, because it may lack revocations.
    pub fn has_current_tokens(self) -> bool {
        match self.0.settings().space {
            None => !self.0.tokens.is_outdated(),
            Some(_) => self.0.process().tokens.are_current(),
        }
    }

    /// Revokes a token, and waits until the nodes' earlier copies of the tokens have expired.
    pub async fn revoke_token(self, id: TokenId) -> Result<(), TokenError> {
        self.0.tokens.revoke(id).await?;
        if self.0.process().spaces.get().has_spaces() {
            // Another region may have nodes, even if this one has none.
            sleep(TOKEN_COPY_AGE_MAX.max(POLL_AGE_MAX)).await;
        } else if self.0.health().lease().is_some() {
            sleep(POLL_AGE_MAX).await;
        }
        Ok(())
    }

    /// Issues a token. At return it is durable here, and known to every peer that answers.
    ///
    /// A new form of grants waits for the recorded protocol, which keeps earlier releases out for good. Such a release would
    /// refuse the whole page with this token, and so miss the revocations in it.
    pub async fn create_token(self, new: NewToken) -> Result<Secret, TokenError> {
        self.0.tables.catalog_order.require(new.grants.protocol_min()).await?;
        self.0.tokens.create(new).await
    }

    /// Refuses a peer whose release cannot read the grants of `principal`. Returns false while that is unknown.
    pub fn can_send_grants(
        self,
        peer: RegionId,
        principal: &Principal,
    ) -> Result<bool, TableError> {
        let protocol_min = principal.grants.protocol_min();
        if self.0.data().view().catalog().gate().allows(protocol_min) {
            return Ok(true);
        }
        match self.0.links.get(&peer).and_then(|link| link.health().protocol) {
            Some(protocol) if protocol < protocol_min => {
                Err(TableError::UpgradeNeeded { regions: vec![peer] })
            }
            protocol => Ok(protocol.is_some()),
        }
    }

    /// The region's audit log.
    pub fn audit(self) -> &'a Arc<Audit> {
        &self.0.audit
    }

    /// Adds `principal` to an HTTP request for `peer`. Refuses a peer whose release cannot read its grants.
    /// Returns `None` while that is unknown.
    pub fn with_principal(
        self,
        peer: RegionId,
        mut request: ForwardRequest,
        principal: Option<&Principal>,
    ) -> Result<Option<ForwardRequest>, RequestError> {
        let Some(principal) = principal else { return Ok(Some(request)) };
        if !self.can_send_grants(peer, principal)? {
            return Ok(None);
        }
        let encoded = encode_principal(principal).map_err(RequestError::Unforwardable)?;
        request.headers.push((PRINCIPAL_HEADER.to_owned(), encoded));
        Ok(Some(request))
    }
}
