//! The spaces of a process share one log. Each thread knows the space for which it works, and the log names it.
//!
//! `None` stands for `default`. Nothing but the log may depend on this.

use core::cell::Cell;
use core::future::poll_fn;
use core::pin::pin;

use tombolo_replication::space::SpaceName;

thread_local! {
    static SPACE: Cell<Option<SpaceName>> = const { Cell::new(None) };
}

/// Returns the space for which this thread works.
pub fn current_space() -> Option<SpaceName> {
    SPACE.get()
}

/// Declares that this thread works for `space` from now on.
pub fn set_current_space(space: Option<SpaceName>) {
    SPACE.set(space);
}

/// Wraps work for another thread, which does it for the caller's space.
pub fn in_current_space<T>(work: impl FnOnce() -> T) -> impl FnOnce() -> T {
    let space = current_space();
    move || {
        let _outer = OuterSpace(SPACE.replace(space));
        work()
    }
}

/// Runs `task` for `space`, on a thread that serves several.
pub async fn in_space<F: Future>(space: Option<SpaceName>, task: F) -> F::Output {
    let mut task = pin!(task);
    poll_fn(|context| {
        let _outer = OuterSpace(SPACE.replace(space));
        task.as_mut().poll(context)
    })
    .await
}

/// Gives the thread its former space back, also in a panic.
struct OuterSpace(Option<SpaceName>);

impl Drop for OuterSpace {
    fn drop(&mut self) {
        SPACE.set(self.0);
    }
}
