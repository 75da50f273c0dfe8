//! The server-sent events that keep a page up to date.
//!
//! A stream sends one event per interval, so the browser can tell when the region falls silent:
//!
//! | event | data |
//! |---|---|
//! | `page` | the content of the page named by `live`, if it has changed |
//! | `alarms` | the badge with the number of alarms, if it has changed; it precedes another event |
//! | `beat` | none: nothing has changed |
//! | `fault` | the reason why the page cannot be rendered |
//! | `busy` | none: too many streams are open, and this one ends |
//! | `ended` | none: the session has ended, and so does the stream |

use std::sync::Arc;
use std::time::Duration;

use futures_util::{StreamExt, stream};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::time::Instant;

use crate::cluster::alarms::AlarmBadge;
use crate::console::route;
use crate::context::{Context, Method};
use crate::http::{ConsoleResponse, ResponseContent};
use crate::view::{PageContent, Rendered};

/// Open event streams. A further page says that it is not live, and tries again.
pub(crate) const EVENT_STREAMS_MAX: usize = 32;
const INTERVAL: Duration = Duration::from_millis(500);
const ALARMS_INTERVAL: Duration = Duration::from_secs(1);

/// The last event of a stream whose session has ended. The server sends it if it finds that first.
pub const ENDED_EVENT: &str = "event: ended\ndata: \n\n";

struct LivePage {
    cx: Context,
    /// The content that the browser has.
    sent: String,
    /// The earliest time for the next rendering.
    due: Instant,
    is_live: bool,
    /// The badge that the browser has.
    alarms: Option<AlarmBadge>,
    alarms_due: Instant,
    _permit: OwnedSemaphorePermit,
}

pub(crate) fn respond(cx: Context, streams: Arc<Semaphore>) -> ConsoleResponse {
    let events = match streams.try_acquire_owned() {
        Ok(permit) => {
            let subscription = LivePage {
                cx,
                sent: String::new(),
                due: Instant::now(),
                is_live: true,
                alarms: None,
                alarms_due: Instant::now(),
                _permit: permit,
            };
            stream::unfold((subscription, Duration::ZERO), |(mut subscription, wait)| async move {
                tokio::time::sleep(wait).await;
                let event = subscription.next().await?;
                Some((
                    subscription.alarms().await.unwrap_or_default() + &event,
                    (subscription, INTERVAL),
                ))
            })
            .chain(stream::iter([ENDED_EVENT.to_owned()]))
            .boxed_local()
        }
        Err(_) => stream::iter([event("busy", "")]).boxed_local(),
    };
    ConsoleResponse::new(200, "text/event-stream", ResponseContent::Events(events))
        .header("x-accel-buffering", "no")
}

impl LivePage {
    /// The next event, or `None` once the session has ended.
    async fn next(&mut self) -> Option<String> {
        if Instant::now() < self.due {
            return Some(event("beat", ""));
        }
        let Some(path) = self.cx.filled("live").filter(|_| self.is_live) else {
            return Some(event("beat", ""));
        };
        Some(match route(&self.cx, Method::Get, path).await {
            Ok(Rendered::Page(PageContent { html, refresh: Some(refresh), .. })) => {
                self.due = Instant::now() + refresh;
                if html == self.sent {
                    return Some(event("beat", ""));
                }
                self.sent = html;
                event("page", &self.sent)
            }
            Ok(_) => {
                self.is_live = false;
                event("beat", "")
            }
            Err(error) if error.is_unauthenticated() => return None,
            Err(error) => event("fault", &error.to_string()),
        })
    }

    /// The event for the badge, if it has changed.
    async fn alarms(&mut self) -> Option<String> {
        if Instant::now() < self.alarms_due {
            return None;
        }
        self.alarms_due = Instant::now() + ALARMS_INTERVAL;
        let badge =
            AlarmBadge::read(&self.cx).await.filter(|it| self.alarms.as_ref() != Some(it))?;
        Some(event("alarms", &self.alarms.insert(badge).to_string()))
    }
}

/// One event on the wire. A lone carriage return ends a line there too.
fn event(name: &str, data: &str) -> String {
    let data = data.replace("\r\n", "\n").replace(['\r', '\n'], "\ndata: ");
    format!("event: {name}\ndata: {data}\n\n")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn line_breaks_in_data_cannot_begin_another_event() {
        let wire = event("page", "a\r\revent: b\r\nc");
        assert_eq!(wire, "event: page\ndata: a\ndata: \ndata: event: b\ndata: c\n\n");
    }
}
