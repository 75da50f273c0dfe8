//! The entries of a batch succeed or fail alone, and their tables may be written in different regions.
//!
//! So the batch is split into parts by route:
//!
//! ```text
//!          ┌─ multi_leader tables ──▶ this region ─┐
//! entries ─┼─ tables of one quorum ─▶ this region ─┼─▶ results, in the order of the entries
//!          └─ tables of one home ───▶ that home ───┘
//! ```
//!
//! The parts go through the [pipeline](super::pipeline) at the same time. All entries of a table take the same route, so
//! those on one key apply in order. Some data types have parts of their own, which may go [key by key](by_key).

#![expect(clippy::result_large_err, reason = "an entry's failure is no larger than its item")]

mod by_key;
mod moved;
mod part;
mod siblings;
mod table_entries;

use core::iter::zip;
use std::borrow::Cow;

use futures_util::future::join_all;
use tokio::time::{Instant, sleep};
use tombolo_actors::{RETRY, RequestError, SubmitError};
use tombolo_causality::RegionId;
use tombolo_protocol::{ItemRequest, ItemResponse};
use tombolo_replication::leader::Slicing;
use tombolo_replication::read_router::Hop;
use tombolo_replication::request::{EntryResult, ItemWrite, WriteOptions};
use tombolo_replication::{Quorum, Strategy};

pub(super) use self::by_key::{PlacedWrite, entry_identity};
pub(super) use self::part::PartMessage;
pub(super) use self::table_entries::TableEntries;
use super::call::Routing;
use super::data_types::{KeyWriter, TypeSteps};
use super::decider::{self, KeyedRequest, WriteAttempt};
use super::folds::resolve_written;
use super::forwarding::{PeerReply, misdirected};
use super::{Client, ClientContext, check_entry_count};

/// The way that a table's writes take.
#[derive(Clone, Copy, PartialEq, Eq)]
enum PartRoute {
    Home(RegionId),
    Here(Strategy),
    /// The tables' data type may write the entries key by key.
    ByKey(KeyWriter),
}

/// The entries that take one route.
struct BatchPart<'a> {
    route: PartRoute,
    /// The place of each entry in the batch.
    indices: Vec<usize>,
    writes: Cow<'a, [ItemWrite]>,
}

/// The end of one attempt to write a part.
enum PartOutcome {
    /// Each entry has its result, from this region or from another.
    Done(Vec<EntryResult>),
    /// Nothing was done, because the part's tables no longer share its route.
    Rerouted,
}

impl BatchPart<'_> {
    fn keyed(&self, options: &WriteOptions) -> Option<KeyedRequest<'_>> {
        Some(match self.route {
            PartRoute::ByKey(_) => KeyedRequest::PartByKey(options.identity?, &self.writes),
            _ => KeyedRequest::Part(options.identity?, &self.writes),
        })
    }
}

impl PartRoute {
    fn new(strategy: Strategy, members: usize) -> Self {
        match strategy {
            Strategy::MultiLeader => Self::Here(strategy),
            Strategy::LeaderFollower(settings) => Self::Home(settings.home),
            Strategy::Quorum(quorum) => {
                Self::Here(Strategy::Quorum(Quorum { preset: None, ..quorum.among(members) }))
            }
        }
    }
}

impl Client<'_> {
    /// Writes entries that succeed or fail alone, and returns their results in order.
    ///
    /// The call itself fails only if one failure, with one outcome, is that of all entries.
    pub async fn batch(
        &mut self,
        writes: &[ItemWrite],
        options: &WriteOptions,
    ) -> Result<Vec<EntryResult>, RequestError> {
        check_entry_count(writes.len())?;
        let mut results = self.route_batch(writes, options).await?;
        if self.context.hop == Hop::First && results.iter().any(moved::is_moved) {
            Box::pin(self.follow_moves(writes, options, &mut results)).await;
        }
        Ok(results)
    }

    async fn route_batch(
        &mut self,
        writes: &[ItemWrite],
        options: &WriteOptions,
    ) -> Result<Vec<EntryResult>, RequestError> {
        self.grants()?;
        self.check_caught_up()?;
        let deadline = Instant::now() + options.guarantees.timeout;
        let mut results = Vec::with_capacity(writes.len());
        let mut pending = Vec::with_capacity(writes.len());
        for (index, write) in writes.iter().enumerate() {
            match self.authorize_entry(write) {
                Ok(()) => pending.push(index),
                Err(error) => results.push((index, Err(error.failure()))),
            }
        }
        while !pending.is_empty() {
            let parts = self.split(writes, &core::mem::take(&mut pending), options);
            self.check_own_key(parts.iter().filter_map(|part| part.keyed(options))).await?;
            if self.context.hop == Hop::Forwarded && parts.len() > 1 {
                // The forwarding region saw one route for these entries, so its catalog differs from this region's.
                return Err(misdirected(self.region.name()).relayed());
            }
            let outcomes = self.write_parts(&parts, options, deadline).await;
            for (BatchPart { indices, .. }, outcome) in zip(parts, outcomes) {
                let error = match outcome {
                    Ok(PartOutcome::Done(written)) if is_whole(&indices, writes) => {
                        return Ok(written);
                    }
                    Ok(PartOutcome::Done(written)) => {
                        results.extend(zip(indices, written));
                        continue;
                    }
                    Ok(PartOutcome::Rerouted) if Instant::now() < deadline => {
                        pending.extend(indices);
                        continue;
                    }
                    Ok(PartOutcome::Rerouted) => SubmitError::Overloaded.into(),
                    Err(error) => error,
                };
                if indices.len() == writes.len() {
                    return Err(error);
                }
                let failure = error.failure();
                results.extend(indices.into_iter().map(|index| (index, Err(failure.clone()))));
            }
            if !pending.is_empty() {
                sleep(RETRY).await;
            }
        }
        Ok(in_order(results))
    }

    /// Splits entries by route. An unknown table counts as `multi_leader`: the session may still bring it.
    ///
    /// Tables that an earlier attempt has passed on to different peers stay apart.
    fn split<'a>(
        &self,
        writes: &'a [ItemWrite],
        indices: &[usize],
        options: &WriteOptions,
    ) -> Vec<BatchPart<'a>> {
        let deciders = self.region.peers().deciders();
        let identity =
            options.identity.filter(|_| self.context.hop == Hop::First && !deciders.is_empty());
        let view = self.region.data().view();
        let members = self.region.cluster().members().members().len();
        let mut routes: Vec<(PartRoute, Option<RegionId>, Vec<usize>)> = Vec::new();
        for of_table in indices.chunk_by(|one, other| writes[*one].table == writes[*other].table) {
            let name = &writes[of_table[0]].table;
            let route = match view.catalog().by_name(name) {
                Some(table) => match KeyWriter::of(table) {
                    Some(key_writer) => PartRoute::ByKey(key_writer),
                    None => PartRoute::new(table.shape.strategy, members),
                },
                None => PartRoute::Here(Strategy::MultiLeader),
            };
            let decider = identity
                .filter(|_| !matches!(route, PartRoute::Home(_)))
                .and_then(|identity| deciders.peer_of(KeyedRequest::table_key(identity, name)));
            match routes.iter_mut().find(|(known, peer, _)| *known == route && *peer == decider) {
                Some((_, _, indices)) => indices.extend(of_table),
                None => routes.push((route, decider, of_table.to_vec())),
            }
        }
        let parts = routes.into_iter().map(|(route, _, indices)| {
            let writes = if is_whole(&indices, writes) {
                Cow::Borrowed(writes)
            } else {
                indices.iter().map(|index| writes[*index].clone()).collect()
            };
            BatchPart { route, indices, writes }
        });
        parts.collect()
    }

    /// Writes all parts at the same time, each with a copy of the client's state.
    async fn write_parts(
        &mut self,
        parts: &[BatchPart<'_>],
        options: &WriteOptions,
        deadline: Instant,
    ) -> Vec<Result<PartOutcome, RequestError>> {
        // The copies must share one account.
        self.account();
        // A part that writes here must know of a loss first. The join would otherwise drop its write too.
        self.context.drop_lost_tags(self.region);
        let mut contexts = vec![self.context.clone(); parts.len()];
        let written = zip(parts, &mut contexts).map(|(part, context)| {
            let client = Client { region: self.region, context, http: self.http.clone() };
            client.attempt_part(part, options, deadline)
        });
        let written = join_all(written).await;
        if let Some(joined) = contexts.into_iter().reduce(ClientContext::join) {
            *self.context = joined;
        }
        written
    }

    async fn attempt_part(
        self,
        part: &BatchPart<'_>,
        options: &WriteOptions,
        deadline: Instant,
    ) -> Result<PartOutcome, RequestError> {
        let attempt = self.begin_attempt(part.keyed(options))?;
        let outcome = self.write_part(part, options, attempt.as_ref(), deadline).await;
        decider::finish(attempt.as_ref());
        outcome
    }

    async fn write_part(
        mut self,
        part: &BatchPart<'_>,
        options: &WriteOptions,
        attempt: Option<&WriteAttempt<'_>>,
        deadline: Instant,
    ) -> Result<PartOutcome, RequestError> {
        let BatchPart { route, writes, .. } = part;
        let typed = || ItemRequest::Batch { writes: writes.to_vec(), options: *options };
        // An earlier attempt has passed the part on whole if it did not know its table yet. Only a patch waits
        // for its table before it gets here; a put or a delete does not.
        let is_passed_on = attempt.is_some_and(WriteAttempt::has_peer);
        let key_writer = match *route {
            PartRoute::ByKey(key_writer) if key_writer.routes_each_entry() && !is_passed_on => {
                Some(key_writer)
            }
            _ => {
                let mut call = self.call(options.guarantees, Some(&typed))?;
                call.attempt = attempt;
                if let Some(reply) = call.await_session_for_writes(writes).await? {
                    return self.receive_results(reply, writes.len());
                }
                self.needed_writer(writes)
            }
        };
        if let Some(key_writer) = key_writer {
            if *route != PartRoute::ByKey(key_writer) {
                // The session has brought a table that was unknown at the split.
                return Ok(PartOutcome::Rerouted);
            }
            let results = Box::pin(self.write_by_key(key_writer, writes, options, deadline)).await;
            return Ok(PartOutcome::Done(results));
        }
        let options = &self.own_options(options);
        let mut call = self.call(options.guarantees, Some(&typed))?;
        call.attempt = attempt;
        match call.write_entries(writes, options, Slicing::ByWork, deadline).await? {
            Routing::Here(mut results) => {
                TypeSteps::default()
                    .finish(self.region, self.context, results.iter_mut().flatten())
                    .await;
                resolve_written(self.region, self.context, results.iter_mut().flatten()).await;
                Ok(PartOutcome::Done(results))
            }
            Routing::Elsewhere(reply) => self.receive_results(reply, writes.len()),
            Routing::Rerouted => Ok(PartOutcome::Rerouted),
        }
    }

    /// Returns the writer that some of `writes` need, if they cannot all share a message to the leader.
    fn needed_writer(&self, writes: &[ItemWrite]) -> Option<KeyWriter> {
        let view = self.region.data().borrow_view();
        writes.chunk_by(|one, next| one.table == next.table).find_map(|of_table| {
            let key_writer = KeyWriter::of(view.catalog().by_name(&of_table[0].table)?)?;
            key_writer.is_needed_by(of_table).then_some(key_writer)
        })
    }

    fn receive_results(
        &mut self,
        reply: PeerReply,
        count: usize,
    ) -> Result<PartOutcome, RequestError> {
        self.receive(reply, |response| match response {
            ItemResponse::Results(results) if results.len() == count => {
                Some(PartOutcome::Done(results))
            }
            _ => None,
        })
    }
}

impl ClientContext {
    /// Joins the states that two parts of one request have left.
    fn join(mut self, mut other: Self) -> Self {
        self.learn_losses(&other.lost);
        other.learn_losses(&self.lost);
        self.session.join(&other.session);
        self.peer_starts.join(&other.peer_starts);
        Self {
            is_decided_globally: self.is_decided_globally && other.is_decided_globally,
            weak_quorum: self.weak_quorum.or(other.weak_quorum),
            served_by: if self.served_by == other.served_by { self.served_by } else { None },
            times: self.times.or(other.times),
            ..self
        }
    }
}

/// Returns true if `indices` name all of `writes`, in their order.
fn is_whole(indices: &[usize], writes: &[ItemWrite]) -> bool {
    indices.iter().copied().eq(0..writes.len())
}

/// Sorts results by the places of their entries.
fn in_order(mut results: Vec<(usize, EntryResult)>) -> Vec<EntryResult> {
    results.sort_unstable_by_key(|(index, _)| *index);
    results.into_iter().map(|(_, result)| result).collect()
}
