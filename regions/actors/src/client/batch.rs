//! A batch writes entries that succeed or fail alone.
//!
//! ```text
//!          ┌─ multi_leader tables ──▶ this region ─┐
//! entries ─┼─ tables of one quorum ─▶ this region ─┼─▶ results, in the order of the entries
//!          └─ tables of one home ───▶ that home ───┘
//! ```
//!
//! Each route takes one part, and the parts run at the same time. All entries of a table take the same route, so
//! those on one key apply in order.

#![expect(clippy::result_large_err, reason = "an entry's failure is no larger than its item")]

mod by_key;
mod part;

use core::iter::zip;
use std::borrow::Cow;

use futures_util::future::join_all;
use tokio::time::{Instant, sleep};
use tombolo_causality::RegionId;
use tombolo_protocol::{ItemRequest, ItemResponse};
use tombolo_replication::Strategy;
use tombolo_replication::read_router::Hop;
use tombolo_replication::request::{EntryResult, ItemWrite, WriteOptions};

use super::call::Served;
use super::data_types::bounded_counter::is_bounded;
use super::data_types::text::{Strings, is_text, needs_engine};
use super::folds::resolve_written;
use super::forwarding::misdirected;
use super::{Client, ClientContext, check_entry_count};
use crate::cluster::replicas::RETRY;
use crate::error::{RequestError, SubmitError};

/// The way that a table's writes take.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Route {
    Home(RegionId),
    Here(Strategy),
    /// Each entry is a write of its own.
    Singly,
    /// The entries are on texts, and consecutive edits of one text are one write.
    Texts,
}

/// The entries that take one route.
struct Part<'a> {
    route: Route,
    /// The place of each entry in the batch.
    indices: Vec<usize>,
    writes: Cow<'a, [ItemWrite]>,
}

/// The results of a part, or `None` if nothing was done because its tables no longer share a route.
type PartResult = Result<Option<Vec<EntryResult>>, RequestError>;

impl Route {
    fn new(strategy: Strategy, members: usize) -> Self {
        match strategy {
            Strategy::MultiLeader => Self::Here(strategy),
            Strategy::LeaderFollower(settings) => Self::Home(settings.home),
            Strategy::Quorum(quorum) => {
                Self::Here(Strategy::Quorum(quorum.among(members)).without_preset())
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
        self.grant()?;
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
            let parts = self.split(writes, &core::mem::take(&mut pending));
            if self.context.hop == Hop::Forwarded && parts.len() > 1 {
                // The sender has split them by another catalog.
                return Err(misdirected(self.region.name()).relayed());
            }
            let written = self.write_parts(&parts, options, deadline).await;
            for (Part { indices, .. }, written) in zip(parts, written) {
                let error = match written {
                    Ok(Some(written)) if is_whole(&indices, writes) => return Ok(written),
                    Ok(Some(written)) => {
                        results.extend(zip(indices, written));
                        continue;
                    }
                    Ok(None) if Instant::now() < deadline => {
                        pending.extend(indices);
                        continue;
                    }
                    Ok(None) => SubmitError::Overloaded.into(),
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
    fn split<'a>(&self, writes: &'a [ItemWrite], indices: &[usize]) -> Vec<Part<'a>> {
        let view = self.region.view();
        let members = self.region.members().members().len();
        let mut routes: Vec<(Route, Vec<usize>)> = Vec::new();
        for of_table in indices.chunk_by(|one, other| writes[*one].table == writes[*other].table) {
            let route = match view.catalog().by_name(&writes[of_table[0]].table) {
                Some(table) if table.shape.data_type.has_floor() => Route::Singly,
                Some(table) if table.shape.data_type.is_text() => Route::Texts,
                Some(table) => Route::new(table.shape.strategy, members),
                None => Route::Here(Strategy::MultiLeader),
            };
            match routes.iter_mut().find(|(known, _)| *known == route) {
                Some((_, indices)) => indices.extend(of_table),
                None => routes.push((route, of_table.to_vec())),
            }
        }
        let parts = routes.into_iter().map(|(route, indices)| {
            let writes = if is_whole(&indices, writes) {
                Cow::Borrowed(writes)
            } else {
                indices.iter().map(|index| writes[*index].clone()).collect()
            };
            Part { route, indices, writes }
        });
        parts.collect()
    }

    /// Writes all parts at the same time, each with a copy of the client's state.
    async fn write_parts(
        &mut self,
        parts: &[Part<'_>],
        options: &WriteOptions,
        deadline: Instant,
    ) -> Vec<PartResult> {
        let mut contexts = vec![self.context.clone(); parts.len()];
        let written = zip(parts, &mut contexts).map(|(part, context)| {
            let client = Client { region: self.region, context, http: self.http.clone() };
            client.write_part(part, options, deadline)
        });
        let written = join_all(written).await;
        if let Some(joined) = contexts.into_iter().reduce(ClientContext::join) {
            *self.context = joined;
        }
        written
    }

    async fn write_part(
        mut self,
        Part { route, writes, .. }: &Part<'_>,
        options: &WriteOptions,
        deadline: Instant,
    ) -> PartResult {
        if *route == Route::Singly {
            return Ok(Some(Box::pin(self.write_singly(*route, writes, options, deadline)).await));
        }
        let typed = || ItemRequest::Batch { writes: writes.to_vec(), options: *options };
        let own_options = &self.own_options(options);
        let mut call = self.call(options.guarantees, Some(&typed))?;
        let tables = || writes.chunk_by(|one, other| one.table == other.table).map(|same| &same[0]);
        let served = match call.prepare_writes(writes).await? {
            Some(reply) => Served::Elsewhere(reply),
            // The session has brought the table.
            None if tables().any(|write| is_bounded(call.region, write)) => Served::Here(None),
            None if tables().any(|write| is_text(call.region, write))
                && writes.iter().any(|write| needs_engine(call.region, write)) =>
            {
                if *route != Route::Texts {
                    return Ok(None);
                }
                return Ok(Some(
                    Box::pin(self.write_singly(*route, writes, options, deadline)).await,
                ));
            }
            None => call.write_entries(writes, own_options, deadline).await?,
        };
        match served {
            Served::Here(mut results) => {
                Strings::default().fill(self.region, results.iter_mut().flatten().flatten()).await;
                resolve_written(self.region, results.iter_mut().flatten().flatten()).await;
                Ok(results)
            }
            Served::Elsewhere(reply) => self.receive(reply, |it| match it {
                ItemResponse::Results(results) if results.len() == writes.len() => {
                    Some(Some(results))
                }
                _ => None,
            }),
        }
    }
}

impl ClientContext {
    /// Joins the states that two parts of one request have left.
    fn join(mut self, other: Self) -> Self {
        self.session.join(&other.session);
        self.lost.extend(other.lost);
        self.session.truncate(&self.lost);
        Self {
            is_decided_globally: self.is_decided_globally && other.is_decided_globally,
            weak_quorum: self.weak_quorum.or(other.weak_quorum),
            served_by: self.served_by.filter(|_| self.served_by == other.served_by),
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
