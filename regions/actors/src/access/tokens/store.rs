//! These tasks write a region's tokens to its directory, and take over those that an operator leaves there.
//!
//! An operator who has lost all tokens recovers in that way. Whoever can write the directory already controls the
//! region, so there is no master token, and no further port to guard.

use core::time::Duration;
use std::sync::Arc;

use tokio::time::{sleep, sleep_until};
use tombolo_storage::audit::AuditKind;
use tombolo_storage::disk::Disk;
use tombolo_storage::{StorageError, token_file, with_causes};

use super::{KnownTokens, Tokens};
use crate::access::audit::{Audit, AuditEvent};
use crate::error::SubmitError;
use crate::host;

/// The pause after a failed write, and between two looks for pending tokens.
const INTERVAL: Duration = Duration::from_millis(500);

/// The name in the audit log of an operator on the region's machine.
const LOCAL_OPERATOR: &str = "local operator";

impl Tokens {
    /// Stores every change, and tries again for as long as that fails.
    pub(crate) async fn store(self: Arc<Self>, disk: Arc<dyn Disk>) {
        let mut progress = self.progress.subscribe();
        let mut has_failed = false;
        while let Ok(changes) =
            progress.wait_for(|it| it.stored < it.changes).await.map(|it| it.changes)
        {
            let file = self.file();
            let written = on_disk(&disk, move |disk| token_file::write(disk, &file)).await;
            self.progress.send_modify(|progress| match &written {
                Ok(()) => (progress.stored, progress.failure) = (changes, None),
                Err(error) if error.is_full_disk() => {
                    progress.failure = Some(SubmitError::StorageFull);
                }
                Err(_) => progress.failure = Some(SubmitError::Unknown),
            });
            if let Err(error) = &written {
                if !has_failed {
                    tracing::error!(
                        error = with_causes(error),
                        "cannot store the tokens; retrying"
                    );
                }
                sleep(INTERVAL).await;
            }
            has_failed = written.is_err();
        }
    }

    /// Looks for pending tokens for ever.
    pub(crate) async fn watch_pending(self: Arc<Self>, disk: Arc<dyn Disk>, audit: Arc<Audit>) {
        let mut has_failed = false;
        loop {
            let taken = self.take_pending(&disk, &audit).await;
            if let (Err(error), false) = (&taken, has_failed) {
                tracing::error!(error = with_causes(error), "cannot take over a pending token");
            }
            has_failed = taken.is_err();
            sleep_until(self.links.cadence.next_tick(INTERVAL)).await;
        }
    }

    /// Honours the pending tokens at once, and removes their files once they are stored.
    pub(crate) async fn take_pending(
        &self,
        disk: &Arc<dyn Disk>,
        audit: &Audit,
    ) -> Result<(), StorageError> {
        for (name, tokens) in on_disk(disk, token_file::pending).await? {
            for token in tokens.into_iter().filter(|token| self.get(token.id).is_none()) {
                self.update(|known| {
                    let local = known.local.iter().copied().chain([token.id]).collect();
                    Some(KnownTokens { local, ..known.clone() })
                });
                let name = token.issued.as_ref().map_or("", |issued| &issued.principal.name);
                let event = AuditEvent {
                    who: LOCAL_OPERATOR.to_owned(),
                    action: "recover".to_owned(),
                    target: format!("/v1/tokens/{} name={name}", token.id),
                    outcome: "ok",
                };
                self.publish(token).await.ok();
                audit.record(AuditKind::Action, event).await;
            }
            if self.stored().await.is_ok() {
                on_disk(disk, move |disk| token_file::remove_pending(disk, &name)).await?;
            }
        }
        Ok(())
    }
}

async fn on_disk<T: Send + 'static>(
    disk: &Arc<dyn Disk>,
    work: impl FnOnce(&dyn Disk) -> Result<T, StorageError> + Send + 'static,
) -> Result<T, StorageError> {
    let disk = Arc::clone(disk);
    let done = host::blocking(move || work(&*disk)).await;
    done.map_err(|error| StorageError::Disk(std::io::Error::other(error)))?
}
