//! A batch first gets a short time on the worker or, if it writes, in the leader.
//!
//! A unit that needs more begins again on a blocking thread. The leader then takes its writes, unless the keys that it
//! has read have changed. So long work holds up nobody else.

use core::any::Any;
use core::cell::OnceCell;
use std::sync::Arc;
use std::time::Instant;

use tombolo_actors::host::permits::run_blocking;
use tombolo_actors::host::reads::fetch_items;
use tombolo_actors::{Client, ClientContext, Commands, Executed, Procedure, RequestError};
use tombolo_replication::ItemKey;
use tombolo_resp::Reply;
use tombolo_storage::View;

use crate::Server;
use crate::attempt::{Allowance, Effects, Job, Source};
use crate::batch::{Batch, Unit};
use crate::procedure::{Work, Write, outcome, together_or_singly};
use crate::reads::Reads;

/// The times that a long unit runs before it gives way to other writers.
const BACKGROUND_ATTEMPTS: usize = 4;

impl Server {
    /// Executes the first units of `batch`, at least one. An error concerns all its units. The caller publishes
    /// the messages.
    pub(crate) async fn execute(
        self: &Arc<Self>,
        context: &mut ClientContext,
        batch: Batch,
    ) -> Result<Effects, RequestError> {
        let job = Job { server: Arc::clone(self), principal: context.principal.clone(), batch };
        let mut effects = if !job.batch.uses_keys() {
            job.on_view(self.region.view(), self.region.expiry_ms()).await
        } else if job.batch.writes() {
            job.write(context).await
        } else {
            job.read(context).await
        }?;
        // A repaired key can name changes that the log has not brought. The session need not wait for those.
        effects.seen.meet(self.region.view().vector());
        context.session.record_read(&effects.seen);
        Ok(effects)
    }
}

impl Job {
    async fn read(&self, context: &mut ClientContext) -> Result<Effects, RequestError> {
        let commands = Commands { table: self.batch.table, encode: &|| self.encode() };
        let mut client = Client::new(&self.server.region, context);
        let executed = if self.batch.needs_home {
            Box::pin(client.view_at_home(commands)).await
        } else if self.batch.has_cursor() {
            Box::pin(client.view_here(commands)).await
        } else {
            client.view_for(commands).await
        };
        let view = match executed? {
            Executed::Here(view) => view,
            Executed::Elsewhere(answer) => return Ok(self.decode(&answer)),
        };
        drop(client);
        let now_ms = context.expiry_ms(&self.server.region);
        if view.is_remote()
            && let Some(table) = view.catalog().by_name(self.batch.table)
        {
            let items: Vec<_> =
                self.batch.keys().into_iter().map(|key| ItemKey { table: table.id, key }).collect();
            fetch_items(&view, &items).await?;
        }
        self.on_view(view, now_ms).await
    }

    async fn on_view(&self, view: Arc<View>, now_ms: u64) -> Result<Effects, RequestError> {
        let mut attempt =
            |units: &[&Unit]| self.attempt(Source::Worker(&view), now_ms, units, Allowance::SHORT);
        let effects = self.batch.with_units(&mut |units| together_or_singly(units, &mut attempt));
        if effects.replies.is_empty() {
            Ok(Box::pin(self.in_background(Some((view, now_ms)))).await?.1)
        } else {
            Ok(effects)
        }
    }

    async fn write(&self, context: &mut ClientContext) -> Result<Effects, RequestError> {
        let effects = self.write_combined(context).await?;
        if effects.replies.is_empty() {
            Box::pin(self.write_alone(context)).await
        } else {
            Ok(effects)
        }
    }

    async fn write_alone(&self, context: &mut ClientContext) -> Result<Effects, RequestError> {
        let effects =
            self.in_leader(context, &|| Work::Execute(self.clone(), Allowance::SHORT)).await?;
        if !effects.replies.is_empty() {
            return Ok(effects);
        }
        let first = Self { batch: self.batch.first(1), ..self.clone() };
        Box::pin(first.write_long(context)).await
    }

    async fn write_long(&self, context: &mut ClientContext) -> Result<Effects, RequestError> {
        let has_script = self.batch.units()[0].has_script();
        let scripts = &self.server.script_locks[self.batch.table];
        for attempt in 0..BACKGROUND_ATTEMPTS {
            // A short script may only have lost the processor.
            if attempt > 0 || has_script {
                let allowance = if attempt == 0 { Allowance::SHORT } else { Allowance::CONTENDED };
                let effects =
                    self.in_leader(context, &|| Work::Execute(self.clone(), allowance)).await?;
                if !effects.replies.is_empty() {
                    return Ok(effects);
                }
            }
            let guards = match attempt {
                _ if !has_script => (None, None),
                0 => (Some(scripts.read().await), None),
                _ => (None, Some(scripts.write().await)),
            };
            let (mut reads, drafted) = self.in_background(None).await?;
            // Without writes the view's time is the unit's. The leader still lets a home confirm what was read.
            if drafted.writes.is_empty() {
                reads = Reads::default();
                drop(guards);
            }
            let effects =
                self.in_leader(context, &|| Work::Commit(reads.clone(), drafted.clone())).await?;
            if !effects.replies.is_empty() {
                return Ok(effects);
            }
        }
        Ok(Effects::reply(Reply::error(
            "TRYAGAIN other clients keep changing the keys of this long command or script",
        )))
    }

    pub(crate) async fn in_leader(
        &self,
        context: &mut ClientContext,
        work: &dyn Fn() -> Work,
    ) -> Result<Effects, RequestError> {
        let commands = Commands { table: self.batch.table, encode: &|| self.encode() };
        let create = || {
            Box::new(Write { keys: OnceCell::new(), work: work(), done: Effects::default() })
                as Box<dyn Procedure>
        };
        Ok(match Client::new(&self.server.region, context).run(commands, &create).await? {
            Executed::Elsewhere(answer) => self.decode(&answer),
            Executed::Here(write) => match (write as Box<dyn Any>).downcast::<Write>() {
                Ok(write) => write.done,
                Err(_) => unreachable!("the leader returns the procedure that it was given"),
            },
        })
    }

    /// Drafts the first unit on a view with its time, or on the latest one.
    async fn in_background(
        &self,
        timed_view: Option<(Arc<View>, u64)>,
    ) -> Result<(Reads, Effects), RequestError> {
        let job = self.clone();
        let server = &self.server;
        let permits = if self.batch.units()[0].has_script() {
            &server.script_permits
        } else {
            &server.command_permits
        };
        let permit = permits.acquire().await?;
        server.metrics.background_runs.inc();
        let (view, now_ms) = timed_view.map_or_else(|| server.region.timed_view(), Ok)?;
        let drafted = run_blocking(permit, move || {
            let mut reads = Reads::default();
            let source = Source::Background(&view, &mut reads, Instant::now());
            let effects =
                outcome(job.attempt(source, now_ms, &[&job.batch.units()[0]], Allowance::LONG));
            (
                reads,
                if effects.replies.is_empty() {
                    Effects::reply(Allowance::exceeded())
                } else {
                    effects
                },
            )
        });
        Ok(drafted.await?)
    }
}
