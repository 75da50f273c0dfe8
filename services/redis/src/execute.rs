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
use tombolo_actors::{
    Client, ClientContext, Commands, Executed, ForwardAnswer, ForwardHandler, ForwardRequest,
    Procedure, RequestError,
};
use tombolo_causality::RegionId;
use tombolo_protocol::{ItemRequest, ItemResponse};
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
    /// Returns the replies to the first units of `batch`, at least one. An error concerns all its units.
    pub(crate) async fn execute(
        self: &Arc<Self>,
        context: &mut ClientContext,
        batch: Batch,
    ) -> Result<Vec<Reply>, RequestError> {
        let job = Job { server: Arc::clone(self), principal: context.principal.clone(), batch };
        let effects = if !job.batch.uses_keys() {
            job.on_view(self.region.view()).await
        } else if job.batch.writes() {
            job.write(context).await
        } else {
            job.read(context).await
        }?;
        for [channel, message] in &effects.publications {
            self.publish(channel, message);
            // Subscribers on this worker must get their turn.
            tokio::task::yield_now().await;
        }
        Ok(effects.replies)
    }
}

impl Job {
    async fn read(&self, context: &mut ClientContext) -> Result<Effects, RequestError> {
        let commands = Commands { table: self.batch.table, encode: &|| self.batch.encode() };
        let view = match Client::new(&self.server.region, context).view_for(commands).await? {
            Executed::Here(view) => view,
            Executed::Elsewhere(replies) => return Ok(self.decode(&replies)),
        };
        if view.is_remote()
            && let Some(table) = view.catalog().by_name(self.batch.table)
        {
            let items: Vec<_> =
                self.batch.keys().into_iter().map(|key| ItemKey { table: table.id, key }).collect();
            fetch_items(&view, &items).await?;
        }
        self.on_view(view).await
    }

    async fn on_view(&self, view: Arc<View>) -> Result<Effects, RequestError> {
        let mut attempt =
            |units: &[&Unit]| self.attempt(Source::Worker(&view), units, Allowance::SHORT);
        let effects = self.batch.with_units(&mut |units| together_or_singly(units, &mut attempt));
        if effects.replies.is_empty() {
            Ok(Box::pin(self.in_background(Some(view))).await?.1)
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
        let first = Self { batch: self.batch.first(), ..self.clone() };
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
        let commands = Commands { table: self.batch.table, encode: &|| self.batch.encode() };
        let create = || {
            Box::new(Write { keys: OnceCell::new(), work: work(), done: Effects::default() })
                as Box<dyn Procedure>
        };
        Ok(match Client::new(&self.server.region, context).run(commands, &create).await? {
            Executed::Elsewhere(replies) => self.decode(&replies),
            Executed::Here(write) => match (write as Box<dyn Any>).downcast::<Write>() {
                Ok(write) => write.done,
                Err(_) => unreachable!("the leader returns the procedure that it was given"),
            },
        })
    }

    /// Drafts the first unit on `view`, or on the latest one.
    async fn in_background(
        &self,
        view: Option<Arc<View>>,
    ) -> Result<(Reads, Effects), RequestError> {
        let (job, server) = (self.clone(), &self.server);
        let permits = if self.batch.units()[0].has_script() {
            &server.script_permits
        } else {
            &server.command_permits
        };
        let permit = permits.acquire().await?;
        server.region.metrics().redis_background_runs.inc();
        let view = view.map_or_else(|| server.region.feed_view(), Ok)?;
        let drafted = run_blocking(permit, move || {
            let mut reads = Reads::default();
            let source = Source::Background(&view, &mut reads, Instant::now());
            let effects = outcome(job.attempt(source, &[&job.batch.units()[0]], Allowance::LONG));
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

    /// Reads the replies of another region.
    fn decode(&self, mut body: &[u8]) -> Effects {
        let count = self.batch.units().len();
        let replies = match Reply::decode(&mut body) {
            Ok(Reply::Array(replies)) if (1..=count).contains(&replies.len()) => replies,
            _ => vec![Reply::error("UNCONFIRMED the home region sent an invalid reply"); count],
        };
        Effects { replies, ..Effects::default() }
    }
}

impl ForwardHandler for Server {
    fn answer(self: Arc<Self>, _: RegionId, request: ForwardRequest) -> ForwardAnswer {
        let execute = async move |context: &mut ClientContext, request| {
            let batch = match request {
                ItemRequest::Commands { table, body, .. } => Batch::decode(&table, &body),
                _ => None,
            };
            let batch = batch
                .ok_or(RequestError::Unsupported("the home region cannot read the command"))?;
            let (protocol, mut body) = (batch.protocol, Vec::new());
            Reply::Array(self.execute(context, batch).await?).encode(protocol, &mut body);
            Ok(ItemResponse::Replies(body))
        };
        Box::pin(async move { Client::answer_by(&request.body, execute).await.reply })
    }
}
