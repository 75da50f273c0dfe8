//! The pipeline gathers the commands that have arrived together, and executes them as one batch.

use core::future::pending;
use core::pin::pin;
use std::collections::VecDeque;

use tombolo_datatypes::DataType;
use tombolo_resp::{Bytes, Parser, Reply};

use super::commands::Answer;
use super::{Closed, Connection};
use crate::batch::{Batch, Call, Unit, table_of};
use crate::error::{failed, refused, syntax};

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
                for reply in self.execute(&mut batch).await {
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

    /// Takes at least one unit from `batch`, and returns a reply for each.
    async fn execute(&mut self, batch: &mut Batch) -> Vec<Reply> {
        // A full disk refuses a batch with any write, but still serves its reads.
        let first = self.server.region.is_storage_full().then(|| batch.first());
        let part = first.as_ref().unwrap_or(batch);
        let replies =
            self.try_execute(part).await.unwrap_or_else(|error| vec![error; part.units().len()]);
        batch.advance(replies.len());
        let session = &mut self.context.session;
        if !session.is_empty() {
            self.written.join(session.written());
            // The connection stays in this region, so it need not wait again for what is here.
            session.prune(self.server.region.view().vector());
        }
        replies
    }

    async fn try_execute(&mut self, batch: &Batch) -> Result<Vec<Reply>, Reply> {
        if batch.uses_keys() {
            self.prepare_table(batch).await?;
        }
        self.server.execute(&mut self.context, batch.clone()).await.map_err(|error| failed(&error))
    }

    /// Checks the batch's table, or defines it for a write.
    async fn prepare_table(&self, batch: &Batch) -> Result<(), Reply> {
        self.context.grant().check_table(batch.table).map_err(|denial| failed(&denial.into()))?;
        match self.data_type(batch.table) {
            Some(other) if !other.is_redis() => {
                return Err(Reply::error(format!(
                    "ERR table {:?} has the type {other}, not redis",
                    batch.table
                )));
            }
            None if batch.writes() => {
                Box::pin(self.admission.define_table(batch.table, DataType::Redis))
                    .await
                    .map_err(|it| refused(&it))?;
            }
            _ => {}
        }
        Ok(())
    }

    fn data_type(&self, table: &str) -> Option<DataType> {
        self.server.region.view().catalog().by_name(table).map(|table| table.shape.data_type)
    }

    /// Deletes all keys, a page at a time: one change could not hold them.
    pub(super) async fn delete_all(&mut self, databases: &[usize], arguments: &[Bytes]) -> Answer {
        check_mode(arguments)?;
        let unit = |words: &[&[u8]]| {
            Call::parse(words.iter().map(|it| (*it).into()).collect()).map(Unit::One)
        };
        for &database in databases {
            let mut cursor = self
                .data_type(table_of(database))
                .filter(|it| it.is_redis())
                .map(|_| Bytes::from(*b"0"));
            while let Some(scan) = cursor.and_then(|it| unit(&[b"scan", &it, b"count", b"1000"])) {
                let page = self.execute_one(database, scan).await;
                let Reply::Array(parts) = &page else { return Err(page) };
                let [Reply::Bulk(next), Reply::Array(keys)] = &parts[..] else { return Err(page) };
                let deletion = |key: &Reply| {
                    if let Reply::Bulk(key) = key { unit(&[b"del", key]) } else { None }
                };
                let mut batch =
                    Batch::new(database, self.protocol, keys.iter().filter_map(deletion).collect());
                while !batch.units().is_empty() {
                    let replies = Box::pin(self.execute(&mut batch)).await;
                    replies
                        .into_iter()
                        .find(|it| matches!(it, Reply::Error(_)))
                        .map_or(Ok(()), Err)?;
                }
                cursor = (&**next != b"0").then(|| next.clone());
            }
        }
        Ok(Reply::OK)
    }
}

/// Checks the argument of a flush, which has no effect here.
pub(super) fn check_mode(arguments: &[Bytes]) -> Result<(), Reply> {
    match arguments {
        [] => Ok(()),
        [mode] if mode.eq_ignore_ascii_case(b"sync") || mode.eq_ignore_ascii_case(b"async") => {
            Ok(())
        }
        _ => Err(syntax()),
    }
}
