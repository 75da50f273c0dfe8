//! A live feed waits for changes: a long poll until it has a row, a continuous feed until its limit or timeout.
//!
//! A feed that cannot go on ends with its last sequence. The client's next request then gets the error.

use core::cell::RefCell;
use core::convert::Infallible;
use core::time::Duration;
use std::rc::Rc;
use std::sync::Arc;

use actix_web::HttpResponse;
use actix_web::web::Bytes;
use futures_util::{StreamExt, stream};
use tokio::time::{Instant, sleep_until};
use tombolo_actors::ConsumerPermit;
use tombolo_api::mount::set_farewell;

use super::page::Page;
use super::watcher::{Watch, Watcher};
use crate::database::Database;
use crate::error::CouchError;
use crate::query::Query;
use crate::reply::JSON;
use crate::selection::Selection;

/// The longest `timeout` and `heartbeat`, as in CouchDB. Only a write shows that a client has vanished.
const FEED_SILENCE_MAX: Duration = Duration::from_mins(1);
const HEARTBEAT_FLOOR: Duration = Duration::from_millis(10);

pub(super) struct Live {
    db: Database,
    selection: Selection,
    watch: Watch,
    /// The time without a row that causes a heartbeat, or else the end.
    silence: Duration,
    has_heartbeat: bool,
    sent_at: Instant,
    /// True if the page has reached its goal.
    is_waiting: bool,
    /// The text that ends the answer after the chunks so far.
    ending: String,
    _permit: ConsumerPermit,
}

/// A chunk, and the page unless that chunk is the last.
type Progress = (Vec<u8>, Option<Box<Page>>);

impl Live {
    pub(super) fn new(
        db: Database,
        selection: Selection,
        query: &Query,
        watcher: &Arc<Watcher>,
    ) -> Result<Self, CouchError> {
        let heartbeat = match query.text("heartbeat") {
            Some("true") => Some(FEED_SILENCE_MAX),
            Some("false") => None,
            _ => {
                query.number("heartbeat")?.map(|ms| Duration::from_millis(ms).max(HEARTBEAT_FLOOR))
            }
        };
        let silence = heartbeat.or(query.number("timeout")?.map(Duration::from_millis));
        Ok(Self {
            _permit: db.caller.region().consumer_permit()?,
            watch: watcher.watch(&db),
            db,
            selection,
            silence: silence.map_or(FEED_SILENCE_MAX, |it| it.min(FEED_SILENCE_MAX)),
            has_heartbeat: heartbeat.is_some(),
            sent_at: Instant::now(),
            is_waiting: false,
            ending: String::new(),
        })
    }

    pub(super) async fn answer(mut self, page: Box<Page>) -> Result<HttpResponse, CouchError> {
        let (first, page) = self.read(page).await?;
        let mut response = HttpResponse::Ok();
        response.content_type(JSON);
        if page.is_none() {
            return Ok(response.body(first));
        }
        // The farewell lags behind `ending`, because the chunk that it replaces is never sent.
        let farewell = Rc::new(RefCell::new(None));
        let state = (self, page, Rc::clone(&farewell));
        let rest = stream::unfold(state, async |(mut live, page, farewell)| {
            farewell.replace(Some(Bytes::from(live.ending.clone())));
            let (chunk, page) = live.advance(page?).await.unwrap_or_else(|error| {
                tracing::debug!(%error, "a CouchDB feed has ended early");
                (core::mem::take(&mut live.ending).into_bytes(), None)
            });
            Some((chunk, (live, page, farewell)))
        });
        let chunks =
            stream::iter([first]).chain(rest).filter(|it| core::future::ready(!it.is_empty()));
        // The header keeps nginx from holding rows back.
        response.insert_header(("x-accel-buffering", "no"));
        let mut response =
            response.streaming(chunks.map(|chunk| Ok::<_, Infallible>(Bytes::from(chunk))));
        set_farewell(&mut response, move |_| farewell.take());
        Ok(response)
    }

    async fn advance(&mut self, mut page: Box<Page>) -> Result<Progress, CouchError> {
        let due = self.sent_at + self.silence;
        if self.is_waiting && Instant::now() < due {
            tokio::select! {
                refusal = self.db.caller.stopped() => return Err(refusal.into()),
                () = self.watch.woken() => {
                    page.extend(&self.watch.reset());
                    self.is_waiting = false;
                    // The database may have grown, and the watcher has left little journal to read.
                    self.selection.estimate(None);
                }
                () = sleep_until(due) => {}
            }
        }
        if self.has_heartbeat && Instant::now() >= due {
            self.sent_at = Instant::now();
            return Ok((b"\n".into(), Some(page)));
        }
        if self.is_waiting {
            page.extend(&self.watch.reset());
            return Ok((page.ending()?.into_bytes(), None));
        }
        self.read(page).await
    }

    async fn read(&mut self, mut page: Box<Page>) -> Result<Progress, CouchError> {
        let mut out = Vec::new();
        let read =
            self.selection.read(move |slice| Ok((page.add_rows(slice, &mut out)?, out, page)));
        let (has_more, mut out, page) = read.await?;
        self.db.caller.check_running()?;
        (self.is_waiting, self.ending) = (!has_more, page.ending()?);
        if !out.is_empty() {
            self.sent_at = Instant::now();
        }
        if has_more || page.wants_more() {
            return Ok((out, Some(page)));
        }
        out.extend(self.ending.bytes());
        Ok((out, None))
    }
}
