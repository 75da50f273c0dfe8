//! These functions start a region's tokens.

use std::sync::Arc;

use tombolo_protocol::{TokenFile, TokenRequest};
use tombolo_storage::disk::Disk;
use tombolo_storage::{token_file, with_causes};

use super::actors::Actors;
use super::retry_while_exhausted;
use crate::access::tokens::Tokens;
use crate::error::StartError;
use crate::host::Thread;
use crate::peers::forwarding::ForwardHandlers;

/// Stores the finding that `tokens` are outdated. The next start could not tell that the directory is an old copy.
pub(super) async fn keep_outdated(
    tokens: &Tokens,
    stored: &TokenFile,
    disk: &dyn Disk,
) -> Result<(), StartError> {
    if tokens.is_outdated() && !stored.is_outdated {
        retry_while_exhausted(async || Ok(token_file::write(disk, &tokens.file())?)).await?;
    }
    Ok(())
}

/// Starts the tasks of `tokens`.
pub(super) fn start(
    tokens: Tokens,
    disk: &Arc<dyn Disk>,
    handlers: &ForwardHandlers,
    thread: &Thread,
) -> Arc<Tokens> {
    let tokens = Arc::new(tokens);
    handlers.set_method_handler(TokenRequest::METHOD, Arc::<Tokens>::downgrade(&tokens));
    let stored = Arc::clone(&tokens);
    let store_disk = Arc::clone(disk);
    thread.run_essential("token store", move || stored.store(store_disk));
    let exchanged = Arc::clone(&tokens);
    thread.run_essential("token exchange", move || exchanged.exchange());
    tokens
}

/// Learns the tokens of the operator and of the peers before the region serves.
pub(super) async fn catch_up(region: &Actors, disk: &Arc<dyn Disk>, thread: &Thread) {
    let Actors { tokens, audit, settings, .. } = region;
    if settings.security.tokens && settings.space.is_none() {
        if let Err(error) = tokens.take_pending(disk, audit).await {
            tracing::warn!(error = with_causes(&error), "cannot read the pending tokens; retrying");
        }
        let tokens = Arc::clone(tokens);
        let disk = Arc::clone(disk);
        let audit = Arc::clone(audit);
        thread.run_essential("pending token watcher", move || tokens.watch_pending(disk, audit));
        region.tokens.await_first_pulls(settings.replication.identity_check).await;
        if let Some(first) = &settings.security.first_token_hash {
            region.tokens.adopt(first.token());
        }
        region.process.tokens.hold(&region.tokens);
    }
}
