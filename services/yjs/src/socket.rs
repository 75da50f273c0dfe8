//! A socket's task passes an editor's messages to its room, while the editor answers and its credential holds.

mod frames;

use core::convert::Infallible;
use core::time::Duration;
use std::sync::Arc;

use actix_http::ws::OpCode;
use actix_web::body::{BodyStream, MessageBody};
use actix_web::dev::Payload;
use actix_web::web::Bytes;
use futures_util::{StreamExt, stream};
use tokio::task::spawn_local;
use tokio::time::{sleep, timeout};
use tombolo_api::mount::Caller;

use self::frames::{Frames, Incoming};
use crate::close::Close;
use crate::inbox::{Editor, Event};
use crate::message::Message;
use crate::outbox::{Outbox, frame};
use crate::rooms::Seat;

/// The time that an editor may send nothing, not even a pong.
const EDITOR_SILENCE_MAX: Duration = Duration::from_mins(1);
/// y-websocket reconnects after 30 s without a message.
const KEEPALIVE_INTERVAL: Duration = Duration::from_secs(15);
/// A closed socket is read for this long, or until a pause. Unread bytes would reset it and lose the reason.
const LINGER: Duration = Duration::from_secs(1);
const LINGER_PAUSE: Duration = Duration::from_millis(100);

struct Socket {
    seat: Seat,
    caller: Caller,
    outbox: Arc<Outbox>,
}

/// Starts a socket's task. Returns the bytes for the editor.
pub(crate) fn open(
    seat: Seat,
    caller: Caller,
    may_write: bool,
    payload: Payload,
) -> impl MessageBody {
    let outbox = Outbox::new(seat.inbox.memory.clone());
    let editor =
        Editor { caller: caller.clone(), outbox: Arc::clone(&outbox), may_write, is_asked: false };
    let chunks = Arc::clone(&outbox).chunks();
    let task = spawn_local(Socket { seat, caller, outbox }.run(Box::new(editor), payload));
    let end = stream::once(task).filter_map(async |_| None);
    BodyStream::new(chunks.chain(end).map(Ok::<_, Infallible>))
}

impl Socket {
    async fn run(self, editor: Box<Editor>, mut payload: Payload) {
        let close = tokio::select! {
            biased;
            close = self.outbox.closed() => close.clone(),
            refusal = self.caller.ended() => refusal.into(),
            never = self.keep_alive() => match never {},
            Err(close) = self.read(editor, &mut payload) => close,
        };
        self.outbox.close(close);
        self.outbox.closed().await.record(self.caller.region().metrics());
        // A room that has ended has no editors left.
        self.seat.inbox.send(Event::Left(self.seat.editor)).await.ok();
        drop(self);
        let drain =
            async { while let Ok(Some(Ok(_))) = timeout(LINGER_PAUSE, payload.next()).await {} };
        timeout(LINGER, drain).await.ok();
    }

    async fn keep_alive(&self) -> Infallible {
        loop {
            sleep(KEEPALIVE_INTERVAL).await;
            self.outbox.push(frame(&self.seat.inbox.memory, OpCode::Ping, &[]));
            // Browsers hide pings from scripts, so an awareness of nobody follows.
            self.outbox.send(&Message::Awareness(Bytes::from_static(&[0])));
        }
    }

    async fn read(&self, editor: Box<Editor>, payload: &mut Payload) -> Result<Infallible, Close> {
        let inbox = &self.seat.inbox;
        let bytes_max = self.caller.region().settings().items.item_bytes_max;
        let mut frames = Frames::new(bytes_max, inbox.memory.reserve(0)?);
        inbox.send(Event::Joined(self.seat.editor, editor)).await?;
        loop {
            let chunk =
                timeout(EDITOR_SILENCE_MAX, payload.next()).await.map_err(|_| Close::Silent)?;
            frames.extend(&chunk.and_then(Result::ok).ok_or(Close::Left)?)?;
            self.caller.check().await?;
            while let Some(incoming) = frames.next()? {
                match incoming {
                    Incoming::Ping(bytes) => {
                        self.outbox.push(frame(&inbox.memory, OpCode::Pong, &bytes));
                    }
                    Incoming::Binary(bytes) => self.pass_on(bytes).await?,
                }
            }
        }
    }

    async fn pass_on(&self, mut bytes: Bytes) -> Result<(), Close> {
        loop {
            let (before, message) = (bytes.len(), Message::take(&mut bytes)?);
            let space = self.seat.inbox.reserve(before - bytes.len()).await?;
            self.seat.inbox.send(Event::Received(self.seat.editor, message, space)).await?;
            if bytes.is_empty() {
                return Ok(());
            }
        }
    }
}
