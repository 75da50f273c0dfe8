//! Certificates are renewed while a region runs, and a reload may find a new certificate beside its old key.
//!
//! So the region keeps its credentials until a whole new set is valid. This state holds them, and the counters of TLS.

use core::fmt;
use core::sync::atomic::{AtomicUsize, Ordering};
use std::net::SocketAddr;
use std::sync::Arc;

use arc_swap::ArcSwap;
use parking_lot::Mutex;
use tokio::sync::watch;
use tombolo_settings::{Listener, Settings, TlsMode};

use crate::credentials::{Credentials, Files};
use crate::{CertificateExpiry, HandshakeError, Throttle, TlsError, TlsRefusal};

/// A region's TLS. Cloning shares it.
#[derive(Clone)]
pub struct Tls(pub(crate) Arc<TlsState>);

pub(crate) struct TlsState {
    pub(crate) credentials: ArcSwap<Credentials>,
    /// Signals after the credentials were replaced.
    pub(crate) reloaded: watch::Sender<()>,
    pub(crate) plain_peers: AtomicUsize,
    reload: Mutex<Reload>,
    refusals: [[Throttle; TlsRefusal::ALL.len()]; Listener::ALL.len()],
}

struct Reload {
    /// The latest valid settings. Their files may be unusable.
    wanted: Settings,
    /// The reason why they are not in effect.
    failure: Option<String>,
}

impl Tls {
    /// Loads the files that `settings` name.
    ///
    /// An expired or untrusted certificate only causes a warning, because the region can serve its own clients.
    pub fn load(settings: &Settings) -> Result<Self, TlsError> {
        let credentials = Credentials::new(settings.clone(), Files::read(&settings.tls)?)?;
        if let Err(error) = credentials.check_own() {
            tracing::warn!(%error, "other regions will refuse this region's certificate");
        }
        Ok(Self(Arc::new(TlsState {
            reload: Mutex::new(Reload { wanted: settings.clone(), failure: None }),
            credentials: ArcSwap::from_pointee(credentials),
            reloaded: watch::Sender::new(()),
            plain_peers: AtomicUsize::new(0),
            refusals: Default::default(),
        })))
    }

    /// Reads the files again, and takes `[tls]` from `newer` if that is given. Returns true if anything changed.
    ///
    /// After an error the former credentials stay in use, and later calls try again. Each new error is logged.
    pub fn reload(&self, newer: Option<&Settings>) -> Result<bool, TlsError> {
        let mut wanted = self.0.reload.lock().wanted.clone();
        if let Some(newer) = newer {
            wanted = wanted.with_tls_of(newer)?;
        }
        let result = self.replace(wanted.clone());
        let failure = result.as_ref().err().map(ToString::to_string);
        let before = core::mem::replace(&mut *self.0.reload.lock(), Reload { wanted, failure });
        match &result {
            Ok(true) => tracing::info!("reloaded the TLS settings and certificates"),
            Err(error) if before.failure != Some(error.to_string()) => {
                tracing::warn!(%error, "cannot reload TLS; keeping the former settings and certificates");
            }
            _ => {}
        }
        result
    }

    fn replace(&self, settings: Settings) -> Result<bool, TlsError> {
        let files = Files::read(&settings.tls)?;
        let current = self.0.credentials.load_full();
        if files == current.files && settings.tls == current.settings.tls {
            return Ok(false);
        }
        let next = Credentials::new(settings, files)?;
        next.check_own()?;
        self.0.credentials.store(Arc::new(next));
        self.0.reloaded.send_replace(());
        Ok(true)
    }

    /// Checks that a peer with the same authorities would accept this region's certificate now.
    pub fn check_own(&self) -> Result<(), TlsError> {
        self.0.credentials.load().check_own()
    }

    /// Returns true while changed settings or files cannot be used.
    pub fn has_failed_reload(&self) -> bool {
        self.0.reload.lock().failure.is_some()
    }

    /// Returns the region's settings, with the section `[tls]` that is in effect.
    pub fn settings(&self) -> Settings {
        self.0.credentials.load().settings.clone()
    }

    /// Returns the present mode of `listener`.
    pub fn mode(&self, listener: Listener) -> TlsMode {
        self.0.credentials.load().settings.tls.mode(listener)
    }

    /// Returns the listeners that are unprotected now.
    pub fn unprotected(&self) -> Vec<Listener> {
        self.0.credentials.load().settings.unprotected()
    }

    /// Returns the ends of the certificates in use.
    pub fn expiries(&self) -> Vec<CertificateExpiry> {
        self.0.credentials.load().expiries.clone()
    }

    /// Returns the number of open connections with other regions that use no TLS.
    pub fn plain_peer_connections(&self) -> usize {
        self.0.plain_peers.load(Ordering::Relaxed)
    }

    /// Returns the number of refused handshakes of one kind.
    pub fn refusals(&self, listener: Listener, refusal: TlsRefusal) -> u64 {
        self.0.refusals[listener as usize][refusal as usize].total()
    }

    /// Counts and logs a failed handshake with `address`.
    pub fn record(&self, listener: Listener, address: Option<SocketAddr>, error: &HandshakeError) {
        let Some(refusal) = error.refusal() else { return };
        if let Some(total) = self.0.refusals[listener as usize][refusal as usize].count() {
            let listener = listener.name();
            let reason = refusal.name();
            let address = address.map(tracing::field::display);
            tracing::warn!(listener, address, reason, %error, total, "refused a connection");
        }
    }
}

impl fmt::Debug for Tls {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Tls").field(&self.0.credentials.load().settings.tls).finish()
    }
}
