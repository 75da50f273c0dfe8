//! A node without the lease runs a read-only region on the journal that the holder writes.
//!
//! That region has no leader and no links. It answers a read only if its view meets the guarantees at once, and
//! fails otherwise. The caller then asks the holder.

use core::convert::Infallible;
use core::time::Duration;
use std::sync::Arc;

use tokio::time::{Instant, sleep};
use tombolo_resolvers::{Engine, TextEngine};
use tombolo_storage::{Follower, token_file, with_causes};

use super::{Nodes, Region};
use crate::boot;
use crate::error::{RouteError, StartError};
use crate::host::reads::in_background;
use crate::host::watch;

/// The pause between two polls of the journal.
const POLL_INTERVAL: Duration = Duration::from_millis(50);
/// A follower takes requests for this long after it began its last successful poll.
pub(super) const POLL_AGE_MAX: Duration = Duration::from_millis(500);
/// The pause before a follower is opened again.
const REOPEN_INTERVAL: Duration = Duration::from_millis(500);

impl Region {
    /// Returns true on a node without the lease.
    pub fn is_follower(&self) -> bool {
        self.0.current_until.is_some()
    }

    /// Returns true if no other node can be writing. That is always so without a database.
    pub fn holds_lease(&self) -> bool {
        !self.is_follower() && self.lease().is_none_or(|lease| lease.check().is_ok())
    }

    /// Returns false if this is a follower that may lack revocations, or has stopped following.
    pub fn is_current(&self) -> bool {
        self.0.current_until.as_ref().is_none_or(|until| Instant::now() < *until.borrow())
    }

    /// Refuses a step that waits or needs the links, if this is a follower.
    pub(crate) fn require_links(&self) -> Result<(), RouteError> {
        if self.is_follower() { Err(RouteError::Stale) } else { Ok(()) }
    }
}

impl Nodes {
    /// Follows each holder in turn. `serve` gets each region, and its result is dropped when that region ends.
    pub async fn follow<T>(
        &self,
        engines: (Arc<dyn Engine>, Arc<dyn TextEngine>),
        serve: impl Fn(Region) -> T,
    ) -> Infallible {
        let follow = async || self.follow_holders(&engines, &serve).await;
        if self.settings.space.is_some() { self.while_read(follow).await } else { follow().await }
    }

    async fn follow_holders<T>(
        &self,
        engines: &(Arc<dyn Engine>, Arc<dyn TextEngine>),
        serve: impl Fn(Region) -> T,
    ) -> Infallible {
        let mut logged = String::new();
        loop {
            self.await_holder().await;
            if let Err(error) = self.follow_holder(engines.clone(), &serve).await {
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
        (engine, text): (Arc<dyn Engine>, Arc<dyn TextEngine>),
        serve: impl FnOnce(Region) -> T,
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
        let parts = boot::follower::parts(
            &follower,
            self.process.clone(),
            self.settings.clone(),
            engine,
            signals,
        )?;
        let region = Region(Arc::new(parts)).with_text(text);
        region.date_feed().await;
        let _served = serve(region.clone());
        let mut published_catalog = None;
        loop {
            let news;
            let began = Instant::now();
            follower.resize(region.fit_caches().recent_bytes);
            (news, follower) = poll(follower).await?;
            if !follower.is_complete() {
                return Ok(());
            }
            // The tokens come first, so that no stream sends what was written after its token's revocation.
            if news.has_new_records {
                region.0.tokens.replace(&token_file::read(&*follower.records())?);
            }
            if news.has_new_view {
                region.0.views.store(follower.views().load_full());
                published.send_modify(|count| *count += 1);
            }
            let catalog = Some(Arc::clone(region.view().catalog()));
            if catalog != published_catalog {
                region.publish_spaces();
                published_catalog = catalog;
            }
            current_until.send_replace(began + POLL_AGE_MAX);
            self.set_serves_reads(true);
            sleep(POLL_INTERVAL).await;
        }
    }
}
