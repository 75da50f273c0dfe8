//! Every call of a client is checked against its principal's grants, in each region that it passes.
//!
//! The check comes before any look-up, so a refusal does not tell whether a table or a key exists.

use tombolo_actors::RequestError;
use tombolo_datatypes::{Operation, Selector};
use tombolo_replication::access::{Grants, Principal, Scope};
use tombolo_replication::idempotency::RequestIdentity;
use tombolo_replication::read_router::Hop;
use tombolo_replication::request::{ItemWrite, WriteOptions};
use tombolo_replication::{ItemKey, Key};

use super::{Client, ClientContext};
use crate::region::Region;

static UNRESTRICTED: Grants = Grants::ALL;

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
    /// Names the owner of a filter's long work: the principal, or else the filter itself.
    pub(super) fn filter_owner<'a>(&'a self, filter: Option<&'a Selector>) -> &'a str {
        match &self.principal {
            Some(principal) => &principal.id,
            None => filter.map_or("", Selector::as_str),
        }
    }

    /// Returns the principal's grants, or those of everything if there is no principal.
    pub fn grants(&self) -> &Grants {
        grants_of(self.principal.as_deref())
    }

    /// Works like [`Self::grants`], but a protocol that forgets to authenticate gets none.
    pub(super) fn authenticated_grants(&self, region: &Region) -> Result<&Grants, RequestError> {
        if self.principal.is_none() && self.hop == Hop::First && region.settings().security.tokens {
            return Err(RequestError::Unauthenticated);
        }
        Ok(self.grants())
    }

    /// Returns true if the client may read `item`. Only an unconfined reader may once its table is dropped.
    pub(super) fn may_read(&self, region: &Region, item: &ItemKey) -> bool {
        let grants = self.grants();
        if grants.check_unconfined(Scope::Read).is_ok() {
            return true;
        }
        let view = region.data().borrow_view();
        let table = view.catalog().by_id(&item.table);
        table.is_some_and(|table| grants.may_read(table.name.as_str(), item.key.as_str()))
    }

    /// Returns `identity` as it is recorded for this client.
    pub fn own(&self, identity: RequestIdentity) -> RequestIdentity {
        self.principal.as_ref().map_or(identity, |principal| principal.own(identity))
    }
}

impl Client<'_> {
    /// Checks that the client may read an item, and returns the proof.
    pub fn grant_key(&self, table: &str, key: Key) -> Result<GrantedKey, RequestError> {
        self.grants()?.check(Scope::Read, table, key.as_str())?;
        Ok(GrantedKey { table: table.to_owned(), key })
    }

    /// Returns true if the client may also write that item.
    pub fn may_write(&self, GrantedKey { table, key }: &GrantedKey) -> bool {
        self.grants().is_ok_and(|grants| grants.allows(Scope::Write, table, key.as_str()))
    }

    pub(super) fn grants(&self) -> Result<&Grants, RequestError> {
        self.context.authenticated_grants(self.region)
    }

    /// Checks all writes, and returns the options with which they are made.
    pub(super) fn authorize_write(
        &self,
        writes: &[ItemWrite],
        options: &WriteOptions,
    ) -> Result<WriteOptions, RequestError> {
        self.grants()?;
        for (index, write) in writes.iter().enumerate() {
            self.authorize_entry(write).map_err(|error| error.among(index, writes.len()))?;
        }
        Ok(self.own_options(options))
    }

    /// Checks that the client may write the entry's key. The leader judges the conditions of its grants.
    ///
    /// A condition such as `If-None-Match` needs no `read`, so a client that may only write can create an item. A
    /// `check` needs `write` on its key, or else `read` on it and `write` on some table. So a write can depend on an
    /// item that the client only reads.
    pub fn authorize_entry(&self, write: &ItemWrite) -> Result<(), RequestError> {
        let grants = self.grants()?.before_conditions();
        let key = write.key.as_str();
        // A check changes nothing, and tells no more than a read or a conditional write does.
        if write.operation == Operation::Check && grants.may_read(&write.table, key) {
            return Ok(grants.check_some_table(Scope::Write)?);
        }
        grants.check(Scope::Write, &write.table, key)?;
        if matches!(write.operation, Operation::Settle(_)) {
            // The response holds both values of the conflict.
            grants.check(Scope::Read, &write.table, key)?;
        }
        Ok(())
    }

    /// Returns `options` with the identity that is recorded for this client.
    pub(super) fn own_options(&self, options: &WriteOptions) -> WriteOptions {
        let identity = options.identity.map(|identity| self.context.own(identity));
        WriteOptions { identity, ..*options }
    }
}

pub(super) fn grants_of(principal: Option<&Principal>) -> &Grants {
    principal.map_or(&UNRESTRICTED, |principal| &principal.grants)
}
