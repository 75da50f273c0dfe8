//! The pipeline gathers the commands that have arrived together, and executes them as one batch.

use core::future::pending;
use core::pin::pin;
use std::collections::VecDeque;
use std::sync::Arc;

use tombolo_datatypes::DataType;
use tombolo_replication::TableDefinition;
use tombolo_resp::{Parser, Reply};

use super::{Closed, Connection};
use crate::batch::{Batch, Unit};
use crate::error::{failed, refused};

/// A batch takes no more commands once they have this size.
const BATCH_BYTES: usize = 256 << 10;

#[derive(Default)]
pub(super) struct Pipeline {
    units: Vec<Unit>,
    /// The replies in order, with a gap for each unit.
    replies: VecDeque<Option<Reply>>,
    pub(super) bytes: usize,
}

impl Pipeline {
    pub(super) fn add(&mut self, unit: Unit) {
        self.bytes +=
            unit.calls().iter().map(|call| Parser::bytes_of(&call.request)).sum::<usize>();
        self.units.push(unit);
        self.replies.push_back(None);
    }

    pub(super) fn add_reply(&mut self, reply: Reply) {
        self.replies.push_back(Some(reply));
    }

    pub(super) fn is_full(&self) -> bool {
        self.bytes >= BATCH_BYTES
    }
}

impl Connection<'_> {
    /// Executes the pipeline, and waits until the client has room for more replies.
    pub(super) async fn flush(&mut self) -> Result<(), Closed> {
        self.send_known_replies();
        if !self.pipeline.units.is_empty() {
            let mut batch =
                Batch::new(self.database, self.protocol, core::mem::take(&mut self.pipeline.units));
            while !batch.units().is_empty() {
                self.wait_for_room().await?;
                let replies = if self.compares_versions() {
                    Box::pin(self.execute_and_compare(&mut batch)).await
                } else {
                    self.execute(&mut batch).await
                };
                for reply in replies {
                    self.pipeline.replies.pop_front();
                    self.send(&reply);
                    self.send_known_replies();
                }
                if !batch.units().is_empty() {
                    self.pause().await?;
                }
            }
            self.pipeline.bytes = 0;
        }
        self.wait_for_room().await
    }

    fn send_known_replies(&mut self) {
        while let Some(reply) = self.pipeline.replies.pop_front_if(|it| it.is_some()).flatten() {
            self.send(&reply);
        }
    }

    pub(super) async fn wait_for_room(&mut self) -> Result<(), Closed> {
        while self.stream.is_congested() {
            self.wait(pin!(pending())).await?;
        }
        Ok(())
    }

    pub(super) async fn execute_one(&mut self, database: usize, unit: Unit) -> Reply {
        Box::pin(self.execute(&mut Batch::new(database, self.protocol, vec![unit])))
            .await
            .swap_remove(0)
    }

    /// Lets the database's home execute `unit`, if there is one.
    pub(super) async fn execute_at_home(&mut self, database: usize, unit: Unit) -> Reply {
        let mut batch = Batch::new(database, self.protocol, vec![unit]);
        batch.needs_home = true;
        Box::pin(self.execute(&mut batch)).await.swap_remove(0)
    }

    /// Takes at least one unit from `batch`, and returns a reply for each.
    pub(super) async fn execute(&mut self, batch: &mut Batch) -> Vec<Reply> {
        // A full disk refuses a batch with any write, but still serves its reads.
        let first = self.server.region.is_storage_full().then(|| batch.first(1));
        let part = first.as_ref().unwrap_or(batch);
        let replies =
            self.try_execute(part).await.unwrap_or_else(|error| vec![error; part.units().len()]);
        batch.advance(replies.len());
        replies
    }

    async fn try_execute(&mut self, batch: &Batch) -> Result<Vec<Reply>, Reply> {
        let table = if batch.uses_keys() { self.prepare_table(batch).await? } else { None };
        let region = &self.server.region;
        if let Some(table) = &table {
            self.context.session = self.history.take_session(table, region);
        }
        let executed = self.server.execute(&mut self.context, batch.clone()).await;
        let session = core::mem::take(&mut self.context.session);
        if let Some(table) = &table {
            let failure = executed.as_ref().err().map(|error| error.failure().outcome);
            self.history.record(table, region, session, failure);
        }
        let effects = executed.map_err(|error| {
            self.admission.record_shortage(error.failure().code.name(), batch.units().len());
            failed(&error)
        })?;
        if !effects.publications.is_empty() {
            let after = self.history.writes(&region.view());
            self.server.publish(self.id, &after, effects.publications).await;
        }
        Ok(effects.replies)
    }

    /// Checks the batch's table, or defines it for a write.
    async fn prepare_table(&self, batch: &Batch) -> Result<Option<Arc<TableDefinition>>, Reply> {
        self.context.grant().check_table(batch.table).map_err(|denial| failed(&denial.into()))?;
        match self.table(batch.table) {
            Some(table) if !table.shape.data_type.is_redis() => Err(Reply::error(format!(
                "ERR table {:?} has the type {}, not redis",
                batch.table, table.shape.data_type
            ))),
            None if batch.writes() => {
                Box::pin(self.admission.define_table(batch.table, DataType::Redis))
                    .await
                    .map_err(|refusal| refused(&refusal))?;
                Ok(self.table(batch.table))
            }
            table => Ok(table),
        }
    }

    pub(super) fn table(&self, name: &str) -> Option<Arc<TableDefinition>> {
        self.server.region.view().catalog().by_name(name).cloned()
    }
}
