//! A region's thread runs tasks and actors under the region's supervisor.

use core::future::{pending, poll_fn};
use core::pin::pin;
use std::rc::Rc;
use std::sync::Arc;

use actix::dev::ContextFut;
use actix::dev::channel::channel;
use actix::{Actor, Addr, Context};
use actix_rt::{Arbiter, ArbiterHandle};
use tokio::sync::mpsc;
use tombolo_storage::{current_space, name_thread, set_current_space};

use super::with_simulated;
use crate::host::busy_time::BusyTime;
use crate::host::clock::instant;
use crate::host::supervisor::{Supervisor, spawn_isolated};

/// The capacity of a mailbox unless its actor sets another. It equals actix's default.
const MAILBOX_CAPACITY: usize = 16;

/// A thread of a region. Cloning shares it.
#[derive(Clone, Debug)]
pub(crate) struct Thread {
    name: &'static str,
    supervisor: Supervisor,
    jobs: Jobs,
}

#[derive(Clone, Debug)]
enum Jobs {
    Real(ArbiterHandle),
    Simulated(mpsc::UnboundedSender<ThreadJob>),
    Absent,
}

type ThreadJob = Box<dyn FnOnce() + Send>;

impl Thread {
    /// Starts a thread. The region fails when it ends.
    pub(crate) fn start(name: &'static str, supervisor: &Supervisor) -> Self {
        let jobs = if let Some(host) = with_simulated(Rc::clone) {
            let (jobs, mut queue) = mpsc::unbounded_channel::<ThreadJob>();
            let thread = async move {
                while let Some(job) = queue.recv().await {
                    job();
                }
            };
            host.start_thread(name, Box::pin(thread));
            Jobs::Simulated(jobs)
        } else {
            let arbiter = Arbiter::new();
            let space = current_space();
            arbiter.spawn_fn(move || {
                set_current_space(space);
                name_thread(name);
            });
            // The thread's end drops this task.
            arbiter.spawn(supervisor.essential(name, pending()));
            Jobs::Real(arbiter.handle())
        };
        Self { name, supervisor: supervisor.clone(), jobs }
    }

    /// Returns a thread that drops its jobs, like one that has ended.
    pub(crate) fn absent() -> Self {
        Self { name: "absent", supervisor: Supervisor::default(), jobs: Jobs::Absent }
    }

    #[cfg(test)]
    pub(crate) fn current() -> Self {
        Self {
            name: "test",
            supervisor: Supervisor::default(),
            jobs: Jobs::Real(Arbiter::current()),
        }
    }

    /// Runs `job` on this thread, isolated. Returns false if the thread, and so the region, has ended.
    pub(crate) fn call(&self, job: impl FnOnce() + Send + 'static) -> bool {
        let job: ThreadJob = Box::new(job);
        match &self.jobs {
            Jobs::Real(arbiter) => arbiter.spawn_fn(job),
            Jobs::Simulated(jobs) => jobs.send(job).is_ok(),
            Jobs::Absent => false,
        }
    }

    /// Spawns the future from `make`. It may end, but the region fails if it panics.
    pub(crate) fn run<F: Future + 'static>(&self, make: impl FnOnce() -> F + Send + 'static) {
        let supervisor = self.supervisor.clone();
        let name = self.name;
        self.call(move || drop(spawn_isolated(supervisor.finite(name, async { make().await }))));
    }

    /// Spawns the future from `make`. The region fails when it ends.
    pub(crate) fn run_essential<F: Future + 'static>(
        &self,
        part: &'static str,
        make: impl FnOnce() -> F + Send + 'static,
    ) {
        let supervisor = self.supervisor.clone();
        self.run(move || supervisor.essential(part, make()));
    }

    /// Starts an actor. It may stop, but the region fails if it panics.
    pub(crate) fn actor<A: Actor<Context = Context<A>>>(
        &self,
        make: impl FnOnce(&mut Context<A>) -> A + Send + 'static,
    ) -> Addr<A> {
        let (address, task) = actor_task(make);
        self.run(task);
        address
    }

    /// Starts an actor. The region fails when it stops.
    pub(crate) fn essential_actor<A: Actor<Context = Context<A>>>(
        &self,
        part: &'static str,
        make: impl FnOnce(&mut Context<A>) -> A + Send + 'static,
    ) -> Addr<A> {
        let (address, task) = actor_task(make);
        self.run_essential(part, task);
        address
    }

    /// Works like [`Self::essential_actor`], and records the time for which the actor runs.
    pub(crate) fn timed_actor<A: Actor<Context = Context<A>>>(
        &self,
        part: &'static str,
        busy_time: Arc<BusyTime>,
        make: impl FnOnce(&mut Context<A>) -> A + Send + 'static,
    ) -> Addr<A> {
        let (address, task) = actor_task(make);
        self.run_essential(part, move || timed(task(), busy_time));
        address
    }

    pub(crate) fn stop(&self) {
        // A simulated thread ends with its process.
        if let Jobs::Real(arbiter) = &self.jobs {
            arbiter.stop();
        }
    }
}

async fn timed(task: impl Future<Output = ()>, busy_time: Arc<BusyTime>) {
    let mut task = pin!(task);
    poll_fn(|cx| {
        busy_time.begin(instant());
        let polled = task.as_mut().poll(cx);
        busy_time.end(instant());
        polled
    })
    .await;
}

/// Returns an actor's address, and the function that creates its task.
fn actor_task<A: Actor<Context = Context<A>>>(
    make: impl FnOnce(&mut Context<A>) -> A + Send + 'static,
) -> (Addr<A>, impl FnOnce() -> ContextFut<A, Context<A>> + Send + 'static) {
    let (sender, mailbox) = channel(MAILBOX_CAPACITY);
    let task = move || {
        let mut context = Context::with_receiver(mailbox);
        let actor = make(&mut context);
        context.into_future(actor)
    };
    (Addr::new(sender), task)
}
