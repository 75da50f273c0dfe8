//! A node reads the tokens straight from the database of `default`, for its other spaces.
//!
//! Reading them needs neither a holder nor a follower, so a takeover of `default` does not interrupt those spaces.

use core::convert::Infallible;
use core::time::Duration;
use std::sync::Arc;

use tokio::time::{Instant, sleep, timeout};
use tombolo_replication::access::TokenSet;
use tombolo_storage::database::Database;
use tombolo_storage::{MetadataDisk, StorageError, token_file, with_causes};

use super::Nodes;
use crate::access::cluster_tokens::TokenCopy;
use crate::access::tokens::Unverified;
use crate::host::clock::wall_ms;
use crate::host::reads::in_background;

/// The pause between two readings, unless a request waits for one.
const READ_INTERVAL: Duration = Duration::from_millis(150);
/// The shortest pause, so that guessed tokens put no load on the database.
const READ_PAUSE: Duration = Duration::from_millis(20);
/// The longest time for which the tokens hold while no node serves `default`, and so hears of revocations.
const UNSERVED_MAX: Duration = Duration::from_secs(30);

/// The tokens as they were last read.
#[derive(Clone, Default)]
struct StoredTokens {
    metadata: MetadataDisk,
    set: Arc<TokenSet>,
    is_complete: bool,
}

impl StoredTokens {
    fn read(mut self, database: &dyn Database) -> Result<Self, StorageError> {
        if let Some(mut file) = token_file::follow(&self.metadata, database)? {
            // A database that was set back must not undo a revocation.
            file.tokens.extend(self.set.iter().filter(|token| token.issued.is_none()).cloned());
            self.set =
                Arc::new(TokenSet::default().joined(&file.tokens, wall_ms()).unwrap_or_default());
            self.is_complete = !file.is_outdated;
        }
        Ok(self)
    }
}

impl Nodes {
    /// Keeps the process's copy of the tokens current, if these are the nodes of `default`.
    pub(super) async fn follow_tokens(&self) -> Infallible {
        if !self.settings.security.tokens || self.settings.space.is_some() {
            return core::future::pending().await;
        }
        let tokens = &self.process.tokens;
        let mut stored = StoredTokens::default();
        let mut trusted_until = Instant::now();
        let mut has_failed = false;
        loop {
            self.await_spaces().await;
            let began = Instant::now();
            if self.is_served() {
                trusted_until = began + UNSERVED_MAX;
            }
            let database = Arc::clone(self.node.database());
            let earlier = stored.clone();
            match in_background(move || earlier.read(&*database)).await {
                Ok(read) => {
                    stored = read;
                    has_failed = false;
                    let set = stored.is_complete.then(|| Arc::clone(&stored.set));
                    if began < trusted_until {
                        tokens.set_copy(TokenCopy { began, set: set.ok_or(Unverified::Outdated) });
                    }
                }
                Err(error) => {
                    stored = StoredTokens { set: stored.set, ..StoredTokens::default() };
                    if !core::mem::replace(&mut has_failed, true) {
                        tracing::warn!(
                            error = with_causes(&error),
                            "cannot read the tokens; retrying"
                        );
                    }
                }
            }
            sleep(READ_PAUSE).await;
            timeout(READ_INTERVAL, tokens.wanted.notified()).await.ok();
        }
    }

    async fn await_spaces(&self) {
        let mut known = self.process.spaces.get();
        while !known.has_spaces() {
            known = self.process.spaces.after(&known).await;
        }
    }

    fn is_served(&self) -> bool {
        self.holder().map_or_else(|| self.own().serves_reads, |holder| holder.serves_reads)
    }
}
