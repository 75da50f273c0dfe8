//! A node without the lease runs a read-only region on the journal that the holder writes.
//!
//! That region has no leader and no links. It answers a read only if its view meets the guarantees at once, and
//! fails otherwise. The caller then asks the holder.

use core::convert::Infallible;
use core::sync::atomic::Ordering;
use core::time::Duration;
use std::sync::Arc;

use tokio::time::{Instant, sleep};
use tombolo_settings::CacheSizes;
use tombolo_storage::{Follower, token_file, with_causes};

use super::Nodes;
use crate::boot;
use crate::boot::actors::Actors;
use crate::cluster::homes::StrandedRule;
use crate::error::StartError;
use crate::handles::health::POLL_AGE_MAX;
use crate::host::reads::in_background;
use crate::host::watch;

/// The pause between two polls of the journal.
const POLL_INTERVAL: Duration = Duration::from_millis(50);
/// The pause before a follower is opened again.
const REOPEN_INTERVAL: Duration = Duration::from_millis(500);

/// A node follows after so many reads within [`BUSY_TIME`], until there are fewer within [`QUIET_TIME`].
const READS: usize = 20;
const BUSY_TIME: Duration = Duration::from_secs(2);
const QUIET_TIME: Duration = Duration::from_secs(30);

impl Nodes {
    /// Follows each holder in turn. `serve` gets each region, and its result is dropped when that region ends.
    /// Before each poll, `resize` fits the caches of that result.
    pub async fn follow<T>(
        &self,
        stranded_rule: StrandedRule,
        serve: impl Fn(Arc<Actors>) -> T,
        resize: impl Fn(&T, CacheSizes),
    ) -> Infallible {
        let follow_holder = async || self.follow_holder(stranded_rule, &serve, &resize).await;
        let follow = async || self.follow_holders(&follow_holder).await;
        if self.settings.space.is_some() { self.while_read(follow).await } else { follow().await }
    }

    async fn follow_holders(
        &self,
        follow_holder: impl AsyncFn() -> Result<(), StartError>,
    ) -> Infallible {
        let mut logged = String::new();
        loop {
            self.await_holder().await;
            if let Err(error) = follow_holder().await {
                let error = with_causes(&error);
                if error != logged {
                    tracing::warn!(
                        error,
                        "stopped following the journal; the holder answers all reads meanwhile"
                    );
                    logged = error;
                }
            }
            sleep(REOPEN_INTERVAL).await;
        }
    }

    /// Follows the journal until an error or a state transfer.
    async fn follow_holder<T>(
        &self,
        stranded_rule: StrandedRule,
        serve: impl FnOnce(Arc<Actors>) -> T,
        resize: impl Fn(&T, CacheSizes),
    ) -> Result<(), StartError> {
        let database = Arc::clone(self.node.database());
        let options = self.process.store_options(&self.settings)?;
        let opened = in_background(move || Follower::open(database, &options));
        let Some(mut follower) = opened.await? else { return Ok(()) };
        let poll = |mut follower: Follower| in_background(move || Ok((follower.poll()?, follower)));
        while !follower.is_complete() {
            sleep(POLL_INTERVAL).await;
            (_, follower) = poll(follower).await?;
        }
        let published = watch::Sender::new(0);
        let current_until = watch::Sender::new(Instant::now());
        let signals = (published.subscribe(), current_until.subscribe());
        let actors = boot::follower::actors(
            &follower,
            self.process.clone(),
            self.settings.clone(),
            stranded_rule,
            signals,
        )?;
        let actors = Arc::new(actors);
        actors.feed().date().await;
        let served = serve(Arc::clone(&actors));
        let mut published_catalog = None;
        loop {
            let news;
            let began = Instant::now();
            let sizes = self.process.cache_sizes(&self.settings);
            resize(&served, sizes);
            follower.resize(sizes.recent_bytes);
            (news, follower) = poll(follower).await?;
            if !follower.is_complete() {
                return Ok(());
            }
            // The tokens come first, so that no stream sends what was written after its token's revocation.
            if news.has_new_metadata {
                actors.tokens.replace(&token_file::read(&*follower.metadata())?);
            }
            if news.has_new_view {
                actors.views.store(follower.views().load_full());
                published.send_modify(|count| *count += 1);
            }
            let catalog = Some(Arc::clone(actors.data().view().catalog()));
            if catalog != published_catalog {
                actors.cluster().publish_spaces();
                published_catalog = catalog;
            }
            current_until.send_replace(began + POLL_AGE_MAX);
            self.set_serves_reads(true);
            sleep(POLL_INTERVAL).await;
        }
    }
}

/// A follower replays every write, and pins a connection. If all nodes followed all spaces, more nodes would add few writes.
///
/// A takeover starts from the database in any case. So a node follows a space only while clients read it there.
impl Nodes {
    /// Counts a read that a follower could answer.
    pub fn count_read(&self) {
        self.reads.fetch_add(1, Ordering::Relaxed);
    }

    /// Runs `follow` whenever clients read the space on this node.
    async fn while_read(&self, follow: impl AsyncFn() -> Infallible) -> Infallible {
        loop {
            if self.is_read_within(BUSY_TIME).await
                && let Ok(_permit) = self.process.roster.followers.try_acquire()
            {
                let readers_gone = async { while self.is_read_within(QUIET_TIME).await {} };
                tokio::select! {
                    biased;
                    () = readers_gone => {}
                    never = follow() => match never {},
                }
            }
        }
    }

    async fn is_read_within(&self, time: Duration) -> bool {
        self.reads.store(0, Ordering::Relaxed);
        sleep(time).await;
        self.reads.load(Ordering::Relaxed) >= READS
    }
}
