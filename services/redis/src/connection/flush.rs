//! `FLUSHDB` and `FLUSHALL` delete a page of keys at a time, because one change could not hold them all.
//!
//! They delete the keys that the client may both read and write.
//! They check every grant and home first. After the first deletion, any error is `UNCONFIRMED`.

use tombolo_datatypes::redis::key_text;
use tombolo_redis_executor::{
    DeletionProgress, Invocation, PipelineAuthor, Unit, error_reply, table_of,
};
use tombolo_replication::access::Scope;
use tombolo_resp::{Bytes, Reply};

use super::RedisConnection;
use super::commands::CommandResult;
use crate::error::syntax;

/// The cursor that begins and ends a scan.
const NO_CURSOR: &[u8] = b"0";

/// The keys that are listed at once.
const PAGE_KEYS: &[u8] = b"1024";

impl RedisConnection<'_> {
    pub(super) async fn delete_all(
        &mut self,
        databases: &[usize],
        arguments: &[Bytes],
    ) -> CommandResult {
        check_mode(arguments)?;
        self.client.context.grants().check_some_table(Scope::Write).map_err(error_reply)?;
        let mut databases = databases.to_vec();
        databases.retain(|database| {
            self.client
                .table(table_of(*database))
                .is_some_and(|table| table.shape.data_type.is_redis())
        });
        for &database in &databases {
            let grants = self.client.context.grants();
            grants.check_some_key(Scope::Write, table_of(database)).map_err(error_reply)?;
        }
        // The first database is checked by its first page.
        for &database in databases.iter().skip(1) {
            self.scan(database, NO_CURSOR, b"1").await?;
        }
        let mut progress = DeletionProgress::default();
        let author = core::mem::replace(&mut self.client.author, PipelineAuthor::Flush);
        let mut answer = Ok(Reply::OK);
        let mut flushed = Vec::new();
        for database in databases {
            if let Err(error) = self.delete_keys(database, &mut progress, &mut flushed).await {
                answer = Err(progress.stopped_by(error));
                break;
            }
        }
        self.client.author = author;
        self.invalidate_flushed(&mut flushed);
        answer
    }

    fn invalidate_flushed(&self, databases: &mut Vec<usize>) {
        let grants = self.client.context.grants();
        self.server.with_tracking(|table| table.invalidate_flushed(databases, grants));
        databases.clear();
    }

    /// `flushed` collects the databases whose deletions the caches have yet to learn of.
    async fn delete_keys(
        &mut self,
        database: usize,
        progress: &mut DeletionProgress,
        flushed: &mut Vec<usize>,
    ) -> Result<(), Reply> {
        let mut cursor = Bytes::from(NO_CURSOR);
        loop {
            let (next, page) = self.scan(database, &cursor, PAGE_KEYS).await?;
            let keys = page.into_iter().map(|key| match key {
                Reply::Bulk(key) => Ok(key),
                _ => Err(invalid_page()),
            });
            let mut keys: Vec<_> = keys.collect::<Result<_, _>>()?;
            let grants = self.client.context.grants();
            keys.retain(|key| grants.allows(Scope::Write, table_of(database), &key_text(key)));
            flushed.push(database);
            Box::pin(self.client.delete_keys(database, &keys, progress)).await?;
            if *next == *NO_CURSOR {
                return Ok(());
            }
            self.invalidate_flushed(flushed);
            cursor = next;
        }
    }

    /// Returns the next cursor and a page of keys. A home lists them, because this region may lack some.
    async fn scan(
        &mut self,
        database: usize,
        cursor: &[u8],
        count: &[u8],
    ) -> Result<(Bytes, Vec<Reply>), Reply> {
        let scan = unit(&[b"scan", cursor, b"count", count])?;
        match self.client.execute_at_home(database, scan).await {
            error @ Reply::Error(_) => Err(error),
            Reply::Array(parts) => match <[Reply; 2]>::try_from(parts) {
                Ok([Reply::Bulk(next), Reply::Array(keys)]) => Ok((next, keys)),
                _ => Err(invalid_page()),
            },
            _ => Err(invalid_page()),
        }
    }
}

fn unit(words: &[&[u8]]) -> Result<Unit, Reply> {
    let request = words.iter().map(|word| Bytes::from(*word)).collect();
    Invocation::parse(request).map(Unit::One).ok_or_else(syntax)
}

fn invalid_page() -> Reply {
    Reply::error("ERR the home region sent an invalid page of keys")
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
