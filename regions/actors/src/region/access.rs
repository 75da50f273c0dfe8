//! The API authenticates clients and records their actions through these parts of a region.

use std::sync::Arc;

use tombolo_causality::RegionId;
use tombolo_protocol::{PRINCIPAL_HEADER, encode_principal};
use tombolo_replication::access::{Principal, Secret};
use tombolo_tls::Tls;

use super::Region;
use crate::access::audit::Audit;
use crate::access::tokens::{NewToken, TokenError, Tokens};
use crate::error::{RequestError, TableError};
use crate::peers::forwarding::ForwardRequest;

impl Region {
    /// The region's certificates.
    pub fn tls(&self) -> &Tls {
        &self.0.links.tls
    }

    /// The cluster's tokens, as far as this region knows them.
    pub fn tokens(&self) -> &Tokens {
        &self.0.tokens
    }

    /// Issues a token. At return it is durable here, and known to every peer that answers.
    ///
    /// Several grants wait for the recorded protocol, which keeps earlier releases out for good. Such a release would
    /// refuse the whole page with this token, and so miss the revocations in it.
    pub async fn create_token(&self, new: NewToken) -> Result<Secret, TokenError> {
        self.0.tables.catalog_order.require(new.grants.protocol_min()).await?;
        self.0.tokens.create(new).await
    }

    /// Refuses a peer whose release cannot read the grants of `principal`. Returns false while that is unknown.
    pub(crate) fn can_send_grants(
        &self,
        peer: RegionId,
        principal: &Principal,
    ) -> Result<bool, TableError> {
        let protocol_min = principal.grants.protocol_min();
        if self.view().catalog().gate().allows(protocol_min) {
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
    pub fn audit(&self) -> &Arc<Audit> {
        &self.0.audit
    }

    /// Adds `principal` to an HTTP request for `peer`. Refuses a peer of an earlier release, which would ignore
    /// it. Returns `None` while the peer's release is unknown.
    pub fn with_principal(
        &self,
        peer: RegionId,
        mut request: ForwardRequest,
        principal: Option<&Principal>,
    ) -> Result<Option<ForwardRequest>, RequestError> {
        let Some(principal) = principal else { return Ok(Some(request)) };
        let Some(link) = self.0.links.get(&peer).filter(|link| link.health().protocol.is_some())
        else {
            return Ok(None);
        };
        if link.lacks_tokens() {
            return Err(TableError::UpgradeNeeded { regions: vec![peer] }.into());
        }
        if !self.can_send_grants(peer, principal)? {
            return Ok(None);
        }
        let encoded = encode_principal(principal).map_err(RequestError::Unforwardable)?;
        request.headers.push((PRINCIPAL_HEADER.to_owned(), encoded));
        Ok(Some(request))
    }
}
