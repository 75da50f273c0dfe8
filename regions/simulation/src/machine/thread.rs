//! A simulated thread runs its tasks one at a time and pauses them together.

use core::cell::RefCell;
use core::pin::Pin;
use core::task::{Context, Poll, ready};
use std::rc::Rc;

use tokio::task::LocalSet;
use tokio::time::{Sleep, sleep_until};
use tombolo_region::host::{Task, enter};

use super::Machine;

/// The tasks of a thread, until the process ends.
#[derive(Debug)]
pub(super) struct Tasks(RefCell<Option<LocalSet>>);

impl Tasks {
    pub(super) fn spawn(&self, task: impl Future<Output = ()> + 'static) {
        if let Some(tasks) = &*self.0.borrow() {
            tasks.spawn_local(Box::pin(task) as Task);
        }
    }

    /// Drops all tasks.
    pub(super) fn end(&self) {
        let tasks = self.0.take();
        drop(tasks);
    }
}

/// A future that polls a thread's tasks unless the thread is blocked.
pub(super) struct SimulatedThread {
    machine: Rc<Machine>,
    name: &'static str,
    tasks: Rc<Tasks>,
    pause: Option<Pin<Box<Sleep>>>,
}

impl SimulatedThread {
    pub(super) fn new(machine: Rc<Machine>, name: &'static str, first: Task) -> (Self, Rc<Tasks>) {
        let tasks = LocalSet::new();
        tasks.spawn_local(first);
        let tasks = Rc::new(Tasks(RefCell::new(Some(tasks))));
        (Self { machine, name, tasks: Rc::clone(&tasks), pause: None }, tasks)
    }
}

impl Future for SimulatedThread {
    type Output = ();

    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<()> {
        let mut has_paused = false;
        loop {
            if let Some(pause) = &mut self.pause {
                ready!(pause.as_mut().poll(context));
                self.pause = None;
                has_paused = true;
            }
            let Some(until) = self.machine.blocked_until(self.name, has_paused) else { break };
            self.pause = Some(Box::pin(sleep_until(until)));
        }
        let mut tasks = self.tasks.0.borrow_mut();
        let Some(tasks) = &mut *tasks else { return Poll::Ready(()) };
        let _entered = enter(Rc::<Machine>::clone(&self.machine));
        crate::log_lines::in_region(self.machine.process.region, || Pin::new(tasks).poll(context))
    }
}
