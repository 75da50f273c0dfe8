//! A guard ends a request when its credential ends.
//!
//! A request can outlast its admission: a phone takes minutes for a download, and a stream never ends. So the guard
//! checks the credential again:
//!
//! | what | when | if the credential has ended |
//! |---|---|---|
//! | a body that arrives | before its handler gets it | the request is refused, and nothing is applied |
//! | a read that has waited | before its answer begins | the request is refused |
//! | a long or streamed answer | after each piece is made, and before it is sent | it ends with its farewell, or breaks off |
//!
//! The guard also checks a waiting request once a second. It never cuts short a write that has its body, because the
//! client must learn the outcome. Without a credential a guard does nothing.

mod answer;

use core::cell::OnceCell;
use core::future::poll_fn;
use core::pin::Pin;
use core::task::{Context, Poll};
use core::time::Duration;
use std::rc::Rc;

use actix_web::HttpResponse;
use tokio::time::{Instant, Sleep, sleep};

pub(crate) use self::answer::set_farewell;
use crate::problem::Problem;

/// The interval at which the credential of a waiting client is checked.
pub(crate) const CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// A function that fails once a credential has ended.
type Check = Rc<dyn Fn() -> Result<(), Problem>>;

/// The guard of one request. A clone checks the credential only if it was made after [`Self::watch`].
#[derive(Clone, Default)]
pub(crate) struct Guard(OnceCell<Check>);

/// The effect of a request, as far as its method and route tell.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum RequestEffect {
    Reads,
    MayWrite,
}

/// The timer of the checks. It starts with the first wait.
#[derive(Default)]
struct Ticks(Option<Pin<Box<Sleep>>>);

impl Guard {
    /// Gives the guard the check of the credential that has admitted the request.
    pub(crate) fn watch(&self, check: impl Fn() -> Result<(), Problem> + 'static) {
        self.0.get_or_init(|| Rc::new(check));
    }

    /// Fails once the credential is revoked or has expired.
    pub(crate) fn check(&self) -> Result<(), Problem> {
        self.0.get().map_or(Ok(()), |check| check())
    }

    /// Runs a handler, which admits the request, and guards its answer.
    pub(crate) async fn answer(
        &self,
        effect: RequestEffect,
        mut handler: Pin<&mut impl Future<Output = Result<HttpResponse, Problem>>>,
    ) -> Result<HttpResponse, Problem> {
        let reply = match effect {
            RequestEffect::MayWrite => handler.await?,
            // A handler that finishes at its first poll needs no second check: admission has just checked the credential.
            RequestEffect::Reads => {
                match poll_fn(|task| Poll::Ready(handler.as_mut().poll(task))).await {
                    Poll::Ready(reply) => reply?,
                    Poll::Pending => self.during(handler).await??,
                }
            }
        };
        Ok(if self.is_watching() { answer::guard(reply, self) } else { reply })
    }

    /// Returns the result of `work` if the credential holds until then. Otherwise `work` is left unfinished.
    pub(crate) async fn during<T>(
        &self,
        mut work: Pin<&mut impl Future<Output = T>>,
    ) -> Result<T, Problem> {
        let mut ticks = Ticks::default();
        poll_fn(|task| {
            let polled = work.as_mut().poll(task);
            if polled.is_ready() || self.is_watching() && ticks.is_due(task) {
                self.check()?;
            }
            polled.map(Ok)
        })
        .await
    }

    fn is_watching(&self) -> bool {
        self.0.get().is_some()
    }
}

impl Ticks {
    /// Returns true if a check is due, and has `task` woken for the next one.
    fn is_due(&mut self, task: &mut Context<'_>) -> bool {
        let timer = self.0.get_or_insert_with(|| Box::pin(sleep(CHECK_INTERVAL)));
        let mut is_due = false;
        while timer.as_mut().poll(task).is_ready() {
            is_due = true;
            timer.as_mut().reset(Instant::now() + CHECK_INTERVAL);
        }
        is_due
    }
}

#[cfg(test)]
mod tests;
