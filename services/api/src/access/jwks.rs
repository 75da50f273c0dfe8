//! One thread keeps the identity provider's keys current. After a failure, the last good ones stay in use.
//!
//! A JWT with an unknown key asks for an early refresh, so a provider can rotate its keys at any time.
//! A set without a usable key counts as a failure, because a broken deployment is likelier than a provider that
//! withdraws all its keys. So emptying the set ends no JWT.

pub(crate) mod key_set;
mod public_key;
mod verified;

use core::convert::Infallible;
use core::time::Duration;
use std::collections::BTreeSet;
use std::fs::File;
use std::io::{self, Read};
use std::sync::Arc;
use std::sync::mpsc::{Receiver, RecvTimeoutError, SyncSender, sync_channel};
use std::thread;
use std::time::Instant;

use parking_lot::Mutex;
use tokio::sync::watch;
use tokio::time::timeout;
use tombolo_bodies::region::JwksBody;
use tombolo_settings::{Jwt, JwtAlgorithm, KeySource};
use ureq::Agent;

use self::key_set::{JWKS_BYTES_MAX, KeySet};
use self::verified::VerifiedJwts;

/// The time between two readings of a URL. A file, and a URL that fails, are read every [`RETRY`].
const REFRESH: Duration = Duration::from_mins(5);
/// The shortest time between two readings, however many unknown keys arrive.
const RETRY: Duration = Duration::from_secs(2);
/// The time for one download, and so for a request that waits for it.
const FETCH_TIMEOUT: Duration = Duration::from_secs(5);
/// The most causes that are logged in one outage.
const OUTAGE_CAUSES_MAX: usize = 8;

/// A key set in use.
#[derive(Debug)]
pub(super) struct TrustedKeys {
    pub(super) set: KeySet,
    /// The number of this key set. Each new set gets a higher one.
    pub(super) generation: u64,
    /// The JWTs that these keys have verified.
    pub(super) verified: Mutex<VerifiedJwts>,
    text: Vec<u8>,
}

/// The result of all readings so far.
#[derive(Clone, Debug)]
struct Readings {
    keys: Option<Arc<TrustedKeys>>,
    /// The start of the last good reading, or else of the process.
    read_at: Instant,
    /// The cause, if the last reading has failed.
    failure: Option<String>,
}

#[derive(Debug)]
pub(super) struct Jwks {
    /// Changes after each reading, also after one that failed.
    current: watch::Receiver<Readings>,
    /// Asks for a reading.
    refresh: SyncSender<()>,
    /// Dropping it ends the thread.
    _running: SyncSender<Infallible>,
}

struct JwksReader {
    source: KeySource,
    agent: Agent,
}

/// Turns each reading into keys, and logs only what is new.
struct JwksUpdater {
    algorithms: Vec<JwtAlgorithm>,
    readings: Readings,
    /// The skipped keys of the last set.
    skipped: BTreeSet<String>,
    /// The logged causes of the present outage.
    causes: BTreeSet<String>,
}

impl Jwks {
    /// Reads a file at once, so that a wrong one stops the start. A provider that is down does not.
    pub(super) fn start(settings: &Jwt) -> io::Result<Self> {
        let http = Agent::config_builder().max_redirects(0).timeout_global(Some(FETCH_TIMEOUT));
        let http = http.proxy(None).build();
        let agent = if matches!(&settings.jwks, KeySource::Url(url) if url.starts_with("https:")) {
            tombolo_tls::https_agent(http, settings.ca_file.as_deref()).map_err(io::Error::other)?
        } else {
            http.into()
        };
        let reader = JwksReader { source: settings.jwks.clone(), agent };
        let mut updater = JwksUpdater::new(settings);
        if let KeySource::File(path) = &reader.source {
            let keys = reader.read().and_then(|text| updater.parse(text)).map_err(|error| {
                io::Error::other(format!("cannot use {} (jwt.jwks): {error}", path.display()))
            })?;
            updater.record(Instant::now(), Ok(keys));
        }
        let (publish, current) = watch::channel(updater.readings.clone());
        let (refresh, asked) = sync_channel(1);
        let (running, stopped) = sync_channel(0);
        thread::Builder::new()
            .name("jwks".to_owned())
            .spawn(move || reader.run(updater, &publish, &asked, &stopped))?;
        Ok(Self { current, refresh, _running: running })
    }

    pub(super) fn current(&self) -> Option<Arc<TrustedKeys>> {
        self.current.borrow().keys.clone()
    }

    pub(super) fn generation(&self) -> Option<u64> {
        Some(self.current.borrow().keys.as_ref()?.generation)
    }

    pub(super) fn ask_for_reading(&self) {
        // A full channel means that a reading is due anyway.
        self.refresh.try_send(()).ok();
    }

    /// Waits for keys that `suffice`, or that were read after this call. An earlier reading may lack a new key.
    ///
    /// Returns `None` if a reading fails or takes too long.
    pub(super) async fn refreshed(
        &self,
        suffice: impl Fn(&TrustedKeys) -> bool,
    ) -> Option<Arc<TrustedKeys>> {
        let mut current = self.current.clone();
        current.mark_unchanged();
        let asked_at = Instant::now();
        self.ask_for_reading();
        let wait = async {
            loop {
                current.changed().await.ok()?;
                let Readings { keys, read_at, failure } = current.borrow_and_update().clone();
                let keys = keys.filter(|_| failure.is_none())?;
                if read_at >= asked_at || suffice(&keys) {
                    return Some(keys);
                }
            }
        };
        timeout(FETCH_TIMEOUT, wait).await.ok()?
    }

    pub(super) fn status(&self) -> JwksBody {
        let Readings { keys, read_at, failure } = self.current.borrow().clone();
        let age = read_at.elapsed();
        // Reading a file has no timeout.
        let hangs = (age > 2 * REFRESH).then(|| "a reading does not end".to_owned());
        JwksBody {
            keys: keys.map_or(0, |keys| keys.set.keys.len()),
            age_s: age.as_secs(),
            failure: failure.or(hangs),
        }
    }
}

impl JwksReader {
    fn run(
        &self,
        mut updater: JwksUpdater,
        publish: &watch::Sender<Readings>,
        asked: &Receiver<()>,
        stopped: &Receiver<Infallible>,
    ) {
        loop {
            let began = Instant::now();
            let keys = self.read().and_then(|text| updater.parse(text));
            updater.record(began, keys);
            publish.send_replace(updater.readings.clone());
            let is_calm =
                updater.readings.failure.is_none() && matches!(self.source, KeySource::Url(_));
            let wait = if is_calm { REFRESH } else { Duration::ZERO };
            if stopped.recv_timeout(RETRY) == Err(RecvTimeoutError::Disconnected)
                || asked.recv_timeout(wait) == Err(RecvTimeoutError::Disconnected)
            {
                return;
            }
        }
    }

    fn read(&self) -> io::Result<Vec<u8>> {
        let source: Box<dyn Read> = match &self.source {
            KeySource::Url(url) => Box::new(self.download(url)?.into_reader()),
            KeySource::File(path) => Box::new(File::open(path)?),
            KeySource::Off => Box::new(io::empty()),
        };
        let mut text = Vec::new();
        source.take(JWKS_BYTES_MAX + 1).read_to_end(&mut text)?;
        Ok(text)
    }

    fn download(&self, url: &str) -> io::Result<ureq::Body> {
        // The provider could close a kept connection just as the next reading begins.
        let request = self.agent.get(url).header("connection", "close");
        let response = request.call().map_err(io::Error::other)?;
        let status = response.status();
        if status.is_redirection() {
            return Err(io::Error::other(format!(
                "it answers {status}, and redirects are not followed; use the final URL"
            )));
        }
        Ok(response.into_body())
    }
}

impl JwksUpdater {
    fn new(settings: &Jwt) -> Self {
        Self {
            algorithms: settings.algorithms.clone(),
            readings: Readings { keys: None, read_at: Instant::now(), failure: None },
            skipped: BTreeSet::new(),
            causes: BTreeSet::new(),
        }
    }

    /// An unchanged text gives the keys in use, with the JWTs that they have verified.
    fn parse(&mut self, text: Vec<u8>) -> io::Result<Arc<TrustedKeys>> {
        if let Some(keys) = self.readings.keys.as_ref().filter(|keys| keys.text == text) {
            return Ok(Arc::clone(keys));
        }
        let set = KeySet::parse(&text, &self.algorithms).map_err(io::Error::other)?;
        for skipped in set.skipped.difference(&self.skipped) {
            tracing::warn!("jwt.jwks: skipped {skipped}");
        }
        self.skipped.clone_from(&set.skipped);
        let verified = Mutex::new(VerifiedJwts::new());
        let generation = self.readings.keys.as_ref().map_or(0, |keys| keys.generation + 1);
        Ok(Arc::new(TrustedKeys { set, generation, verified, text }))
    }

    fn record(&mut self, began: Instant, reading: io::Result<Arc<TrustedKeys>>) {
        match reading {
            Err(error) => self.fail(error.to_string()),
            Ok(keys) if keys.set.keys.is_empty() => self.fail("it has no usable key".to_owned()),
            Ok(keys) => {
                let is_new = self.readings.keys.as_ref().is_none_or(|old| !Arc::ptr_eq(old, &keys));
                if is_new || self.readings.failure.is_some() {
                    tracing::info!(keys = keys.set.keys.len(), "read the identity provider's keys");
                }
                self.causes.clear();
                self.readings = Readings { keys: Some(keys), read_at: began, failure: None };
            }
        }
    }

    fn fail(&mut self, error: String) {
        if self.causes.len() < OUTAGE_CAUSES_MAX && self.causes.insert(error.clone()) {
            tracing::warn!(%error, "cannot read jwt.jwks; keeping the former keys, if any");
        }
        self.readings.failure = Some(error);
    }
}

#[cfg(test)]
mod tests {
    use core::pin::pin;

    use futures_util::FutureExt as _;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn only_a_reading_that_began_after_the_question_shows_that_a_key_is_unknown() {
        let mut updater = JwksUpdater::new(&Jwt::default());
        let (publish, current) = watch::channel(updater.readings.clone());
        let jwks = Jwks { current, refresh: sync_channel(1).0, _running: sync_channel(0).0 };
        let mut read = |began| {
            let keys = updater.parse(include_bytes!("../../tests/keys/spellings.json").into());
            updater.record(began, keys);
            publish.send_replace(updater.readings.clone());
        };
        let earlier = Instant::now().checked_sub(RETRY).unwrap();
        let mut found = pin!(jwks.refreshed(|_| true));
        let mut unknown = pin!(jwks.refreshed(|_| false));
        assert!(found.as_mut().now_or_never().is_none());
        assert!(unknown.as_mut().now_or_never().is_none());

        read(earlier);
        assert!(found.await.is_some());
        assert!(unknown.as_mut().now_or_never().is_none());
        read(Instant::now());
        assert!(unknown.await.is_some());
        // No further reading ends.
        assert!(jwks.refreshed(|_| false).await.is_none());
    }
}
