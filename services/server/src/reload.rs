//! One thread reloads `[tls]`: its files when they change, and the settings file at SIGHUP.
//!
//! It reads the files every second instead of watching them, which also follows a replaced link or directory. SIGHUP
//! never ends the process, because a closed terminal and log rotation send it too.

use std::path::{Path, PathBuf};
use std::sync::mpsc::{RecvTimeoutError, sync_channel};
use std::thread;
use std::time::{Duration, Instant};

use tokio::signal::unix::{SignalKind, signal};
use tombolo_storage::with_causes;
use tombolo_tls::{CertificateExpiry, Tls};

use crate::source::load_settings;

/// The time between two readings of the certificates.
const INTERVAL: Duration = Duration::from_secs(1);
/// The time after which a warning of an expiry is repeated.
const REMINDER_INTERVAL: Duration = Duration::from_hours(24);

/// Starts reloading, and warns of unprotected listeners and expiring certificates. It needs a tokio runtime.
pub(crate) fn start(tls: Tls, config: Option<PathBuf>) -> std::io::Result<()> {
    warn_of_unprotected(&tls);
    let mut hangups = signal(SignalKind::hangup())?;
    let (hung_up, received) = sync_channel(1);
    tokio::spawn(async move {
        while hangups.recv().await.is_some() {
            // A full channel means that a reload is due anyway.
            hung_up.try_send(()).ok();
        }
    });
    let reload = move || {
        let mut warned = Vec::new();
        loop {
            warn_of_expiries(&tls, &mut warned);
            match received.recv_timeout(INTERVAL) {
                Ok(()) => reload_settings(&tls, config.as_deref()),
                // It logs its own failure.
                Err(RecvTimeoutError::Timeout) => drop(tls.reload(None)),
                Err(RecvTimeoutError::Disconnected) => return,
            }
        }
    };
    thread::Builder::new().name("reload".to_owned()).spawn(reload).map(drop)
}

fn reload_settings(tls: &Tls, config: Option<&Path>) {
    tracing::info!("SIGHUP: reloading [tls]; other settings apply after a restart");
    let reloaded = load_settings(config).map_err(Into::into);
    match reloaded.and_then(|settings| tls.reload(Some(&settings))) {
        Ok(true) => warn_of_unprotected(tls),
        Ok(false) => {}
        Err(error) => tracing::error!(error = with_causes(&error), "SIGHUP changed nothing"),
    }
}

/// Warns once a day of each certificate that is due. `warned` holds the warnings of the last day.
fn warn_of_expiries(tls: &Tls, warned: &mut Vec<(CertificateExpiry, Instant)>) {
    warned.retain(|(_, at)| at.elapsed() < REMINDER_INTERVAL);
    for expiry in tls.expiries() {
        if expiry.is_due() && warned.iter().all(|(earlier, _)| *earlier != expiry) {
            tracing::warn!(
                certificate = expiry.certificate,
                days_left = expiry.days_left().round(),
                "a certificate expires soon or has expired; see docs/operating/tls.md"
            );
            warned.push((expiry, Instant::now()));
        }
    }
}

fn warn_of_unprotected(tls: &Tls) {
    let settings = tls.settings();
    for listener in settings.unprotected() {
        let address = settings.address(listener).map(tracing::field::display);
        let remedy = listener.protection();
        tracing::warn!(
            listener = listener.name(),
            address,
            "a listener beyond loopback is unprotected; set {remedy}"
        );
    }
}
