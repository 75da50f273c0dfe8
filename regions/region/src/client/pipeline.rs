//! A write must be decided by the right leader, and held by enough regions before the client hears of it.
//!
//! For example, a `PUT` to a `sync` table is forwarded to the table's home, goes to the leader there, and waits for
//! the followers. A transaction, a batch and a procedure need the same steps, so all take this pipeline:
//!
//! ```text
//! route            prepare                   submit                   confirm
//! multi_leader     ───────────────────────▶  leader ───────────────▶  w regions
//! quorum           read N − W + 1 regions ▶  leader ───────────────▶  W regions
//! leader_follower  reach the home ────────▶  leader, wait for room ▶  followers of this epoch
//! ```
//!
//! Each call supplies its message to the leader as a [`WriteMessage`]. If a table changes its home or its strategy
//! on the way, nothing is written, and the call starts again.

mod confirm;

use std::sync::Arc;

use tokio::time::{Instant, sleep};
use tombolo_actors::{RETRY, RequestError, SubmitError};
use tombolo_datatypes::Operation;
use tombolo_replication::leader::{ItemCommand, PerItem, WriteRefusal};
use tombolo_replication::{ItemKey, Quorum, Strategy, TableDefinition, TableId};

pub(super) use self::confirm::Confirmation;
use super::call::{ClientCall, Routing};
use super::change_memory::Building;
use super::claim::ONLY_SINGLE;
use super::home::{HomeTable, HomeTables};
use super::session::named_by;

/// One call's message to the leader.
pub(super) trait WriteMessage {
    /// The leader's answer.
    type Answer;

    /// Returns the tables that it writes, each once.
    fn tables(&self) -> PerItem<TableId>;

    /// Returns the operations that are known before the leader has the message.
    fn items(&self) -> impl Iterator<Item = &ItemCommand> {
        core::iter::empty()
    }

    fn building(&self) -> Building {
        Building::InSlices
    }

    /// Returns the memory of its changes, if that is known without an estimate of its items.
    fn change_bytes(&self) -> Option<usize> {
        None
    }

    /// Returns the only item that the decision depends on. Without one, reads from other regions cover all items.
    fn only_item(&self) -> Option<&ItemKey> {
        None
    }

    /// Returns the deadline that it shares with other messages. Without one, it gets the call's whole timeout.
    fn deadline(&self) -> Option<Instant> {
        None
    }

    /// Sends the message, and returns once the answer is durable in this region.
    ///
    /// At a home, `home_tables` has the order of [`Self::tables`], and this is called again if the leader had no
    /// room. Elsewhere `home_tables` is empty, and this is called once.
    async fn submit(
        &mut self,
        call: &mut ClientCall<'_>,
        home_tables: &[HomeTable],
    ) -> Result<Self::Answer, RequestError>;

    /// Hands each change in `answer` to [`ClientCall::confirm_write`], and what was only read to [`ClientCall::confirm_read`].
    /// A write that needs no other region skips this step.
    async fn confirm(
        &mut self,
        call: &ClientCall<'_>,
        route: WriteRoute<'_>,
        answer: &Self::Answer,
    ) -> Result<Confirmation, RequestError>;
}

/// The route that a message has taken.
#[derive(Clone, Copy)]
pub(super) struct WriteRoute<'a> {
    pub(super) strategy: Strategy,
    /// The tables that it writes.
    pub(super) tables: &'a [TableId],
    /// The tables, if the strategy has a home.
    pub(super) home_tables: &'a [HomeTable],
    /// The end of all waits for other regions.
    pub(super) deadline: Instant,
}

impl<'a> WriteRoute<'a> {
    /// Returns the route of a write to `table` alone.
    pub(super) fn of(table: &'a Arc<TableDefinition>, deadline: Instant) -> Self {
        let strategy = table.shape.strategy;
        let home_tables =
            if strategy.home().is_some() { core::slice::from_ref(table) } else { &[] };
        Self { strategy, tables: core::slice::from_ref(&table.id), home_tables, deadline }
    }
}

impl ClientCall<'_> {
    /// Takes `message` through the pipeline. Its tables share `strategy`.
    ///
    /// Unless they have a home, the caller has [waited for the session](Self::await_session_for_write), which may define them.
    pub(super) async fn send<M: WriteMessage>(
        &mut self,
        strategy: Strategy,
        message: &mut M,
    ) -> Result<Routing<M::Answer>, RequestError> {
        self.check_level(strategy)?;
        if self.guarantees.is_global && strategy.home().is_none() {
            return Err(RequestError::Unsupported(ONLY_SINGLE));
        }
        // A write to a Redis cache first reserves its bytes there. A batch does so later, for each slice.
        let mut reservations = Vec::new();
        if self.region.redis_cache().has_caches() && message.building() != Building::InSlices {
            reservations = Box::pin(self.region.redis_cache().reserve_all(message.items())).await;
        }
        let sent = if strategy == Strategy::MultiLeader && self.write_concern(strategy) <= 1 {
            self.reserve_change(message).await?;
            match message.submit(self, &[]).await {
                Ok(answer) if self.present_concern(&message.tables()) > 1 => {
                    Box::pin(self.confirm_late(message, answer)).await
                }
                submitted => submitted.map(Routing::Here),
            }
        } else {
            Box::pin(self.coordinate(strategy, message)).await
        };
        for reservation in reservations {
            Box::pin(reservation.settle()).await;
        }
        match sent {
            Err(RequestError::Submit(SubmitError::NotHome)) => Ok(Routing::Rerouted),
            sent => sent,
        }
    }

    /// Refuses a call whose read level needs a home that `strategy` lacks.
    pub(super) fn check_level(&self, strategy: Strategy) -> Result<(), SubmitError> {
        let fits = self.guarantees.consistency.is_none_or(|level| level.fits(strategy));
        if fits { Ok(()) } else { Err(WriteRefusal::NoHome.into()) }
    }

    /// Prepares, submits and confirms a write that may need other regions.
    async fn coordinate<M: WriteMessage>(
        &mut self,
        strategy: Strategy,
        message: &mut M,
    ) -> Result<Routing<M::Answer>, RequestError> {
        let mut deadline = self.start_timeout(message);
        let mut home_tables = HomeTables::new();
        match strategy {
            Strategy::MultiLeader => {}
            Strategy::Quorum(quorum) => {
                self.read_before_write(message, quorum, deadline).await?;
            }
            Strategy::LeaderFollower(_) => {
                let version = named_by(message.items().map(|item| item.condition.as_ref()));
                let freshness = self.freshness_of_write(None, version.as_ref());
                match self.reach_home(&message.tables(), freshness, deadline).await? {
                    Routing::Here(tables) => home_tables = tables,
                    Routing::Elsewhere(reply) => return Ok(Routing::Elsewhere(reply)),
                    Routing::Rerouted => return Ok(Routing::Rerouted),
                }
            }
        }

        self.reserve_change(message).await?;
        // Take the permit to wait before submitting, because a write cannot be refused once the leader has applied it.
        let will_wait = strategy.home().is_some() || self.write_concern(strategy) > 1;
        let _permit = if will_wait { Some(self.wait_permit()?) } else { None };
        let submitted = loop {
            match message.submit(self, &home_tables).await {
                Err(RequestError::Submit(SubmitError::TooManyUnconfirmed)) => {}
                submitted => break submitted,
            }
            self.wait_for_room(deadline).await?;
        };

        if strategy == Strategy::MultiLeader {
            // The timeout begins with the first wait for another region.
            deadline = self.start_timeout(message);
        }
        let tables = message.tables();
        let route = WriteRoute { strategy, tables: &tables, home_tables: &home_tables, deadline };
        let confirmation = match &submitted {
            Ok(answer) => message.confirm(self, route, answer).await?,
            Err(error) if reveals_state(error) => {
                self.confirm_read(route, message.only_item()).await?
            }
            Err(_) => Confirmation::Stands,
        };
        match confirmation {
            Confirmation::Stands => submitted.map(Routing::Here),
            Confirmation::ReignEnded => Ok(Routing::Rerouted),
        }
    }

    /// Confirms a multi-leader write whose table has got a quorum on the way.
    async fn confirm_late<M: WriteMessage>(
        &self,
        message: &mut M,
        answer: M::Answer,
    ) -> Result<Routing<M::Answer>, RequestError> {
        let tables = message.tables();
        let strategy = Strategy::MultiLeader;
        let deadline = self.start_timeout(message);
        let route = WriteRoute { strategy, tables: &tables, home_tables: &[], deadline };
        message.confirm(self, route, &answer).await?;
        Ok(Routing::Here(answer))
    }

    fn start_timeout(&self, message: &impl WriteMessage) -> Instant {
        message.deadline().unwrap_or_else(|| Instant::now() + self.guarantees.timeout)
    }

    /// Fetches the acknowledged writes that a write to a quorum table must follow.
    async fn read_before_write(
        &mut self,
        message: &impl WriteMessage,
        quorum: Quorum,
        deadline: Instant,
    ) -> Result<(), RequestError> {
        let quorum = quorum.among(self.members());
        let requested = Quorum { w: self.guarantees.w.unwrap_or(quorum.w), ..quorum };
        self.note_quorum(requested);
        if !quorum.is_ordered || !requested.overlaps() || message.items().all(commutes) {
            return Ok(());
        }
        let regions = quorum.read_before_write(requested.w);
        self.read_quorum(message.only_item().cloned(), regions, deadline).await
    }

    /// Waits briefly for the followers to confirm earlier writes, after the leader has reported too many unconfirmed
    /// ones.
    async fn wait_for_room(&self, deadline: Instant) -> Result<(), RequestError> {
        if Instant::now() >= deadline {
            let cause = SubmitError::TooManyUnconfirmed.to_string();
            return Err(self.unavailable(self.region.name(), cause));
        }
        sleep(RETRY).await;
        Ok(())
    }
}

/// Returns true if `command` has the same effect before and after any other write.
fn commutes(command: &ItemCommand) -> bool {
    command.condition.is_none() && matches!(command.operation, Operation::Increment(_))
}

/// Returns true if `error` is a refusal that depends on an item's state, and so is a read.
fn reveals_state(error: &RequestError) -> bool {
    matches!(
        error.refusal(),
        Some(WriteRefusal::VersionMismatch | WriteRefusal::Rule(_) | WriteRefusal::Operation(_))
    )
}
