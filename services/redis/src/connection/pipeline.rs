//! Each write waits for a sync. So a connection gathers the commands that have arrived together, and executes them as
//! one pipeline. Replies that it knows at once, such as `QUEUED`, wait for their turn.

use core::future::pending;
use core::pin::pin;
use std::collections::VecDeque;

use tokio::time::Instant;
use tombolo_redis_executor::{Pipeline, Unit};
use tombolo_resp::{Parser, Reply};

use super::{Closed, RedisConnection};

/// A pipeline takes no more commands once they have this size.
const PIPELINE_BYTES: usize = 256 << 10;

#[derive(Default)]
pub(super) struct PendingCommands {
    units: Vec<Unit>,
    /// The replies in order, with a gap for each unit.
    replies: VecDeque<Option<Reply>>,
    /// The command that the client sent for each gap.
    commands: VecDeque<&'static str>,
    pub(super) bytes: usize,
}

impl PendingCommands {
    fn add(&mut self, command: &'static str, unit: Unit) {
        for invocation in unit.invocations() {
            self.bytes += Parser::bytes_of(&invocation.request);
        }
        self.units.push(unit);
        self.replies.push_back(None);
        self.commands.push_back(command);
    }

    pub(super) fn add_reply(&mut self, reply: Reply) {
        self.replies.push_back(Some(reply));
    }

    pub(super) fn is_full(&self) -> bool {
        self.bytes >= PIPELINE_BYTES
    }
}

impl RedisConnection<'_> {
    pub(super) fn add_unit(&mut self, unit: Unit) {
        if let Some(tracking) = &mut self.tracking {
            tracking.begin_reads(unit.invocations());
        }
        self.pending.add(self.command, unit);
    }

    /// Executes the pipeline, and waits until the client has room for more replies.
    pub(super) async fn execute_pending(&mut self) -> Result<(), Closed> {
        self.send_known_replies();
        if !self.pending.units.is_empty() {
            let units = core::mem::take(&mut self.pending.units);
            let mut pipeline = Pipeline::new(self.client.database, self.client.protocol, units);
            while !pipeline.is_empty() {
                self.wait_for_room().await?;
                let began = Instant::now();
                let replies = self.client.execute(&mut pipeline).await;
                let share = began.elapsed() / replies.len().max(1).try_into().unwrap_or(u32::MAX);
                for reply in replies {
                    self.pending.replies.pop_front();
                    let command = self.pending.commands.pop_front().unwrap_or_default();
                    self.answer(command, share, reply);
                    self.send_known_replies();
                }
                self.count_replies();
                if !pipeline.is_empty() {
                    self.pause().await?;
                }
            }
            self.pending.bytes = 0;
            self.end_reads().await?;
        }
        self.wait_for_room().await
    }

    fn send_known_replies(&mut self) {
        while let Some(reply) = self.pending.replies.pop_front_if(|slot| slot.is_some()).flatten() {
            self.send(reply);
        }
    }

    pub(super) async fn wait_for_room(&mut self) -> Result<(), Closed> {
        while self.stream.is_congested() {
            self.wait(pin!(pending())).await?;
        }
        Ok(())
    }
}
