//! Observers read a write in every region to learn when it becomes visible.
//!
//! A region answers a read with the write's session token as soon as it has applied the write, so no polling
//! is needed. The region checks every waiting read on each commit. To keep that cheap, the read is sent just
//! before the write can arrive.

use std::cell::RefCell;
use std::rc::Rc;
use std::time::Duration;

use anyhow::{Context as _, bail};
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, sleep_until};

use super::level::Level;
use super::site::Site;
use super::writer::TimedWrite;
use crate::cluster;

/// A read is sent this long before the earliest arrival, to allow for timer resolution.
const EARLY: Duration = Duration::from_millis(4);

/// The pause before a retry.
const PAUSE: Duration = Duration::from_millis(10);

#[derive(Debug, Clone, Copy)]
pub(super) enum WriteObservation {
    /// Its author has read it in the region of the write.
    ByAuthor {
        /// Time to the answer.
        took: Duration,
    },
    /// The write is visible in another region.
    Remote {
        /// The index of that region.
        to: usize,
        /// The time since the acknowledgement.
        since: Duration,
    },
    /// Another region was read at once, without waiting.
    AtOnce {
        /// Time to the answer.
        took: Duration,
        /// True if the write was visible.
        is_visible: bool,
    },
}

type OnObservation = dyn Fn(&TimedWrite, Level, WriteObservation);

/// The readers in all regions.
pub(super) struct Observers {
    sites: Vec<Rc<Site>>,
    reads: RefCell<JoinSet<anyhow::Result<()>>>,
    on_observation: Box<OnObservation>,
}

impl Observers {
    pub(super) fn new(
        sites: &[Rc<Site>],
        on_observation: impl Fn(&TimedWrite, Level, WriteObservation) + 'static,
    ) -> Rc<Self> {
        let (sites, reads) = (sites.to_vec(), RefCell::default());
        Rc::new(Self { sites, reads, on_observation: Box::new(on_observation) })
    }

    /// Reads a write at `level`, first in its own region and then in `remotes`.
    pub(super) fn follow(self: &Rc<Self>, written: TimedWrite, level: Level, remotes: Vec<usize>) {
        let observers = Rc::clone(self);
        let follow = async move { observers.read(written, level, remotes).await };
        self.reads.borrow_mut().spawn_local(follow);
    }

    /// Waits for all reads. Fails at the first that breaks its guarantee.
    pub(super) async fn finish(&self) -> anyhow::Result<()> {
        let mut reads = self.reads.take();
        while let Some(read) = reads.join_next().await {
            read??;
        }
        Ok(())
    }

    async fn read(
        self: Rc<Self>,
        mut written: TimedWrite,
        level: Level,
        remotes: Vec<usize>,
    ) -> anyhow::Result<()> {
        // This read enters the session, so `monotonic_reads` requires it elsewhere.
        let sent_at = Instant::now();
        let path = level.read(&written.operation.path, &written.session);
        let reply = self.sites[written.from].send("GET", &path, None).await?.require_success()?;
        if reply.body["value"] != written.operation.value {
            bail!("an acknowledged write is missing: {path} is {}", reply.body);
        }
        (self.on_observation)(
            &written,
            level,
            WriteObservation::ByAuthor { took: reply.at - sent_at },
        );
        written.session = reply.session;

        let written = Rc::new(written);
        let mut reads = JoinSet::new();
        for to in remotes {
            reads.spawn_local(Rc::clone(&self).read_remote(Rc::clone(&written), level, to));
        }
        while let Some(read) = reads.join_next().await {
            read??;
        }
        Ok(())
    }

    async fn read_remote(
        self: Rc<Self>,
        written: Rc<TimedWrite>,
        level: Level,
        to: usize,
    ) -> anyhow::Result<()> {
        let (from, site) = (&self.sites[written.from], &self.sites[to]);
        let path = level.read(&written.operation.path, &written.session);
        if level == Level::Eventual {
            let sent_at = Instant::now();
            let reply = site.send("GET", &path, None).await?;
            let is_visible = reply.body["value"] == written.operation.value;
            (self.on_observation)(
                &written,
                level,
                WriteObservation::AtOnce { took: reply.at - sent_at, is_visible },
            );
            return Ok(());
        }
        let arrives_after = cluster::one_way_min(&from.name, &site.name)?;
        sleep_until(written.at + arrives_after.saturating_sub(EARLY)).await;
        loop {
            let reply = site.send("GET", &path, None).await?;
            let is_served_locally = reply.served_by.as_deref() == Some(&*site.name);
            match reply.status {
                200 if is_served_locally => {
                    if reply.body["value"] != written.operation.value {
                        bail!(
                            "a write that the session guarantees is missing in {}: {path} is {}",
                            site.name,
                            reply.body
                        );
                    }
                    let since = reply.at - written.at;
                    (self.on_observation)(&written, level, WriteObservation::Remote { to, since });
                    return Ok(());
                }
                // The wait timed out, and the read was forwarded or refused.
                200 | 503 => sleep(PAUSE).await,
                status => {
                    let body = reply.body;
                    return Err(anyhow::anyhow!("{body}"))
                        .with_context(|| format!("{path} in {}: {status}", site.name));
                }
            }
        }
    }
}
