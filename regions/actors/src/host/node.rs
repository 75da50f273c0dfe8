//! A node is one process of a region whose storage is a database. It takes the lease, and keeps it renewed.

use core::time::Duration;
use std::sync::Arc;

use parking_lot::Mutex;
use tokio::time::{Instant, sleep, sleep_until};
use tombolo_replication::space::placement::Standing;
use tombolo_settings::Settings;
use tombolo_storage::database::{Database, DatabaseError};
use tombolo_storage::disk::Disk;
use tombolo_storage::{Candidate, Lease, LeaseOptions, StorageError, with_causes};

use super::reads::in_background;
use super::supervisor::Supervisor;
use super::{Thread, clock, is_simulated};
use crate::error::StartError;

/// The longest time between two looks at the lease.
const POLL_INTERVAL: Duration = Duration::from_millis(100);
/// The longest time between two looks at the lease of a space whose holder is at work. A node watches many spaces.
const SPACE_POLL_INTERVAL: Duration = Duration::from_millis(250);

/// A node of a region. Cloning shares it.
#[derive(Clone, Debug)]
pub struct Node {
    database: Arc<dyn Database>,
    options: LeaseOptions,
    is_in_space: bool,
    candidate: Arc<Mutex<Candidate>>,
    status: Arc<Mutex<CandidateStatus>>,
}

/// The result of a look at the lease.
enum LeaseLook {
    Taken(Arc<Lease>),
    Missed { standing: Standing, expects_vacancy: bool },
}

#[derive(Debug)]
struct CandidateStatus {
    id: u64,
    /// True if a lease was taken under `id`.
    is_used: bool,
    has_connected: bool,
    holder: Result<Option<u64>, DatabaseError>,
}

impl Node {
    /// Creates the node that owns the data `directory`. It does not call the database yet.
    pub fn new(
        database: Arc<dyn Database>,
        directory: Arc<dyn Disk>,
        settings: &Settings,
    ) -> Result<Self, StartError> {
        let pause: fn(&Lease, _) = if is_simulated() { |_, _| {} } else { Lease::await_renewal };
        let options = LeaseOptions { duration: settings.storage.lease, now: clock::instant, pause };
        // This node may have died as the holder, and need not become it again.
        tombolo_storage::Spool::remove_files(&*directory);
        let candidate = Candidate::new(Arc::clone(&database), directory, options)?;
        let status = CandidateStatus {
            id: new_id()?,
            is_used: false,
            has_connected: false,
            holder: Ok(None),
        };
        Ok(Self {
            database,
            options,
            is_in_space: settings.space.is_some(),
            candidate: Arc::new(candidate.into()),
            status: Arc::new(status.into()),
        })
    }

    /// The region's database.
    pub fn database(&self) -> &Arc<dyn Database> {
        &self.database
    }

    /// Returns the id under which this node holds the lease, or asks for it.
    pub fn id(&self) -> u64 {
        self.status.lock().id
    }

    /// Returns the holder that this node has last found.
    pub fn holder(&self) -> Option<u64> {
        self.status.lock().holder.clone().ok().flatten()
    }

    /// Returns the error of this node's last look at the lease.
    pub fn outage(&self) -> Option<DatabaseError> {
        self.status.lock().holder.clone().err()
    }

    /// Waits until this node holds the lease, and renews it until it ends. An earlier lease must have ended.
    pub async fn acquire(&self) -> Result<Arc<Lease>, StartError> {
        self.acquire_in_turn(&|_| {}, &|| Duration::ZERO).await
    }

    /// `report` gets this node's standing after each look. `delay` returns the time for which other nodes come first.
    pub(crate) async fn acquire_in_turn(
        &self,
        report: &(dyn Fn(Standing) + Sync),
        delay: &(dyn Fn() -> Duration + Sync),
    ) -> Result<Arc<Lease>, StartError> {
        if self.status.lock().is_used {
            *self.status.lock() = CandidateStatus {
                id: new_id()?,
                is_used: false,
                has_connected: true,
                holder: Ok(None),
            };
        }
        let mut saved = Instant::now();
        report(Standing::Waiting);
        loop {
            let pause = match self.try_acquire(delay()).await? {
                LeaseLook::Taken(lease) => return Ok(lease),
                LeaseLook::Missed { standing, expects_vacancy } => {
                    report(standing);
                    if self.is_in_space && !expects_vacancy {
                        SPACE_POLL_INTERVAL
                    } else {
                        POLL_INTERVAL
                    }
                }
            };
            if saved.elapsed() >= self.options.duration {
                saved = Instant::now();
                self.save().await;
            }
            sleep(pause.min(self.options.interval())).await;
        }
    }

    async fn try_acquire(&self, delay: Duration) -> Result<LeaseLook, StorageError> {
        let candidate = Arc::clone(&self.candidate);
        let id = self.id();
        let polled = in_background(move || {
            let mut candidate = candidate.lock();
            let look = match candidate.poll_after(id, delay)? {
                Some(lease) => LeaseLook::Taken(lease),
                None => LeaseLook::Missed {
                    standing: if candidate.is_watching() {
                        Standing::Watching
                    } else {
                        Standing::Waiting
                    },
                    expects_vacancy: candidate.expects_vacancy(),
                },
            };
            Ok((look, candidate.holder()))
        });
        let polled = polled.await;
        let mut status = self.status.lock();
        match polled {
            Ok((LeaseLook::Taken(lease), _)) => {
                tracing::info!("this node has taken the lease");
                *status = CandidateStatus {
                    id,
                    is_used: true,
                    has_connected: true,
                    holder: Ok(Some(id)),
                };
                self.keep(&lease);
                return Ok(LeaseLook::Taken(lease));
            }
            Ok((missed, holder)) => {
                status.has_connected = true;
                status.holder = Ok(holder);
                return Ok(missed);
            }
            Err(error) => match error.database() {
                None => return Err(error),
                // Wrong settings end a start. A node that has once reached the database waits for the operator.
                Some(DatabaseError::Refused(_)) if !status.has_connected => return Err(error),
                Some(cause) => {
                    if core::mem::replace(&mut status.holder, Err(cause.clone())).is_ok() {
                        tracing::error!(%cause, "cannot read or take the lease; retrying");
                    }
                }
            },
        }
        Ok(LeaseLook::Missed { standing: Standing::Absent, expects_vacancy: false })
    }

    /// Renews `lease` on a thread of its own, which no other work can delay.
    fn keep(&self, lease: &Arc<Lease>) {
        let thread = Thread::start("lease", &Supervisor::default());
        let renewed = Arc::clone(lease);
        let watched = Arc::clone(lease);
        thread.run(move || renew(renewed));
        let node = self.clone();
        let own = thread.clone();
        thread.run(move || async move {
            while !watched.has_ended() {
                node.save().await;
                sleep(node.options.duration).await;
            }
            own.stop();
        });
    }

    async fn save(&self) {
        let candidate = Arc::clone(&self.candidate);
        if let Err(error) = in_background(move || candidate.lock().save()).await {
            let error = with_causes(&error);
            tracing::warn!(error, "cannot store the lease's revision in the data directory");
        }
    }
}

async fn renew(lease: Arc<Lease>) {
    let mut has_failed = false;
    while !lease.has_ended() {
        let next = Instant::now() + lease.options().interval();
        let result = lease.renew();
        match (&result, core::mem::replace(&mut has_failed, result.is_err())) {
            (Err(cause), false) => tracing::error!(%cause, "cannot renew the lease"),
            (Ok(()), true) => {
                // This renewal counts from its first attempt, so the next is due.
                tracing::info!("renewed the lease again");
                continue;
            }
            _ => {}
        }
        sleep_until(next).await;
    }
}

/// Returns once `lease` has ended.
pub(crate) async fn ended(lease: Arc<Lease>) {
    while !lease.has_ended() {
        sleep(POLL_INTERVAL).await;
    }
}

/// Frees `lease` for the next node.
pub async fn release(lease: Arc<Lease>) {
    if let Err(error) = in_background(move || lease.release()).await {
        tracing::warn!(error = with_causes(&error), "cannot release the lease; it will expire");
    }
}

fn new_id() -> Result<u64, StartError> {
    Ok(clock::random().map_err(StartError::Random)?.max(1))
}
