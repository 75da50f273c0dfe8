//! The API authenticates clients and records their actions through these parts of a region.

use std::sync::Arc;

use tombolo_causality::RegionId;
use tombolo_protocol::{PRINCIPAL_HEADER, encode_principal};
use tombolo_replication::access::Principal;
use tombolo_tls::Tls;

use super::Region;
use crate::access::audit::Audit;
use crate::access::tokens::Tokens;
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
        let encoded = encode_principal(principal).map_err(RequestError::Unforwardable)?;
        request.headers.push((PRINCIPAL_HEADER.to_owned(), encoded));
        Ok(Some(request))
    }
}
