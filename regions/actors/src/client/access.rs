//! Every call of a client is checked against its principal's grant, in each region that it passes.
//!
//! The check comes before any look-up, so a refusal does not tell whether a table or a key exists.

use tombolo_datatypes::Operation;
use tombolo_protocol::ScanRange;
use tombolo_replication::access::{Grant, Scope};
use tombolo_replication::idempotency::RequestIdentity;
use tombolo_replication::read_router::Hop;
use tombolo_replication::request::{ItemWrite, WriteOptions};

use super::{Client, ClientContext};
use crate::error::RequestError;

static UNRESTRICTED: Grant = Grant::ALL;

impl ClientContext {
    /// Returns the principal's grant, or that of everything if there is no principal.
    pub fn grant(&self) -> &Grant {
        self.principal.as_ref().map_or(&UNRESTRICTED, |principal| &principal.grant)
    }

    /// Returns `identity` as it is recorded for this client.
    pub fn own(&self, identity: RequestIdentity) -> RequestIdentity {
        self.principal.as_ref().map_or(identity, |principal| principal.own(identity))
    }
}

impl Client<'_> {
    /// Returns the client's grant. A protocol that forgets to authenticate gets none.
    pub(super) fn grant(&self) -> Result<&Grant, RequestError> {
        let ClientContext { principal, hop, .. } = &*self.context;
        if principal.is_none() && *hop == Hop::First && self.region.settings().security.tokens {
            return Err(RequestError::Unauthenticated);
        }
        Ok(self.context.grant())
    }

    /// Checks all writes, and returns the options with which they are made.
    pub(super) fn authorize_write(
        &self,
        writes: &[ItemWrite],
        options: &WriteOptions,
    ) -> Result<WriteOptions, RequestError> {
        self.grant()?;
        for (index, write) in writes.iter().enumerate() {
            self.authorize_entry(write).map_err(|error| error.among(index, writes.len()))?;
        }
        Ok(self.own_options(options))
    }

    pub(super) fn authorize_entry(&self, write: &ItemWrite) -> Result<(), RequestError> {
        let grant = self.grant()?;
        grant.check(Scope::Write, &write.table, write.key.as_str())?;
        if matches!(write.operation, Operation::Settle(_)) {
            // The response holds both values of the conflict.
            grant.check_scope(Scope::Read)?;
        }
        Ok(())
    }

    /// Returns `options` with the identity that is recorded for this client.
    pub(super) fn own_options(&self, options: &WriteOptions) -> WriteOptions {
        WriteOptions { identity: options.identity.map(|it| self.context.own(it)), ..*options }
    }

    /// Checks a scan, and returns its range within the granted keys.
    pub(super) fn authorize_scan(
        &self,
        table: &str,
        range: &ScanRange,
    ) -> Result<ScanRange, RequestError> {
        let grant = self.grant()?;
        let mut range = range.clone();
        grant.check(Scope::Read, table, &grant.key_prefix)?;
        if grant.key_prefix.starts_with(&range.prefix) {
            range.prefix.clone_from(&grant.key_prefix);
        } else if !range.prefix.starts_with(&grant.key_prefix) {
            // No key has both prefixes, and none sorts before the empty one.
            range.to = Some(String::new());
        }
        Ok(range)
    }
}
