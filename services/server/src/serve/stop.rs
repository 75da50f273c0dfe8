//! A stop is first requested, and may then be hurried, which skips the handover of homes.

use core::convert::Infallible;
use core::future::pending;

use tokio::sync::watch;

use crate::signals::Signals;
use crate::systemd;

/// The stop of a process or of one space. Cloning shares it.
#[derive(Clone, Debug, Default)]
pub(super) struct Stop(watch::Sender<Urgency>);

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
enum Urgency {
    #[default]
    None,
    Requested,
    Hurried,
}

impl Stop {
    pub(super) fn hurry(&self) {
        self.raise(Urgency::Hurried);
    }

    pub(super) fn is_requested(&self) -> bool {
        *self.0.borrow() >= Urgency::Requested
    }

    pub(super) async fn requested(&self) {
        self.reached(Urgency::Requested).await;
    }

    pub(super) async fn hurried(&self) {
        self.reached(Urgency::Hurried).await;
    }

    /// Requests the stop at the first signal, and hurries it at the second.
    pub(super) async fn follow_signals(&self, mut signals: Signals) -> Infallible {
        signals.next().await;
        systemd::stopping();
        self.raise(Urgency::Requested);
        signals.next().await;
        self.hurry();
        pending().await
    }

    /// Repeats the steps of the `outer` stop.
    pub(super) async fn follow(&self, outer: &Self) -> Infallible {
        for urgency in [Urgency::Requested, Urgency::Hurried] {
            outer.reached(urgency).await;
            self.raise(urgency);
        }
        pending().await
    }

    fn raise(&self, urgency: Urgency) {
        self.0.send_modify(|current| *current = urgency.max(*current));
    }

    async fn reached(&self, urgency: Urgency) {
        // The sender lives as long as `self`.
        self.0.subscribe().wait_for(|current| *current >= urgency).await.ok();
    }
}
