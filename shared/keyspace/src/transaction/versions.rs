//! `WATCH` notes a key's version, and `EXEC` compares it. The version travels between regions as bytes.

use std::sync::Arc;

use tombolo_causality::{ReplicaId, VersionVector};
use tombolo_datatypes::ItemState;
use tombolo_datatypes::redis::Draft;
use tombolo_resp::Bytes;

use super::Transaction;
use crate::{Abort, item_key};

impl Transaction<'_> {
    /// Returns bytes that differ once the stored key is written or expires. They ignore this transaction's writes.
    pub fn version(&mut self, key: &[u8]) -> Result<Bytes, Abort> {
        self.budget.visit(key)?;
        let Some(state) = self.stored(key)? else { return Ok(Bytes::default()) };
        let mut version = self.context_text(state.context()).into_bytes();
        let exists = Draft::new(Some(state), self.now_ms).kind().is_some();
        version.push(u8::from(exists));
        Ok(version.into())
    }

    /// Returns true unless the stored key was written or has expired since it had the [version](Self::version)
    /// `watched`. The pruning of its conflicts is no write.
    pub fn has_version(&mut self, key: &[u8], watched: &[u8]) -> Result<bool, Abort> {
        let current = self.version(key)?;
        if *current == *watched {
            return Ok(true);
        }
        let Some((existed, text)) = watched.split_last() else { return Ok(false) };
        if current.last() != Some(existed) {
            return Ok(false);
        }
        let context = parse_context(text).filter(|it| self.context_text(it).as_bytes() == text);
        let Some(context) = context else { return Ok(false) };
        let Some(state) = self.stored(key)? else { return Ok(false) };
        Ok(state.context().descends(&context) && state.has_only_writes_of(&context))
    }

    /// Returns `context` with its start ids. A home that is put back to a snapshot gives the same context another text.
    fn context_text(&self, context: &VersionVector) -> String {
        let ids: Vec<_> = self.store.start_tags(context).iter().filter_map(|it| it.start).collect();
        if ids.is_empty() { format!("{context:?}") } else { format!("{context:?}{ids:?}") }
    }

    fn stored(&mut self, key: &[u8]) -> Result<Option<Arc<ItemState>>, Abort> {
        let Some(key) = item_key(key) else { return Ok(None) };
        let state = self.store.get(&key)?;
        if !self.drafts.contains_key(&key) {
            self.store.close(&key);
        }
        Ok(state)
    }
}

/// Reads the context in a [version](Transaction::version), such as `{us:00000000000000a1:0: 7}`.
fn parse_context(text: &[u8]) -> Option<VersionVector> {
    let (entries, _ids) = str::from_utf8(text).ok()?.strip_prefix('{')?.split_once('}')?;
    let parse = |entry: &str| {
        let (replica, seq) = entry.split_once(": ")?;
        Some((replica.parse::<ReplicaId>().ok()?, seq.parse::<u64>().ok()?))
    };
    entries.split(", ").map(parse).collect()
}
