//! A blocked client repeats its command, but `XREAD BLOCK 0 STREAMS events $` would then skip the entry that woke it.
//!
//! So `$` becomes an id before the first read. A home tells that id, because this region may lack its latest entries.

use core::iter::zip;

use tombolo_datatypes::redis::stream::StreamId;
use tombolo_keyspace::{Awaited, Blocking};
use tombolo_redis_executor::{Invocation, Unit};
use tombolo_resp::{Bytes, Reply};

use super::RedisConnection;

impl RedisConnection<'_> {
    /// Replaces each `$` by its stream's last id.
    pub(super) async fn resolve_last_ids(
        &mut self,
        Invocation { request, .. }: &mut Invocation,
        Blocking { keys, .. }: &mut Blocking,
    ) -> Result<(), Reply> {
        // The request ends with one id for each key.
        let unresolved: Vec<_> = zip(keys.iter_mut().rev(), request.iter_mut().rev())
            .filter(|((_, awaited), _)| *awaited == Awaited::NextEntry)
            .collect();
        if unresolved.is_empty() {
            return Ok(());
        }
        let keys = unresolved.iter().map(|((key, _), _)| key);
        let descriptions = self.ask_home(&["XINFO", "STREAM"], keys).await?;
        for (((_, awaited), argument), description) in zip(unresolved, descriptions) {
            // A missing key has no last id. The read itself reports a key of another type.
            let id = last_id(&description).unwrap_or(StreamId::MIN);
            *awaited = Awaited::EntryAfter(id);
            *argument = id.to_string().as_bytes().into();
        }
        Ok(())
    }

    /// Returns the error for a consumer that has waited, if `reply` says that its stream or its group is gone.
    pub(super) async fn lost_group(&mut self, blocking: &Blocking, reply: &Reply) -> Option<Reply> {
        let (_, Awaited::Delivery { .. }) = blocking.keys.first()? else { return None };
        let Reply::Error(line) = reply else { return None };
        if !line.starts_with("NOGROUP") && !line.starts_with("WRONGTYPE") {
            return None;
        }
        let kinds =
            self.ask_home(&["TYPE"], blocking.keys.iter().map(|(key, _)| key)).await.ok()?;
        Some(Reply::error(if kinds.iter().all(|kind| *kind == Reply::Status("stream".into())) {
            "NOGROUP the consumer group this client was blocked on no longer exists"
        } else {
            "UNBLOCKED the stream key no longer exists"
        }))
    }

    /// Runs `command` on each key, in one transaction.
    async fn ask_home(
        &mut self,
        command: &[&str],
        keys: impl Iterator<Item = &Bytes>,
    ) -> Result<Vec<Reply>, Reply> {
        let invocations = keys.filter_map(|key| {
            let words = command.iter().map(|word| word.as_bytes().into());
            Invocation::parse(words.chain([key.clone()]).collect())
        });
        let unit = Unit::Multi { watched: Vec::new(), invocations: invocations.collect() };
        match self.client.execute_at_home(self.client.database, unit).await {
            Reply::Array(replies) => Ok(replies),
            error => Err(error),
        }
    }
}

fn last_id(description: &Reply) -> Option<StreamId> {
    let (Reply::Map(fields) | Reply::Array(fields)) = description else { return None };
    fields.chunks(2).find_map(|field| match field {
        [Reply::Bulk(name), Reply::Bulk(id)] if **name == *b"last-generated-id" => {
            StreamId::parse(id)
        }
        _ => None,
    })
}
