//! REST, Redis, `/couch` and `/yjs` must all give a table the same guarantees, so all go through [`Client`].
//!
//! For example, a `strong` read that arrives far from its table's home is forwarded there, whichever protocol
//! has brought it. The client checks the principal's grant, looks tables up, refuses requests during a state
//! transfer, keeps the session, and forwards what this region cannot answer. A result is the same whichever region
//! produced it.
//!
//! Each request makes one [`plan`]. Reads then find their view in [`read`], and writes take the [`pipeline`]. Only
//! [`data_types`] knows a data type.

mod access;
mod answer;
mod batch;
mod call;
mod change_memory;
mod changes;
mod claim;
mod commands;
mod data_types;
mod decider;
mod dry_run;
mod folds;
mod forwarding;
mod home;
mod local_documents;
mod memory;
mod pipeline;
mod plan;
mod read;
mod reads;
mod recall;
mod redis_cache;
mod rehearsal;
mod resend;
mod response;
mod restricted;
mod scan;
mod session;
mod tokens;
mod transaction;
mod user_terms;
mod view;
mod whole;
mod write;

use core::fmt::Debug;
use core::time::Duration;
use std::collections::BTreeMap;
use std::rc::Rc;
use std::sync::Arc;

use tombolo_actors::host::reads::read_item;
use tombolo_actors::metrics::WriteTimes;
use tombolo_actors::{ForwardRequest, RequestError, SubmitError};
use tombolo_causality::{RegionId, ReplicaId, Session, TaggedVector, VersionVector};
use tombolo_protocol::{ItemRequest, ItemResponse};
use tombolo_replication::access::{Principal, Scope};
use tombolo_replication::idempotency::{RequestIdentity, Sending};
use tombolo_replication::leader::{Condition, WriteRefusal};
use tombolo_replication::read_router::Hop;
use tombolo_replication::request::{
    ENTRIES_MAX, Found, Guarantees, Item, ItemWrite, WriteOptions, Written,
};
use tombolo_replication::{ItemKey, Key, Quorum, StartRecords, TableDefinition, TableName};
use tombolo_storage::View;

pub use self::access::GrantedKey;
pub use self::answer::Answered;
use self::call::{ClientCall, Served};
pub use self::changes::{FeedSelection, Selected, Subscription};
pub use self::commands::{Commands, Executed};
use self::decider::KeyedRequest;
pub use self::dry_run::AcceptedWrite;
pub use self::local_documents::LocalDocuments;
use self::memory::ClientMemory;
pub use self::rehearsal::{Rehearsal, Rehearsed};
pub use self::restricted::{ChangedKeys, RestrictedRegion};
use self::session::VersionUse;
pub use self::view::{CheckedView, FeedAccess, FeedRange};
use crate::region::Region;
use crate::rendering::{Rendering, render, rendering_bytes};

/// A client's state. A response reports it, even after a failure.
#[derive(Clone, Debug)]
pub struct ClientContext {
    /// The request's origin: the client itself, or a forwarding region.
    pub hop: Hop,
    /// The client, once it is authenticated. With `security.tokens`, only a forwarded request may have none.
    pub principal: Option<Arc<Principal>>,
    /// The client's writes and reads, updated as the request proceeds.
    pub session: Session,
    /// The streams whose lost changes the session has dropped, each with its last remaining sequence.
    pub lost: BTreeMap<ReplicaId, u64>,
    /// True if conditions were decided for the whole cluster.
    pub is_decided_globally: bool,
    /// The quorums of the request, if they do not overlap.
    pub weak_quorum: Option<Quorum>,
    /// True if the request is a global claim in a table that merges the value of a losing claim.
    pub is_merging_claim: bool,
    /// The region that answered, if it was another one.
    pub served_by: Option<RegionId>,
    /// The region that may have an earlier attempt of a keyed write, as an outsider knows. No other may decide it anew.
    /// If that is this region and the key is unknown here, the call ends in an empty 421.
    pub earlier_attempt: Option<RegionId>,
    /// The times of a write's steps, if this region made it.
    pub times: Option<WriteTimes>,
    /// True once this region has found that it knows the key of an `earlier_attempt`.
    is_own_key: bool,
    /// The last sequence that exists of each stream whose lost changes the request has waited for.
    lost_seqs: BTreeMap<ReplicaId, u64>,
    /// The start records that go with a forwarded response.
    peer_starts: StartRecords,
    /// The time of the last call's view, if a home has answered it.
    view_expiry_ms: Option<u64>,
    /// The only epoch in which a home may serve the calls. They then wait for no home, because [`resend`] repeats them.
    only_epoch: Option<u32>,
    sending: Option<Sending>,
    memory: ClientMemory,
}

impl ClientContext {
    /// Creates the context for a client with `session`.
    pub fn new(hop: Hop, session: Session) -> Self {
        Self {
            hop,
            principal: None,
            session,
            lost: BTreeMap::new(),
            is_decided_globally: false,
            weak_quorum: None,
            is_merging_claim: false,
            served_by: None,
            earlier_attempt: None,
            times: None,
            is_own_key: false,
            lost_seqs: BTreeMap::new(),
            peer_starts: StartRecords::default(),
            view_expiry_ms: None,
            only_epoch: None,
            sending: None,
            memory: ClientMemory::default(),
        }
    }

    /// Returns the time up to which deadlines have passed for the last read in `region`, in ms since 1970.
    pub fn expiry_ms(&self, region: &Region) -> u64 {
        self.view_expiry_ms.unwrap_or_else(|| region.data().expiry_ms())
    }
}

/// The HTTP request behind a client's calls. It is forwarded where no typed request can be: for
/// [`Client::view`] and [`Client::catch_up`], and if the typed form is too long.
pub trait HttpForm: Debug {
    /// Packs the whole request for a peer.
    fn to_forward(&self, timeout: Duration) -> ForwardRequest;

    /// Returns true if the request must not travel in this form: its entries may go to several regions.
    fn is_typed_only(&self) -> bool;

    /// Returns the headers that continue the request's trace in a peer.
    fn trace_headers(&self) -> Vec<(String, String)>;
}

/// One client of a region.
#[derive(Debug)]
pub struct Client<'a> {
    region: &'a Region,
    context: &'a mut ClientContext,
    http: Option<Rc<dyn HttpForm + 'a>>,
}

impl<'a> Client<'a> {
    /// Creates a client that keeps its state in `context`.
    pub fn new(region: &'a Region, context: &'a mut ClientContext) -> Self {
        Self { region, context, http: None }
    }

    /// Lets the client forward `form`. A call may then end in [`RequestError::Relayed`].
    #[must_use]
    pub fn with_http_form(self, form: impl HttpForm + 'a) -> Self {
        Self { http: Some(Rc::new(form)), ..self }
    }

    /// Reads one item. If it has a value, it must have a version that `condition` names.
    pub async fn get(
        &mut self,
        table: &str,
        key: &Key,
        condition: Option<&Condition>,
        guarantees: Guarantees,
    ) -> Result<Found, RequestError> {
        self.metered(0, async |client| client.try_get(table, key, condition, guarantees).await)
            .await
    }

    async fn try_get(
        &mut self,
        table: &str,
        key: &Key,
        condition: Option<&Condition>,
        guarantees: Guarantees,
    ) -> Result<Found, RequestError> {
        self.grants()?.check(Scope::Read, table, key.as_str())?;
        let typed = || ItemRequest::Get {
            table: table.to_owned(),
            key: key.clone(),
            condition: condition.cloned(),
            guarantees,
        };
        let version = condition.and_then(Condition::named);
        let mut call = self.call(guarantees, Some(&typed))?;
        let view = match call.read(Some(table), Some(key), version.as_ref()).await? {
            Served::Here(view) => view,
            Served::Elsewhere(reply) => {
                return self.receive(reply, |response| match response {
                    ItemResponse::Found(found) => Some(found),
                    _ => None,
                });
            }
        };
        let versions: Option<Vec<&TaggedVector>> = match condition {
            Some(Condition::Versions(all)) => {
                Some(all.iter().filter(|it| !call.is_lost(it)).collect())
            }
            _ => None,
        };
        self.check_caught_up()?;
        let table = find_table(&view, table)?;
        let id = ItemKey { table: table.id, key: key.clone() };
        let applied = Arc::clone(view.vector());
        let Some(state) = read_item(&view, &id).await? else {
            return Ok(Found { item: Item::absent(id), applied });
        };
        self.region.redis_cache().touch(table, key);
        // The session records deletions too, so that the item cannot reappear.
        self.context.session.record_read(state.context());
        let view_expiry_ms = self.context.view_expiry_ms;
        let now_ms = view_expiry_ms.unwrap_or_else(|| self.region.data().expiry_ms_for(&state));
        let resolver = table.shape.resolver;
        let bytes = rendering_bytes(&state);
        let build = move || (Item::at(id, &state, resolver, now_ms), state);
        let (mut item, state) = render(bytes, || self.meter(), build).await?;
        if let Some(versions) = versions
            && item.value.is_some()
        {
            let horizon = view.catalog().horizon_in(&table.id);
            let matches = |version: &VersionVector| {
                state.has_version(version, horizon)
                    && !table.reign.may_name_void_write(version, &state)
            };
            if !versions.iter().any(|version| matches(&version.vector)) {
                return Err(SubmitError::Refused(WriteRefusal::VersionMismatch).into());
            }
        }
        if let Some(rendering) = Rendering::of(view.catalog(), table, &item, &state) {
            // A view would keep old state from being freed during the wait.
            drop(view);
            let account = self.account();
            Box::pin(self.region.resolvers().resolve(&mut item, &rendering, &account)).await?;
        }
        Ok(Found { item, applied })
    }

    /// Writes distinct items as one change: all of them or none, visible together in every region.
    ///
    /// A principal gets back only the values that it may read.
    pub async fn write(
        &mut self,
        writes: &[ItemWrite],
        options: &WriteOptions,
    ) -> Result<Written, RequestError> {
        let typed = || ItemRequest::Write { writes: writes.to_vec(), options: *options };
        self.write_change(writes, options, &typed).await
    }

    async fn write_change(
        &mut self,
        writes: &[ItemWrite],
        options: &WriteOptions,
        typed: &dyn Fn() -> ItemRequest,
    ) -> Result<Written, RequestError> {
        let keyed = options.identity.map(KeyedRequest::Change);
        let options = &self.authorize_write(writes, options)?;
        self.check_own_key(keyed).await?;
        let attempt = self.begin_attempt(keyed)?;
        let mut call = self.call(options.guarantees, Some(typed))?;
        call.attempt = attempt.as_ref();
        let served = call.write_items(writes, options).await;
        decider::finish(attempt.as_ref());
        self.receive_written(served?)
    }

    /// Waits until this region has what a write to `table` would follow: the session's changes and `version`.
    /// It serves a caller that must look at the data to build its write. A settlement names no table.
    pub async fn catch_up(
        &mut self,
        table: Option<&str>,
        version: Option<&VersionVector>,
        guarantees: Guarantees,
    ) -> Result<(), RequestError> {
        self.catch_up_as(None, table, version, guarantees).await
    }

    /// Waits like `catch_up`, for a write that may have an `identity`. That matters if the request is forwarded.
    pub async fn catch_up_as(
        &mut self,
        identity: Option<RequestIdentity>,
        table: Option<&str>,
        version: Option<&VersionVector>,
        guarantees: Guarantees,
    ) -> Result<(), RequestError> {
        let grants = self.grants()?.before_conditions();
        match table {
            Some(table) => grants.check_some_key(Scope::Write, table)?,
            None => grants.check_some_table(Scope::Write)?,
        }
        let version_use = if table.is_some() { VersionUse::Replace } else { VersionUse::Compare };
        let keyed = identity.map(KeyedRequest::Change);
        if keyed.is_some() {
            self.check_own_key(keyed).await?;
        }
        let attempt = self.begin_attempt(keyed)?;
        let mut call = self.call(guarantees, None)?;
        call.attempt = attempt.as_ref();
        let reply = call.await_session_for_write(table, version, version_use).await;
        decider::finish(attempt.as_ref());
        match reply? {
            Some(reply) => Err(reply.relayed()),
            None => Ok(()),
        }
    }

    /// Returns the table that has this name in this region now.
    pub fn table(&self, name: &str) -> Result<Arc<TableDefinition>, RequestError> {
        self.grants()?.check_definition(name)?;
        // A region that catches up may only lack the table.
        let refusal = self.region.health().check_data().err();
        let found = find_table(&self.region.data().borrow_view(), name).cloned();
        found.map_err(|absent| refusal.map_or(absent, RequestError::from))
    }

    fn call<'c>(
        &'c mut self,
        guarantees: Guarantees,
        typed: Option<&'c dyn Fn() -> ItemRequest>,
    ) -> Result<ClientCall<'c>, RequestError> {
        self.check_caught_up()?;
        self.context.view_expiry_ms = None;
        let http = self.http.as_ref().map(|form| &**form as &dyn HttpForm);
        Ok(ClientCall {
            region: self.region,
            context: self.context,
            guarantees,
            typed,
            http,
            attempt: None,
        })
    }

    /// Refuses a request while the region catches up, or during a lapse of the lease. A read checks again once it has its view, which
    /// may hold the first items of a transfer that has just begun.
    fn check_caught_up(&self) -> Result<(), RequestError> {
        Ok(self.region.health().check_caught_up()?)
    }

    fn receive_written(&mut self, served: Served<Written>) -> Result<Written, RequestError> {
        match served {
            Served::Here(written) => Ok(written),
            Served::Elsewhere(reply) => self.receive(reply, |response| match response {
                ItemResponse::Written(written) => Some(written),
                _ => None,
            }),
        }
    }
}

fn check_entry_count(count: usize) -> Result<(), RequestError> {
    if count > ENTRIES_MAX { Err(RequestError::TooManyEntries { count }) } else { Ok(()) }
}

/// Finds a table in `view`. The name is validated only if it is not found.
pub fn find_table<'v>(
    view: &'v View,
    name: &str,
) -> Result<&'v Arc<TableDefinition>, RequestError> {
    view.catalog().by_name(name).ok_or_else(|| match TableName::new(name) {
        Ok(_) => RequestError::NoSuchTable { name: name.to_owned() },
        Err(error) => error.into(),
    })
}
