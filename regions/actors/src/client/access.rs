//! Every call of a client is checked against its principal's grant, in each region that it passes.
//!
//! The check comes before any look-up, so a refusal does not tell whether a table or a key exists.

use tombolo_datatypes::Operation;
use tombolo_protocol::ScanRange;
use tombolo_replication::Key;
use tombolo_replication::access::{Denial, Grant, Principal, Scope};
use tombolo_replication::idempotency::RequestIdentity;
use tombolo_replication::read_router::Hop;
use tombolo_replication::request::{ItemWrite, WriteOptions};

use super::{Client, ClientContext};
use crate::error::RequestError;
use crate::region::Region;

static UNRESTRICTED: Grant = Grant::ALL;

/// The proof that some client may read one item. A task that serves many clients of that item, such as the room of a
/// text, [reads with it](super::CheckedView::get_granted).
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct GrantedKey {
    table: String,
    key: Key,
}

impl GrantedKey {
    /// Returns the table's name.
    pub fn table(&self) -> &str {
        &self.table
    }

    /// Returns the key.
    pub fn key(&self) -> &Key {
        &self.key
    }
}

impl ClientContext {
    /// Returns the principal's grant, or that of everything if there is no principal.
    pub fn grant(&self) -> &Grant {
        grant_of(self.principal.as_deref())
    }

    /// Works like [`Self::grant`], but a protocol that forgets to authenticate gets none.
    pub(super) fn authenticated_grant(&self, region: &Region) -> Result<&Grant, RequestError> {
        if self.principal.is_none() && self.hop == Hop::First && region.settings().security.tokens {
            return Err(RequestError::Unauthenticated);
        }
        Ok(self.grant())
    }

    /// Returns `identity` as it is recorded for this client.
    pub fn own(&self, identity: RequestIdentity) -> RequestIdentity {
        self.principal.as_ref().map_or(identity, |principal| principal.own(identity))
    }
}

impl Client<'_> {
    /// Checks that the client may read an item, and returns the proof.
    pub fn grant_key(&self, table: &str, key: Key) -> Result<GrantedKey, RequestError> {
        self.grant()?.check(Scope::Read, table, key.as_str())?;
        Ok(GrantedKey { table: table.to_owned(), key })
    }

    /// Returns true if the client may also write that item.
    pub fn may_write(&self, GrantedKey { table, key }: &GrantedKey) -> bool {
        self.grant().is_ok_and(|grant| grant.check(Scope::Write, table, key.as_str()).is_ok())
    }

    pub(super) fn grant(&self) -> Result<&Grant, RequestError> {
        self.context.authenticated_grant(self.region)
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
        let identity = options.identity.map(|identity| self.context.own(identity));
        WriteOptions { identity, ..*options }
    }

    /// Checks a scan, and returns its range within the granted keys.
    pub(super) fn authorize_scan(
        &self,
        table: &str,
        range: &ScanRange,
    ) -> Result<ScanRange, RequestError> {
        Ok(match narrow_prefix(self.grant()?, Scope::Read, table, &range.prefix)? {
            Some(prefix) => ScanRange { prefix: prefix.to_owned(), ..range.clone() },
            // No key sorts before the empty one.
            None => ScanRange { to: Some(String::new()), ..range.clone() },
        })
    }
}

pub(super) fn grant_of(principal: Option<&Principal>) -> &Grant {
    principal.map_or(&UNRESTRICTED, |principal| &principal.grant)
}

/// Checks a scan of `prefix`. Returns the prefix of its granted keys, or `None` if there can be none.
pub(super) fn narrow_prefix<'a>(
    grant: &'a Grant,
    scope: Scope,
    table: &str,
    prefix: &'a str,
) -> Result<Option<&'a str>, Denial> {
    grant.check(scope, table, &grant.key_prefix)?;
    if grant.key_prefix.starts_with(prefix) {
        return Ok(Some(&grant.key_prefix));
    }
    Ok(prefix.starts_with(&grant.key_prefix).then_some(prefix))
}
