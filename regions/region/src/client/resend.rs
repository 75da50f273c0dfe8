//! Redis's libraries wait out a slow reply, but hand an error to the application. So commands wait out a failover.
//!
//! ```text
//! attempt ─┬─ answered ──────────────────────────────────────────────▶ its replies
//!          ├─ the home is missing, nothing was done ─┬─ pause ───────▶ next attempt
//!          └─ no answer, or unconfirmed ─ resend ────┘     └─ too late ▶ the error
//! ```
//!
//! Each attempt is tied to one reign, and fails at once without its home. A write that goes to another region is a
//! [`Sending`]: the home records its replies, and looks for those of earlier sendings before it executes a resend. A
//! write in the home's own region has no key and no record.
//!
//! The sender waits between attempts, and the home does not, so a command can be dropped once its connection has
//! closed. No resend follows a failover that merges stranded writes, because the first sending could still arrive and
//! count twice.

use core::time::Duration;
use std::sync::Arc;

use tokio::time::{Instant, sleep};
use tombolo_actors::{AnsweredItems, RETRY, RequestError, RouteError, WriteAnswer, host};
use tombolo_causality::RegionId;
use tombolo_replication::access::Scope;
use tombolo_replication::idempotency::{
    IdempotencyKeyHash, LedgerRecord, RecordedReplies, Sending,
};
use tombolo_replication::leader::PerItem;
use tombolo_replication::request::{ErrorCode, Guarantees, RequestOutcome};
use tombolo_replication::{TableDefinition, TableId};

use super::call::{ClientCall, Routing};
use super::home::{HomeTable, MOVING, survives_failover};
use super::pipeline::{Confirmation, WriteMessage, WriteRoute};
use super::{Client, ClientContext};
use crate::region::Region;

/// The longest wait of commands for a home. They do not wait for one that has been missing for that long.
const HOME_WAIT_MAX: Duration = Duration::from_secs(10);

/// The time between two looks for a new home, while the former one has yet to answer.
const REIGN_CHECK_INTERVAL: Duration = Duration::from_millis(100);

/// The attempts of some commands on a table that fails over by itself.
struct Attempts<'a> {
    region: &'a Region,
    /// The table as the latest attempt has found it.
    table: Arc<TableDefinition>,
    scope: Scope,
    deadline: Instant,
    /// The earliest time at which the home may have been missing for too long.
    next_check: Instant,
    /// The latest sending, once the commands have a key.
    sending: Option<Sending>,
    doubt: Option<Doubt>,
}

/// The first sending whose outcome is unknown.
#[derive(Clone, Copy)]
struct Doubt {
    home: RegionId,
    epoch: u32,
}

/// The meaning of an attempt's error.
enum Setback {
    /// Nothing was done, and a later attempt may succeed.
    Refused,
    /// Another region may have executed the commands.
    Unanswered,
    Final,
}

impl Client<'_> {
    /// Runs `attempt`, which executes commands on `table`. If the table fails over by itself, it repeats `attempt`
    /// until a home has answered, or `has_left` tells that the client no longer waits.
    ///
    /// An attempt with a [resend](ClientContext::sending) must begin with [`Self::recall_replies`].
    pub async fn through_failover<T>(
        &mut self,
        table: &Arc<TableDefinition>,
        scope: Scope,
        has_left: impl FnMut() -> bool,
        attempt: impl AsyncFn(&mut ClientContext) -> Result<T, RequestError>,
    ) -> Result<T, RequestError> {
        if !self.region.cluster().homes().fails_over(table) {
            return attempt(self.context).await;
        }
        Box::pin(self.repeat_until_answered(table, scope, has_left, attempt)).await
    }

    async fn repeat_until_answered<T>(
        &mut self,
        table: &Arc<TableDefinition>,
        scope: Scope,
        mut has_left: impl FnMut() -> bool,
        attempt: impl AsyncFn(&mut ClientContext) -> Result<T, RequestError>,
    ) -> Result<T, RequestError> {
        let mut attempts = Attempts::new(self.region, Arc::clone(table), scope);
        let result = loop {
            attempts.begin(self.context);
            // An unconfirmed answer leaves its write in the session, and a failover may void that.
            let session = attempts.sending.map(|_| self.context.session.clone());
            let error = tokio::select! {
                biased;
                result = attempt(self.context) => match result {
                    Ok(output) => break Ok(output),
                    Err(error) => error,
                },
                error = attempts.deposal(), if attempts.may_abandon() => error,
            };
            if !attempts.pause(&error, &mut has_left).await {
                break Err(attempts.give_up(error));
            }
            if let Some(session) = session {
                self.context.session = session;
            }
        };
        self.context.only_epoch = None;
        self.context.sending = None;
        result
    }

    /// Returns the replies that the earlier sendings of a `resend` have recorded, in order, once their changes have the
    /// table's guarantees. Returns `None` if another region is the home.
    pub async fn recall_replies(
        &mut self,
        table: &str,
        resend: Sending,
    ) -> Result<Option<Vec<RecordedReplies>>, RequestError> {
        self.grants()?.check_some_key(Scope::Write, table)?;
        let table = self.table(table)?;
        let own = self.region.name();
        let mut call = self.call(Guarantees::default(), None)?;
        call.check_epoch(&table)?;
        if table.shape.strategy.home() != Some(own) {
            return Ok(None);
        }
        let mut message = RecallMessage { table: table.id, resend };
        let Routing::Here(records) = call.send(table.shape.strategy, &mut message).await? else {
            return Err(call.unavailable(own, MOVING.to_owned()));
        };
        let replies = records.iter().filter_map(|it| it.record.response.body.replies().cloned());
        Ok(Some(replies.collect()))
    }
}

impl ClientContext {
    /// Returns the sending of the commands that are being executed, if they have a key.
    pub fn sending(&self) -> Option<Sending> {
        self.sending
    }

    /// Ties the context of a forwarded request to its `sending`.
    pub(super) fn receive_sending(&mut self, sending: Sending) {
        self.only_epoch = Some(sending.epoch);
        self.sending = Some(sending);
    }
}

impl ClientCall<'_> {
    /// Refuses a call that is tied to another reign than that of `table`.
    pub(super) fn check_epoch(&self, table: &TableDefinition) -> Result<(), RequestError> {
        let Some(epoch) = self.context.only_epoch else { return Ok(()) };
        let home = table.shape.strategy.home();
        // The sender may have learned of an upgrade before the home.
        let may_record = self.context.sending.is_none() || allows_sendings(self.region);
        if home.is_some() && table.reign.epoch == epoch && may_record {
            return Ok(());
        }
        Err(self.unavailable(home.unwrap_or(self.region.name()), MOVING.to_owned()))
    }
}

impl<'a> Attempts<'a> {
    fn new(region: &'a Region, table: Arc<TableDefinition>, scope: Scope) -> Self {
        let now = Instant::now();
        let deadline = now + HOME_WAIT_MAX;
        Self { region, table, scope, deadline, next_check: now, sending: None, doubt: None }
    }

    /// Returns the table's home, if that is another region.
    fn other_home(&self) -> Option<RegionId> {
        self.table.shape.strategy.home().filter(|home| *home != self.region.name())
    }

    /// Ties the next attempt to the present reign, and gives a forwarded write its key.
    fn begin(&mut self, context: &mut ClientContext) {
        let epoch = self.table.reign.epoch;
        let needs_key = self.scope == Scope::Write
            && self.other_home().is_some()
            && survives_failover(&self.table)
            && allows_sendings(self.region);
        self.sending = match self.sending {
            Some(resend) if resend.is_resend() => Some(Sending { epoch, ..resend }),
            _ => needs_key.then(|| Sending { key: random_key(), number: 0, epoch }),
        };
        context.only_epoch = self.table.shape.strategy.home().map(|_| epoch);
        context.sending = self.sending;
    }

    /// Returns true if the attempt writes nothing in this region, and can be repeated.
    fn may_abandon(&self) -> bool {
        self.other_home().is_some() && (self.scope != Scope::Write || self.sending.is_some())
    }

    /// Returns the attempt's error once a new home serves without the former one, which may never answer.
    async fn deposal(&self) -> RequestError {
        let epoch = self.table.reign.epoch;
        while !self.present_table().is_some_and(|table| table.reign.has_fenced(epoch)) {
            sleep(REIGN_CHECK_INTERVAL).await;
        }
        let home = self.other_home().unwrap_or(self.region.name());
        match self.sending {
            Some(_) => RequestError::ForwardUnanswered { region: home },
            None => RequestError::HomeUnavailable { home, cause: MOVING.to_owned() },
        }
    }

    fn present_table(&self) -> Option<Arc<TableDefinition>> {
        self.region.data().borrow_view().catalog().by_id(&self.table.id).cloned()
    }

    /// Waits until the next attempt is due after `error`. Returns false if there is none.
    async fn pause(&mut self, error: &RequestError, has_left: &mut impl FnMut() -> bool) -> bool {
        let setback = self.judge(error);
        match (&setback, self.other_home(), &mut self.sending) {
            (Setback::Refused, ..) => {}
            (Setback::Unanswered, Some(home), Some(sending)) => {
                sending.number += 1;
                self.doubt.get_or_insert(Doubt { home, epoch: sending.epoch });
            }
            (Setback::Unanswered | Setback::Final, ..) => return false,
        }
        self.table = loop {
            if self.is_home_lost().await {
                return false;
            }
            sleep(RETRY).await;
            // This region may have been frozen meanwhile, for longer than the home keeps its records.
            if Instant::now() >= self.deadline {
                return false;
            }
            let Some(table) = self.present_table().filter(|_| !has_left()) else { return false };
            if table.reign.takeover.is_none() {
                break table;
            }
        };
        if let Some(Doubt { epoch, .. }) = self.doubt {
            let has_home = self.table.shape.strategy.home().is_some();
            if !has_home || !self.table.reign.has_settled(epoch) {
                return false;
            }
        }
        if let Setback::Unanswered = setback {
            self.region.metrics().redis_resends.inc();
        }
        true
    }

    fn judge(&self, error: &RequestError) -> Setback {
        let failure = error.failure();
        let is_refusal = failure.outcome == RequestOutcome::NotApplied;
        match error {
            RequestError::HomeUnavailable { .. } | RequestError::Route(RouteError::Stale) => {
                Setback::Refused
            }
            RequestError::ForwardUnanswered { .. } | RequestError::Remote(_) if !is_refusal => {
                Setback::Unanswered
            }
            RequestError::Remote(_) if ends_with_a_failover(failure.code) => Setback::Refused,
            // After an unanswered sending, the client would get an unknown outcome in place of this refusal.
            _ if self.doubt.is_some() && is_refusal && failure.is_retryable => Setback::Refused,
            _ => Setback::Final,
        }
    }

    /// Returns true if the home has been missing for so long that no command waits for it.
    async fn is_home_lost(&mut self) -> bool {
        let now = Instant::now();
        if now >= self.next_check
            && let Some(home) = self.present_table().and_then(|it| it.shape.strategy.home())
        {
            let missing = self.region.cluster().homes().missing_for(home, HOME_WAIT_MAX).await;
            self.next_check = now + HOME_WAIT_MAX.saturating_sub(missing);
            return missing >= HOME_WAIT_MAX;
        }
        false
    }

    /// Returns the client's error after the last attempt has failed with `error`.
    fn give_up(&self, error: RequestError) -> RequestError {
        let failure = error.failure();
        if failure.code == ErrorCode::HomeUnavailable {
            self.region.metrics().homes_unavailable.inc();
        }
        match self.doubt {
            Some(Doubt { home, .. }) if failure.outcome == RequestOutcome::NotApplied => {
                RequestError::ForwardUnanswered { region: home }
            }
            _ => error,
        }
    }
}

/// Returns true if a home that refuses with `code` soon recovers or is replaced. An overloaded one is neither.
fn ends_with_a_failover(code: ErrorCode) -> bool {
    matches!(
        code,
        ErrorCode::HomeUnavailable
            | ErrorCode::StaleReplica
            | ErrorCode::Starting
            | ErrorCode::CatchingUp
            | ErrorCode::Stopping
            | ErrorCode::NotReady
            | ErrorCode::NotAMember
            | ErrorCode::StorageFull
            | ErrorCode::StorageUnavailable
    )
}

fn allows_sendings(region: &Region) -> bool {
    region.data().borrow_view().catalog().gate().allows(Sending::PROTOCOL_MIN)
}

fn random_key() -> IdempotencyKeyHash {
    let bits = (u128::from(host::fast_random()) << u64::BITS) | u128::from(host::fast_random());
    IdempotencyKeyHash(bits.to_le_bytes())
}

/// The search for the records of a resend. It takes the way of a write, so a recorded change is confirmed as a new one is.
struct RecallMessage {
    table: TableId,
    resend: Sending,
}

impl WriteMessage for RecallMessage {
    type Answer = Vec<Arc<LedgerRecord>>;

    fn tables(&self) -> PerItem<TableId> {
        [self.table].into()
    }

    async fn submit(
        &mut self,
        call: &mut ClientCall<'_>,
        _: &[HomeTable],
    ) -> Result<Self::Answer, RequestError> {
        let data = call.region.data();
        let mut records = Vec::new();
        // A failover keeps the first changes of a sending, so the records have no gap.
        while let Some(record) = data.find_record(self.resend.request(records.len()).into()).await?
        {
            call.context.session.record_write(record.dot);
            records.push(record);
        }
        Ok(records)
    }

    async fn confirm(
        &mut self,
        call: &ClientCall<'_>,
        route: WriteRoute<'_>,
        records: &Self::Answer,
    ) -> Result<Confirmation, RequestError> {
        // Without a record the commands run next, in the same reign, and are confirmed then.
        if let Some(last) = records.last() {
            let items = AnsweredItems::Decided(PerItem::new());
            let write = WriteAnswer { dot: last.dot, items, times: None };
            call.confirm_write(route, &write, None).await?;
        }
        Ok(Confirmation::Stands)
    }
}
