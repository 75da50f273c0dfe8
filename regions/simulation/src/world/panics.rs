//! A panic in a region's code fails its world, whatever became of the task.
//!
//! The runtime catches the panic of a task. The world would then see a region exit, which a faulty disk excuses, or see
//! nothing at all. So a hook notes the panic itself. It ignores those of dependencies: redb panics on a damaged file, and
//! the region catches that.

use core::cell::RefCell;
use std::panic::{PanicHookInfo, set_hook, take_hook};
use std::sync::Once;

use crate::invariant::{Invariant, Violation};

thread_local! {
    /// The first panic of the world that runs on this thread.
    static FIRST: RefCell<Option<String>> = const { RefCell::new(None) };
}

/// Runs `world`, and also returns the first panic of a region in it.
pub(super) fn watch<T>(world: impl FnOnce() -> T) -> (T, Option<Violation>) {
    static HOOK: Once = Once::new();
    HOOK.call_once(|| {
        let earlier = take_hook();
        set_hook(Box::new(move |panic| {
            note(panic);
            earlier(panic);
        }));
    });
    FIRST.set(None);
    let result = world();
    (result, FIRST.take().map(|detail| Invariant::Asserted.violated(detail)))
}

fn note(panic: &PanicHookInfo<'_>) {
    let Some(location) = panic.location().filter(|at| is_of_region(at.file())) else { return };
    let detail = format!("{location}: {}", panic.payload_as_str().unwrap_or_default());
    // A thread that is ending runs no world.
    FIRST
        .try_with(|first| {
            first.borrow_mut().get_or_insert(detail);
        })
        .ok();
}

/// The compiler names a file of this workspace by its relative path.
fn is_of_region(file: &str) -> bool {
    file.starts_with("shared/")
        || file.starts_with("regions/") && !file.starts_with("regions/simulation/")
}

#[cfg(test)]
mod tests {
    use std::panic::catch_unwind;

    use tombolo_replication::leader::TurnLimits;
    use tombolo_replication::scheduler::{Limits, Scheduler};

    use super::*;

    #[test]
    fn a_failed_assertion_is_a_violation_even_if_it_is_caught() {
        let limits = Limits { waiting_max: 1, group_changes: 1, turns: TurnLimits::DEFAULT };
        let (_, violation) = watch(|| catch_unwind(|| Scheduler::<()>::new(limits).begin_turn()));
        let violation = violation.unwrap();
        assert_eq!(violation.invariant, Invariant::Asserted);
        assert!(violation.detail.contains("only a posted turn begins"), "{violation}");
        assert_eq!(watch(|| ()).1, None);
    }
}
