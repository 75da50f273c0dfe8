//! A supervisor reports the end of a task that the process cannot do without.
//!
//! A panic ends only its own task, so the process would keep running without it and never be restarted. Every
//! task of a region therefore runs under its [`Supervisor`]. No task may panic, and an *essential* one may not
//! end at all. Only the tasks that serve one connection or one request are isolated, so that no input can stop
//! a region.

use core::future::pending;
use core::pin::Pin;
use std::thread::panicking;

use tokio::task::JoinHandle;

use crate::host::watch;

tokio::task_local! {
    /// The supervisor and the name of the running task. The tasks that it spawns inherit both.
    static CURRENT: (Supervisor, &'static str);
}

/// Holds the name of the first part that has failed. Cloning shares it.
#[derive(Clone, Debug, Default)]
pub struct Supervisor(watch::Sender<Option<&'static str>>);

/// Reports `part` when it is dropped: always if it is essential, and otherwise in a panic.
struct ExitReporter {
    supervisor: Supervisor,
    part: &'static str,
    is_essential: bool,
}

impl Supervisor {
    /// Wraps a task that must run as long as the process. Its return, its panic and its drop are failures.
    pub fn essential<F: Future>(
        &self,
        part: &'static str,
        task: F,
    ) -> impl Future<Output = F::Output> + use<F> {
        ExitReporter { supervisor: self.clone(), part, is_essential: true }.watch(task)
    }

    /// Wraps a task that may return or be aborted. Only its panic is a failure.
    pub(crate) fn finite<F: Future>(
        &self,
        part: &'static str,
        task: F,
    ) -> impl Future<Output = F::Output> + use<F> {
        ExitReporter { supervisor: self.clone(), part, is_essential: false }.watch(task)
    }

    /// Records a failure of `part`, unless another part has failed before.
    pub(crate) fn fail(&self, part: &'static str) {
        self.0.send_if_modified(|failed| failed.is_none() && failed.replace(part).is_none());
    }

    pub(crate) fn has_failed(&self) -> bool {
        self.0.borrow().is_some()
    }

    /// Waits for the first failure, and returns the name of the part.
    pub async fn failed(&self) -> &'static str {
        let failed = self.0.subscribe().wait_for(Option::is_some).await.ok().and_then(|part| *part);
        match failed {
            Some(part) => part,
            // The channel stays open while `self` lives.
            None => pending().await,
        }
    }
}

impl ExitReporter {
    fn watch<F: Future>(self, task: F) -> impl Future<Output = F::Output> {
        // Without the box, each wrapper would double the task's size.
        let task = CURRENT.scope((self.supervisor.clone(), self.part), Box::pin(task));
        async move {
            let _guard = self;
            task.await
        }
    }
}

impl Drop for ExitReporter {
    fn drop(&mut self) {
        if self.is_essential || panicking() {
            self.supervisor.fail(self.part);
        }
    }
}

/// Spawns a finite task on this thread, under the supervisor of the running task if that has one.
pub(crate) fn spawn<F: Future + 'static>(task: F) -> JoinHandle<F::Output> {
    let task = boxed(task);
    match CURRENT.try_with(Clone::clone) {
        Ok((supervisor, part)) => spawn_isolated(supervisor.finite(part, task)),
        Err(_) => spawn_isolated(task),
    }
}

/// Spawns a task that serves one connection or one request. Its panic ends only that.
#[expect(clippy::disallowed_methods, reason = "every other spawn goes through this one")]
pub(crate) fn spawn_isolated<F: Future + 'static>(task: F) -> JoinHandle<F::Output> {
    actix_rt::spawn(boxed(task))
}

/// Hides a task's type. The runtime compiles about a hundred functions for each type that it spawns.
fn boxed<F: Future + 'static>(task: F) -> Pin<Box<dyn Future<Output = F::Output>>> {
    Box::pin(task)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::host::Thread;

    async fn fault() {
        tokio::task::yield_now().await;
        panic!("planted");
    }

    #[actix::test]
    async fn an_essential_task_may_not_return_panic_or_be_aborted() {
        let [returned, panicked, aborted] = [(); 3].map(|()| Supervisor::default());
        spawn(returned.essential("returns", async {}));
        spawn(panicked.essential("panics", fault()));
        spawn(aborted.essential("is aborted", pending::<()>())).abort();
        assert_eq!(returned.failed().await, "returns");
        assert_eq!(panicked.failed().await, "panics");
        assert_eq!(aborted.failed().await, "is aborted");
    }

    #[actix::test]
    async fn a_finite_task_may_end_but_not_even_its_children_may_panic() {
        let supervisor = Supervisor::default();
        let harmless = async {
            let aborted = spawn(pending::<()>());
            tokio::task::yield_now().await;
            aborted.abort();
            assert!(aborted.await.unwrap_err().is_cancelled());
            assert!(spawn_isolated(fault()).await.unwrap_err().is_panic());
        };
        supervisor.finite("harmless", harmless).await;
        assert!(!supervisor.has_failed());

        supervisor.finite("parent", async { drop(spawn(fault())) }).await;
        assert_eq!(supervisor.failed().await, "parent");
        supervisor.fail("later");
        assert_eq!(supervisor.failed().await, "parent");
    }

    #[actix::test]
    async fn a_thread_may_not_end_and_its_tasks_may_not_panic() {
        let [stopped, panicked] = [(); 2].map(|()| Supervisor::default());
        Thread::start("stopped", &stopped).stop();
        assert_eq!(stopped.failed().await, "stopped");

        let thread = Thread::start("panicked", &panicked);
        thread.run(fault);
        assert_eq!(panicked.failed().await, "panicked");
        thread.stop();
    }
}
