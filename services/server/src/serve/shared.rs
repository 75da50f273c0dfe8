//! The runners of all spaces share the process's listeners, its connections to databases and its stop.

use std::io;
use std::net::{SocketAddr, TcpListener};

use anyhow::Context as _;
use tokio::sync::watch;
use tombolo_api::{Listeners, Servers};
use tombolo_postgres::Pools;
use tombolo_region::Process;
use tombolo_replication::space::{CopyReport, CopyStatus, SpaceId, SpaceName};
use tombolo_settings::Settings;

use super::stop::Stop;
use crate::systemd;

pub(super) struct Shared {
    pub(super) process: Process,
    /// The settings of `default`, with the real ports.
    pub(super) settings: Settings,
    pub(super) servers: Servers,
    pub(super) pools: Pools,
    pub(super) stop: Stop,
    /// True once the supervisor of the other spaces has ended.
    pub(super) have_spaces_stopped: watch::Sender<bool>,
}

impl Shared {
    /// Binds the listeners of clients, and answers there that the region is starting.
    pub(super) fn open(process: Process, mut settings: Settings) -> anyhow::Result<Self> {
        let api = bind("listen.api", &mut settings.listen.api)?;
        let admin = bind("listen.admin", &mut settings.listen.admin)?;
        let mut redis = Vec::new();
        if let Some(address) = &mut settings.listen.redis {
            redis.push((SpaceName::default(), bind("listen.redis", address)?));
        }
        for (name, section) in &mut settings.spaces {
            if let Some(address) = &mut section.redis {
                redis.push((*name, bind(&format!("spaces.{name}.listen.redis"), address)?));
            }
        }
        Ok(Self {
            servers: Servers::open(&process, &settings, Listeners { api, admin, redis })?,
            process,
            settings,
            pools: Pools::default(),
            stop: Stop::default(),
            have_spaces_stopped: watch::Sender::new(false),
        })
    }

    /// Waits for the stop of the other spaces. If `default` ends without a signal, they stop at once.
    pub(super) async fn stop_spaces(&self) {
        if !self.stop.is_requested() {
            systemd::stopping();
            self.stop.hurry();
        }
        // The sender lives as long as `self`.
        self.have_spaces_stopped.subscribe().wait_for(|stopped| *stopped).await.ok();
    }

    /// Stops the other spaces, and then finishes the running requests.
    pub(super) async fn stop_serving(&self) -> io::Result<()> {
        self.stop_spaces().await;
        self.servers.stop().await
    }

    /// Changes this process's report on a space.
    pub(super) fn report(&self, space: SpaceId, change: impl FnOnce(&mut CopyReport)) {
        let first = CopyReport { space, status: CopyStatus::Starting, finished: Vec::new() };
        self.process.spaces.update(|known| change(known.own.entry(space).or_insert(first)));
    }
}

/// Binds the listener of the setting `key`, and puts the real port into `address`.
pub(super) fn bind(key: &str, address: &mut SocketAddr) -> anyhow::Result<TcpListener> {
    let listener = TcpListener::bind(*address)
        .with_context(|| format!("cannot listen on {address} ({key})"))?;
    *address = listener.local_addr()?;
    Ok(listener)
}
