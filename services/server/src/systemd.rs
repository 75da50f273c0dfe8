//! Tells systemd how far the process is. Without `NOTIFY_SOCKET` it does nothing.
//!
//! It sends no watchdog pings: a region that cannot continue exits by itself.

use sd_notify::NotifyState;

pub(crate) fn starting() {
    notify(&[NotifyState::Status("opening the data directory")]);
}

/// Reports that requests are accepted. `systemctl status` shows `status`.
pub(crate) fn ready(status: &str) {
    notify(&[NotifyState::Ready, NotifyState::Status(status)]);
}

pub(crate) fn stopping() {
    notify(&[NotifyState::Stopping, NotifyState::Status("stopping")]);
}

fn notify(states: &[NotifyState<'_>]) {
    if let Err(error) = sd_notify::notify(states) {
        tracing::warn!(%error, "cannot notify systemd at NOTIFY_SOCKET");
    }
}
