//! The runners of all spaces share the process's listeners, its connections to databases and its stop.

use std::io;
use std::net::{SocketAddr, TcpListener};

use anyhow::Context as _;
use tokio::sync::watch;
use tombolo_api::{Listeners, Servers};
use tombolo_postgres::Pools;
use tombolo_region::Process;
use tombolo_replication::space::{CopyReport, CopyStatus, SpaceId, SpaceName};
use tombolo_settings::{Listener, Settings};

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
        let default = [&mut settings.listen.redis, &mut settings.listen.sentinel];
        let spaces = settings.spaces.iter_mut();
        let spaces =
            spaces.map(|(name, section)| (*name, [&mut section.redis, &mut section.sentinel]));
        for (space, addresses) in [(SpaceName::default(), default)].into_iter().chain(spaces) {
            let section = if space == SpaceName::default() {
                String::new()
            } else {
                format!("spaces.{space}.")
            };
            for (listener, address) in
                [Listener::Redis, Listener::Sentinel].into_iter().zip(addresses)
            {
                if let Some(address) = address {
                    let key = format!("{section}listen.{}", listener.name());
                    redis.push((space, listener, bind(&key, address)?));
                }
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
