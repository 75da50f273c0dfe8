//! A runner runs one space, [on files](super::files) or [as a node](super::node).
//!
//! `default` runs like the others, with two differences: it prints the ready line, and the process ends with it.

use std::cell::Cell;
use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::anyhow;
use tombolo_api::mount::{Mount, SocketService};
use tombolo_api::{ServedRegion, SpaceDispatcher};
use tombolo_couch::Couch;
use tombolo_redis::Redis;
use tombolo_region::{Nodes, Region};
use tombolo_replication::space::{CopyState, CopyStatus};
use tombolo_settings::Settings;
use tombolo_yjs::{Hocuspocus, Yjs};

use super::shared::Shared;
use super::stop::Stop;
use super::{READY, announce, files, node, url};
use crate::backups::Schedule;
use crate::disk;
use crate::pages::DemoPages;

const FIRST_PAUSE: Duration = Duration::from_millis(250);
const LONGEST_PAUSE: Duration = Duration::from_secs(15);
/// After this time without a failure, the next one counts as the first.
const STABLE_TIME: Duration = Duration::from_mins(2);

pub(super) struct Runner<'a> {
    pub(super) shared: &'a Shared,
    pub(super) settings: Settings,
    pub(super) stop: &'a Stop,
    pub(super) backups: Schedule,
    pub(super) pages: Option<DemoPages>,
    /// True once the space has answered requests.
    pub(super) has_served: Cell<bool>,
}

/// The protocols beside REST: those on the API listener, and that of the Redis listener.
type ProtocolServers = (Vec<Box<dyn Mount>>, Option<Arc<dyn SocketService>>);

impl<'a> Runner<'a> {
    pub(super) fn new(
        shared: &'a Shared,
        settings: Settings,
        stop: &'a Stop,
    ) -> anyhow::Result<Self> {
        let backups = Schedule::new(&settings)?;
        Ok(Self { shared, settings, stop, backups, pages: None, has_served: Cell::new(false) })
    }

    /// Runs the space until its stop or a failure.
    pub(super) async fn run(&self) -> anyhow::Result<()> {
        if self.settings.storage.url.is_some() {
            Box::pin(node::run(self)).await
        } else {
            Box::pin(files::run(self)).await
        }
    }

    pub(super) fn is_default(&self) -> bool {
        self.settings.space.is_none()
    }

    /// Returns the settings for a start at this moment. A space may have been founded, or have other members by now.
    pub(super) fn current_settings(&self) -> Settings {
        let known = self.shared.process.spaces.get();
        let listed = self.settings.space.and_then(|own| known.list.as_ref()?.get(own.id));
        let Some(space) = listed else { return self.settings.clone() };
        let mut settings = self.shared.settings.for_space(space, &known.addresses);
        disk::fit(&mut settings);
        settings
    }

    /// Opens the space's dispatcher. It names an earlier failure until this attempt succeeds.
    pub(super) fn open_dispatcher(&self, nodes: Option<&Arc<Nodes>>) -> SpaceDispatcher {
        let settings = nodes.map_or(&self.settings, |nodes| nodes.settings());
        let dispatcher = self.shared.servers.dispatcher(settings, nodes.cloned());
        if let Some(cause) = self.earlier_failure() {
            dispatcher.set_failed(cause);
        }
        dispatcher
    }

    /// Returns the cause if the attempt before this one has failed.
    pub(super) fn earlier_failure(&self) -> Option<String> {
        let known = self.shared.process.spaces.get();
        match &known.own.get(&self.settings.space?.id)?.status {
            CopyStatus::Failed(cause) => Some(cause.clone()),
            _ => None,
        }
    }

    /// Waits until a peer holds the record of the region's start, or until the stop.
    pub(super) async fn await_start_holder(&self, region: &Region) {
        tokio::select! {
            () = region.health().await_start_holder() => {}
            () = self.stop.requested() => {}
        }
    }

    /// Lets `region` answer at `dispatcher`, in all protocols.
    pub(super) fn serve(&self, dispatcher: &SpaceDispatcher, region: &Region) -> ServedRegion {
        let (mounts, redis) = mounts(region, self.pages.clone());
        let served = dispatcher.serve(region.clone(), mounts, redis);
        self.report(CopyStatus::Serving);
        served
    }

    /// Runs the work beside a serving region. Returns at the stop, or with the name of a part that has failed.
    pub(super) async fn attend(
        &self,
        region: &Region,
        served: &ServedRegion,
    ) -> Option<&'static str> {
        let stop = async {
            self.stop.requested().await;
            self.backups.add_last_pieces(region).await;
        };
        tokio::select! {
            () = stop => None,
            part = region.health().failed() => Some(part),
            () = served.gather_statistics() => Some("statistics"),
            never = self.backups.run(region) => match never {},
        }
    }

    /// Moves the region's homes to its peers, unless the stop is hurried. Returns a part that has failed meanwhile.
    pub(super) async fn hand_over(&self, region: &Region) -> Option<&'static str> {
        tokio::select! {
            biased;
            () = self.stop.hurried() => None,
            part = region.health().failed() => Some(part),
            () = region.cluster().hand_over() => None,
        }
    }

    /// Describes the failure of a part of this "region" or "node".
    pub(super) fn failure(&self, whole: &str, part: &str) -> anyhow::Error {
        if self.is_default() {
            anyhow!(
                "the {whole} stopped because its {part} failed; restart it (no acknowledged write is lost)"
            )
        } else {
            anyhow!("the space stopped because its {part} failed (no acknowledged write is lost)")
        }
    }

    /// Reports the status of a space. A copy that serves has been founded.
    pub(super) fn report(&self, status: CopyStatus) {
        let Some(space) = self.settings.space else { return };
        let list = self.shared.process.spaces.get().list.clone();
        let copy = list.and_then(|list| list.get(space.id)?.copy(self.settings.region.name));
        let founded =
            copy.filter(|copy| copy.state == CopyState::Founding && status == CopyStatus::Serving);
        self.shared.report(space.id, |report| {
            report.status = status;
            report.finished.extend(founded.filter(|copy| !report.finished.contains(copy)));
        });
    }

    /// Notes that the space answers requests. The first time, `default` prints the ready line.
    pub(super) fn announce(&self, replication: std::net::SocketAddr) {
        if self.has_served.replace(true) || !self.is_default() {
            return;
        }
        let Settings { region, listen, tls, .. } = &self.settings;
        let api = url(tls.api, listen.api);
        let admin = url(tls.admin, listen.admin);
        let redis = listen.redis.map(|address| format!(" redis={address}")).unwrap_or_default();
        let sentinel =
            listen.sentinel.map(|address| format!(" sentinel={address}")).unwrap_or_default();
        let pid = std::process::id();
        announce(&format!(
            "{} {READY} api={api} admin={admin} replication={replication}{redis}{sentinel} pid={pid}",
            region.name
        ));
    }
}

pub(super) fn mounts(region: &Region, pages: Option<DemoPages>) -> ProtocolServers {
    let restricted = region.restricted();
    let yjs = Yjs::new(&restricted);
    let hocuspocus = Hocuspocus::beside(&yjs);
    let mut mounts: Vec<Box<dyn Mount>> =
        vec![Box::new(Couch::new(&restricted)), Box::new(yjs), Box::new(hocuspocus)];
    if let Some(pages) = pages {
        mounts.push(Box::new(pages));
    }
    (mounts, Some(Redis::start(&restricted)))
}

/// The time of the last failure, and the pause after it.
///
/// A space that keeps failing is started less and less often.
#[derive(Debug, Default)]
pub(super) struct Backoff(Option<(Instant, Duration)>);

impl Backoff {
    /// Returns the pause after a failure at `now`.
    pub(super) fn after_failure(&mut self, now: Instant) -> Duration {
        let pause = match self.0 {
            Some((last, pause)) if now - last < STABLE_TIME => LONGEST_PAUSE.min(2 * pause),
            _ => FIRST_PAUSE,
        };
        self.0 = Some((now, pause));
        pause
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_pause_doubles_up_to_its_limit_and_begins_again_after_a_stable_time() {
        let mut backoff = Backoff::default();
        let now = Instant::now();
        let pauses = [now; 8].map(|now| backoff.after_failure(now).as_millis());
        assert_eq!(pauses, [250, 500, 1_000, 2_000, 4_000, 8_000, 15_000, 15_000]);
        assert_eq!(backoff.after_failure(now + STABLE_TIME), FIRST_PAUSE);
    }
}
