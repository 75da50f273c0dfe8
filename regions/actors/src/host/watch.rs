//! A watch channel shares a value and wakes its readers when it changes.
//!
//! It is a subset of `tokio::sync::watch` that wakes tasks in the order in which they began to wait. tokio's
//! order is random, which a simulation could not reproduce.

use core::sync::atomic::{AtomicU64, AtomicUsize, Ordering};
use std::sync::Arc;

use parking_lot::{RwLock, RwLockReadGuard};
use tokio::sync::Notify;

/// All senders are gone, so the value never changes again.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SendersGone;

#[derive(Debug)]
struct WatchState<T> {
    value: RwLock<T>,
    /// Counts the changes.
    version: AtomicU64,
    senders: AtomicUsize,
    changed: Notify,
}

/// Changes the value. Cloning shares it.
#[derive(Debug)]
pub struct Sender<T>(Arc<WatchState<T>>);

/// Reads the value and waits for changes that it has not seen.
#[derive(Debug)]
pub struct Receiver<T> {
    shared: Arc<WatchState<T>>,
    seen: u64,
}

pub(crate) fn channel<T>(value: T) -> (Sender<T>, Receiver<T>) {
    let sender = Sender::new(value);
    let receiver = sender.subscribe();
    (sender, receiver)
}

impl<T> WatchState<T> {
    fn read(&self) -> RwLockReadGuard<'_, T> {
        self.value.read()
    }
}

impl<T> Sender<T> {
    /// Creates a channel that has no receiver yet.
    pub fn new(value: T) -> Self {
        Self(Arc::new(WatchState {
            value: RwLock::new(value),
            version: AtomicU64::new(0),
            senders: AtomicUsize::new(1),
            changed: Notify::new(),
        }))
    }

    /// Returns a receiver that has seen the current value.
    pub fn subscribe(&self) -> Receiver<T> {
        let seen = self.0.version.load(Ordering::Acquire);
        Receiver { shared: Arc::clone(&self.0), seen }
    }

    pub(crate) fn borrow(&self) -> RwLockReadGuard<'_, T> {
        self.0.read()
    }

    /// Changes the value in place. Wakes the receivers only if `modify` returns true.
    pub(crate) fn send_if_modified(&self, modify: impl FnOnce(&mut T) -> bool) {
        {
            let mut value = self.0.value.write();
            if !modify(&mut value) {
                return;
            }
            self.0.version.fetch_add(1, Ordering::Release);
        }
        self.0.changed.notify_waiters();
    }

    pub(crate) fn send_modify(&self, modify: impl FnOnce(&mut T)) {
        self.send_if_modified(|value| {
            modify(value);
            true
        });
    }

    /// Replaces the value, and wakes the receivers.
    pub fn send_replace(&self, value: T) {
        self.send_modify(|present| *present = value);
    }
}

impl<T: Default> Default for Sender<T> {
    fn default() -> Self {
        Self::new(T::default())
    }
}

impl<T> Clone for Sender<T> {
    fn clone(&self) -> Self {
        self.0.senders.fetch_add(1, Ordering::Relaxed);
        Self(Arc::clone(&self.0))
    }
}

impl<T> Drop for Sender<T> {
    fn drop(&mut self) {
        if self.0.senders.fetch_sub(1, Ordering::AcqRel) == 1 {
            self.0.changed.notify_waiters();
        }
    }
}

impl<T> Clone for Receiver<T> {
    fn clone(&self) -> Self {
        Self { shared: Arc::clone(&self.shared), seen: self.seen }
    }
}

impl<T> Receiver<T> {
    pub(crate) fn borrow(&self) -> RwLockReadGuard<'_, T> {
        self.shared.read()
    }

    /// Reads the value and marks it as seen.
    pub(crate) fn borrow_and_update(&mut self) -> RwLockReadGuard<'_, T> {
        let value = self.shared.read();
        self.seen = self.shared.version.load(Ordering::Acquire);
        value
    }

    /// Marks the current value as seen.
    pub fn mark_seen(&mut self) {
        self.seen = self.shared.version.load(Ordering::Acquire);
    }

    /// Waits for an unseen value and marks it as seen. Cancel safe.
    pub async fn changed(&mut self) -> Result<(), SendersGone> {
        loop {
            // Create the future first: any later change wakes it, even before it is polled.
            let changed = self.shared.changed.notified();
            // Read this before the version, so that the last sender's last value is not missed.
            let is_closed = self.shared.senders.load(Ordering::Acquire) == 0;
            #[cfg(test)]
            tests::interleave();
            let version = self.shared.version.load(Ordering::Acquire);
            if version != self.seen {
                self.seen = version;
                return Ok(());
            }
            if is_closed {
                return Err(SendersGone);
            }
            changed.await;
        }
    }

    /// Waits until the value is `wanted`, and reads it. Cancel safe.
    pub(crate) async fn wait_for(
        &mut self,
        wanted: impl Fn(&T) -> bool,
    ) -> Result<RwLockReadGuard<'_, T>, SendersGone> {
        while !wanted(&self.borrow_and_update()) {
            self.changed().await?;
        }
        Ok(self.borrow())
    }
}

#[cfg(test)]
mod tests {
    use std::cell::RefCell;
    use std::rc::Rc;

    use tokio::task::{LocalSet, yield_now};

    use super::*;

    thread_local! {
        static OTHER_THREAD: RefCell<Option<Box<dyn FnOnce()>>> = RefCell::default();
    }

    /// Acts as another thread would between a receiver's two reads.
    pub(super) fn interleave() {
        if let Some(act) = OTHER_THREAD.take() {
            act();
        }
    }

    #[tokio::test]
    async fn the_last_value_is_seen_if_its_sender_ends_while_the_receiver_looks() {
        let (sender, mut receiver) = channel(0);
        OTHER_THREAD.set(Some(Box::new(move || sender.send_replace(1))));
        assert_eq!(receiver.changed().await, Ok(()));
        assert_eq!((receiver.changed().await, *receiver.borrow()), (Err(SendersGone), 1));
    }

    #[tokio::test]
    async fn a_change_is_seen_once_by_each_receiver() {
        let (sender, mut one) = channel(1);
        let mut other = one.clone();
        sender.send_replace(2);
        assert_eq!(one.changed().await, Ok(()));
        assert_eq!(*one.borrow(), 2);
        assert_eq!(*other.borrow_and_update(), 2);
        drop(sender);
        assert_eq!(
            (one.changed().await, other.changed().await),
            (Err(SendersGone), Err(SendersGone))
        );
    }

    #[tokio::test]
    async fn the_last_change_is_seen_after_all_senders_are_gone() {
        let (sender, mut receiver) = channel(0);
        let other = sender.clone();
        sender.send_modify(|value| *value += 1);
        drop(sender);
        other.send_if_modified(|value| {
            *value += 1;
            false
        });
        drop(other);
        assert_eq!(receiver.wait_for(|value| *value == 2).await.map(|value| *value), Ok(2));
        assert_eq!(
            receiver.wait_for(|value| *value == 3).await.map(|value| *value),
            Err(SendersGone)
        );
    }

    #[tokio::test]
    async fn tasks_wake_in_the_order_in_which_they_began_to_wait() {
        let (sender, receiver) = channel(0);
        let woken = Rc::new(RefCell::new(Vec::new()));
        let tasks = LocalSet::new();
        for nth in 0..20 {
            let mut receiver = receiver.clone();
            let woken = Rc::clone(&woken);
            tasks.spawn_local(async move {
                receiver.changed().await.unwrap();
                woken.borrow_mut().push(nth);
            });
        }
        tasks.run_until(yield_now()).await;
        sender.send_replace(1);
        tasks.await;
        assert_eq!(*woken.borrow(), (0..20).collect::<Vec<_>>());
    }
}
