//! An editor may vanish without closing its socket, for example when a laptop sleeps, and its credential may end.
//!
//! So each socket has a task. It pings the editor, and passes its messages to the room until either happens.

mod frames;

use core::cell::Cell;
use core::convert::Infallible;
use core::time::Duration;
use std::rc::Rc;
use std::sync::Arc;

use actix_http::ws::OpCode;
use actix_web::body::BodyStream;
use actix_web::web::Bytes;
use actix_web::{HttpResponse, HttpResponseBuilder};
use futures_util::{StreamExt, stream};
use tokio::task::spawn_local;
use tokio::time::{Instant, sleep, timeout, timeout_at};
use tombolo_actors::memory::Purpose;
use tombolo_api::mount::{Caller, ClientBytes, set_farewell};

use self::frames::{FrameDecoder, SocketMessage};
use crate::close::CloseCause;
use crate::inbox::{Editor, EditorRole, RoomEvent, SHORT_MESSAGE_BYTES};
use crate::memory::{EDITOR_MEMORY_WAIT_MAX, counted};
use crate::message::YjsMessage;
use crate::outbox::{EditorOutbox, frame};
use crate::rooms::RoomHandle;

/// The time that an editor may send nothing, not even a pong.
const EDITOR_SILENCE_MAX: Duration = Duration::from_mins(1);
/// A long message holds memory while it arrives. It gets another millisecond for this many bytes.
const UPLOAD_BYTES_PER_MS: usize = 8;
/// y-websocket reconnects after 30 s without a message.
const KEEPALIVE_INTERVAL: Duration = Duration::from_secs(15);
/// A closed socket is read for this long, or until a pause. Unread bytes would reset it and lose the reason.
const LINGER: Duration = Duration::from_secs(1);
const LINGER_PAUSE: Duration = Duration::from_millis(100);
/// The awareness of no client.
const EMPTY_AWARENESS: &[u8] = &[0];

struct EditorSocket {
    room: RoomHandle,
    caller: Caller,
    outbox: Arc<EditorOutbox>,
}

/// Starts a socket's task. Returns `response` with the bytes for the editor.
pub(crate) fn open(
    room: RoomHandle,
    caller: Caller,
    role: EditorRole,
    mut response: HttpResponseBuilder,
    incoming: ClientBytes,
) -> HttpResponse {
    let outbox = EditorOutbox::new(caller.region().memory().clone(), room.message_bytes.clone());
    let editor = Editor {
        caller: caller.clone(),
        outbox: Arc::clone(&outbox),
        role,
        is_asked: false,
        answer: None,
    };
    let may_close = Rc::new(Cell::new(true));
    let chunks = Arc::clone(&outbox).chunks(Rc::clone(&may_close));
    let socket = EditorSocket { room, caller, outbox: Arc::clone(&outbox) };
    let task = spawn_local(socket.run(Box::new(editor), incoming));
    // The body ends only with the task, so that the connection stays open while that lingers.
    let end = stream::once(task).filter_map(async |_| None);
    let body = chunks.chain(end).map(Ok::<_, Infallible>);
    let mut response = response.body(BodyStream::new(body));
    set_farewell(&mut response, move |refusal| {
        outbox.close(refusal.into());
        if may_close.get() { outbox.close_frame() } else { None }
    });
    response
}

impl EditorSocket {
    async fn run(self, editor: Box<Editor>, mut incoming: ClientBytes) {
        let close = tokio::select! {
            biased;
            close = self.outbox.closed() => close.clone(),
            refusal = self.caller.stopped() => refusal.into(),
            never = self.keep_alive() => match never {},
            Err(close) = self.read(editor, &mut incoming) => close,
        };
        self.outbox.close(close);
        self.outbox.closed().await.record(&self.room.metrics);
        // This fails only if the room has ended, and then it needs no notice.
        self.room.inbox.send(RoomEvent::Left(self.room.editor)).await.ok();
        drop(self);
        let drain = async { while timeout(LINGER_PAUSE, incoming.discard()).await == Ok(true) {} };
        timeout(LINGER, drain).await.ok();
    }

    async fn keep_alive(&self) -> Infallible {
        loop {
            sleep(KEEPALIVE_INTERVAL).await;
            self.outbox.push(frame(&self.room.inbox.account, OpCode::Ping, &[]));
            // Browsers hide pings from scripts, so an empty message follows.
            self.outbox.send(&YjsMessage::Awareness(Bytes::from_static(EMPTY_AWARENESS)));
        }
    }

    async fn read(
        &self,
        editor: Box<Editor>,
        bytes: &mut ClientBytes,
    ) -> Result<Infallible, CloseCause> {
        let inbox = &self.room.inbox;
        let bytes_max = self.caller.region().settings().items.item_bytes_max;
        let mut frames = FrameDecoder::new(bytes_max);
        let mut arriving = self.caller.region().memory().account().empty(Purpose::Uploading);
        let mut deadline = Instant::now();
        inbox.send(RoomEvent::Joined(self.room.editor, editor)).await?;
        loop {
            let began = Instant::now();
            if frames.bytes() > SHORT_MESSAGE_BYTES {
                arriving.resize_within(frames.bytes(), EDITOR_MEMORY_WAIT_MAX).await?;
                deadline = deadline.min(began + EDITOR_SILENCE_MAX) + began.elapsed();
            } else {
                deadline = began + EDITOR_SILENCE_MAX;
            }
            let unfinished = self.room.message_bytes.share(frames.bytes());
            let Ok(read) = timeout_at(deadline, bytes.read()).await else {
                return Err(CloseCause::Silent);
            };
            drop(unfinished);
            let Some(chunk) = read? else { return Err(CloseCause::Left) };
            frames.extend(&chunk);
            deadline += Duration::from_millis((chunk.len() / UPLOAD_BYTES_PER_MS) as u64);
            while let Some(incoming) = frames.next()? {
                match incoming {
                    SocketMessage::Ping(bytes) => {
                        self.outbox.push(frame(&inbox.account, OpCode::Pong, &bytes));
                    }
                    SocketMessage::Binary(mut bytes) => {
                        if bytes.len() > SHORT_MESSAGE_BYTES {
                            bytes = counted(bytes, &inbox.account, Purpose::Uploading);
                        }
                        arriving.set(0);
                        self.pass_on(self.room.message_bytes.track(bytes)).await?;
                        deadline = Instant::now() + EDITOR_SILENCE_MAX;
                    }
                }
            }
        }
    }

    /// Sends each Yjs message of one WebSocket message to the room.
    async fn pass_on(&self, mut bytes: Bytes) -> Result<(), CloseCause> {
        loop {
            let before = bytes.len();
            let message = YjsMessage::take(&mut bytes)?;
            let space = self.room.inbox.reserve(before - bytes.len()).await?;
            self.room.inbox.send(RoomEvent::Received(self.room.editor, message, space)).await?;
            if bytes.is_empty() {
                return Ok(());
            }
        }
    }
}
