//! This module serves one HTTP/2 connection.
//!
//! actix-http has such a loop, but it does not limit idle time.

mod arriving;
mod memory;

use core::future::poll_fn;
use core::pin::pin;
use core::time::Duration;
use std::rc::{Rc, Weak};
use std::time::SystemTime;

use actix_http::ResponseHead;
use actix_http::error::PayloadError;
use actix_web::HttpResponse;
use actix_web::body::{BodySize, MessageBody as _};
use actix_web::dev::Payload;
use actix_web::http::header::{HeaderMap, HeaderName, HeaderValue, HttpDate};
use actix_web::http::{Method, Uri, header};
use futures_util::stream::{self, FuturesUnordered, StreamExt as _};
use h2::server::{Builder, SendResponse};
use h2::{Reason, RecvStream};
use http::uri::PathAndQuery;
use tokio::time::{Instant, sleep, timeout};
use tombolo_region::memory::SMALL_BYTES;
use tombolo_tls::TlsStream;

pub(super) use self::arriving::ArrivingHeads;
use self::memory::{Chunk, StreamMemory, StreamTables};
use super::api::RequestHead;
use super::connection_memory::ConnectionMemory;
use super::dispatchers::Dispatchers;
use super::listener::HEAD_TIMEOUT;
use super::paced::Paced;
use crate::http::client_timer::ClientTimer;
use crate::http::connections::ClientConnection;

/// The most concurrent requests of one connection.
const STREAMS_MAX: u32 = 128;
/// The largest head of a request, as in HTTP/1.
const HEAD_BYTES_MAX: u32 = 128 << 10;
/// The bytes of bodies that one connection may send ahead.
const WINDOW_BYTES: u32 = 1 << 20;
/// The most unread frames of bodies on one connection, if each has one byte. The window does not count their overhead.
const SHORT_FRAMES_MAX: usize = 4_096;
/// h2 charges a frame the bytes by which it is shorter than this.
const FRAME_OVERHEAD_BYTES: usize = 256;
/// The memory of a chunk in the queue of h2, with the head that may wait before it.
const CHUNK_OVERHEAD_BYTES: usize = 2 << 10;
/// The time in which an idle client must confirm that its connection ends.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(1);

/// The longest waits for a client.
#[derive(Clone, Copy, Debug)]
pub(super) struct Timeouts {
    /// The longest wait for the next request.
    pub(super) idle: Duration,
    /// The longest wait for the client to take more of a response.
    pub(super) stall: Duration,
}

/// Serves requests until the client leaves, or idles, or the server is `stopping`. Running requests then finish.
pub(super) async fn serve(
    stream: Box<TlsStream>,
    dispatchers: &Dispatchers,
    connection: &ClientConnection,
    memory: &Rc<ConnectionMemory>,
    timeouts: Timeouts,
    stopping: impl Future<Output = ()>,
) {
    let mut builder = Builder::new();
    builder.max_concurrent_streams(STREAMS_MAX).max_header_list_size(HEAD_BYTES_MAX);
    builder.initial_window_size(WINDOW_BYTES).initial_connection_window_size(WINDOW_BYTES);
    builder.max_send_buffer_size(SMALL_BYTES);
    builder.data_frame_budget(SHORT_FRAMES_MAX * (FRAME_OVERHEAD_BYTES - 1));
    let socket = Paced::new(stream, memory, Some(ArrivingHeads::new(Rc::clone(memory))));
    let Some(Ok(mut server)) =
        ClientTimer::start(HEAD_TIMEOUT).wait(builder.handshake(socket)).await
    else {
        return tracing::debug!("a client did not begin HTTP/2");
    };
    let mut running = FuturesUnordered::new();
    let mut window = Weak::new();
    let mut tables = StreamTables::default();
    let mut is_closing = false;
    let mut stopping = pin!(stopping);
    let mut idle = pin!(sleep(timeouts.idle));
    loop {
        let must_close = tokio::select! {
            // Finished requests come first, so that one write to the socket takes all their responses.
            biased;
            Some(()) = running.next() => false,
            accepted = poll_fn(|task| tables.count(server.poll_accept(task))) => {
                let Some(Ok((request, mut respond))) = accepted else { return };
                tables.charge(memory, running.len());
                memory.set_user(connection.user.borrow().as_ref());
                match memory::admit(memory, &mut window, &request) {
                    Ok(held) => {
                        let stall = timeouts.stall;
                        let task = answer(dispatchers, connection, memory, held, request, respond, stall);
                        debug_assert!(size_of_val(&task) < memory::STREAM_BYTES);
                        running.push(task);
                    }
                    Err(_) => respond.send_reset(Reason::REFUSED_STREAM),
                }
                !is_closing && memory.should_close()
            }
            () = &mut idle, if running.is_empty() => {
                if is_closing {
                    return;
                }
                true
            }
            () = &mut stopping, if !is_closing => true,
        };
        if must_close {
            is_closing = true;
            server.graceful_shutdown();
        }
        if running.is_empty() {
            idle.as_mut()
                .reset(Instant::now() + if is_closing { CLOSE_TIMEOUT } else { timeouts.idle });
        }
    }
}

async fn answer(
    dispatchers: &Dispatchers,
    connection: &ClientConnection,
    memory: &Rc<ConnectionMemory>,
    _held: StreamMemory,
    request: http::Request<RecvStream>,
    mut respond: SendResponse<Chunk>,
    stall: Duration,
) {
    let (head, body) = request.into_parts();
    let Received { method, uri, headers } = match received_head(&head) {
        Ok(received) => received,
        Err(error) => {
            tracing::debug!(%error, "cannot read an HTTP/2 request");
            return respond.send_reset(Reason::PROTOCOL_ERROR);
        }
    };
    drop(head);
    let head =
        RequestHead { connection, method: &method, uri: &uri, sent_uri: &uri, headers: &headers };
    let reply = tokio::select! {
        biased;
        reply = dispatchers.answer(head, payload(body)) => reply,
        _ = poll_fn(|task| respond.poll_reset(task)) => return,
    };
    if let Err(error) = send(reply, &method, &mut respond, memory, stall).await {
        tracing::debug!(%error, "cannot send an HTTP/2 response");
    }
}

fn payload(mut body: RecvStream) -> Payload {
    if body.is_end_stream() {
        return Payload::None;
    }
    let chunks = stream::poll_fn(move |task| {
        body.poll_data(task).map(|chunk| {
            let released =
                chunk?.and_then(|it| body.flow_control().release_capacity(it.len()).map(|()| it));
            Some(released.map_err(|_| PayloadError::Incomplete(None)))
        })
    });
    Payload::Stream { payload: Box::pin(chunks) }
}

async fn send(
    reply: HttpResponse,
    method: &Method,
    respond: &mut SendResponse<Chunk>,
    memory: &Rc<ConnectionMemory>,
    stall: Duration,
) -> Result<(), h2::Error> {
    let (head, body) = reply.into_parts();
    let mut body = pin!(body);
    let mut response = head_to_send(head.head()).map_err(|_| Reason::INTERNAL_ERROR)?;
    let mut left = match body.size() {
        _ if matches!(head.status().as_u16(), 204 | 304) => Some(0),
        BodySize::Sized(bytes) => {
            response.headers_mut().insert(http::header::CONTENT_LENGTH, bytes.into());
            Some(bytes)
        }
        BodySize::None => Some(0),
        BodySize::Stream => None,
    };
    let is_empty = left == Some(0) || method == Method::HEAD;
    let mut stream = respond.send_response(response, is_empty)?;
    while !is_empty && left != Some(0) {
        let next = tokio::select! {
            biased;
            next = poll_fn(|task| body.as_mut().poll_next(task)) => next,
            reset = poll_fn(|task| stream.poll_reset(task)) => return reset.map(drop),
        };
        let Some(chunk) = next else { return stream.send_data(Chunk::default(), true) };
        let mut chunk = chunk.map_err(|_| Reason::INTERNAL_ERROR)?;
        // The body has reserved a longer chunk itself.
        let mut charged = Some(memory.charge(CHUNK_OVERHEAD_BYTES + chunk.len().min(SMALL_BYTES)));
        while !chunk.is_empty() {
            stream.reserve_capacity(chunk.len());
            while stream.capacity() == 0 {
                let granted = timeout(stall, poll_fn(|task| stream.poll_capacity(task))).await;
                granted.ok().flatten().ok_or(Reason::CANCEL)??;
            }
            let part = chunk.split_to(stream.capacity().min(chunk.len()));
            left = left.map(|left| left.saturating_sub(part.len() as u64));
            let part = Chunk { bytes: part, _held: charged.take_if(|_| chunk.is_empty()) };
            stream.send_data(part, left == Some(0))?;
        }
    }
    Ok(())
}

/// A request's head in the types of actix-http. h2 uses another version of the `http` crate, so heads are copied.
struct Received {
    method: Method,
    uri: Uri,
    headers: HeaderMap,
}

/// Copies a request's head. Its `:authority` replaces any `Host`.
fn received_head(head: &http::request::Parts) -> Result<Received, actix_web::error::HttpError> {
    let mut headers = HeaderMap::with_capacity(head.headers.len() + 1);
    for (name, value) in &head.headers {
        let name = HeaderName::from_bytes(name.as_ref())?;
        headers.append(name, HeaderValue::from_bytes(value.as_bytes())?);
    }
    if let Some(authority) = head.uri.authority() {
        headers.insert(header::HOST, HeaderValue::from_str(authority.as_str())?);
    }
    let method = Method::from_bytes(head.method.as_str().as_bytes())?;
    let uri = head.uri.path_and_query().map_or("/", PathAndQuery::as_str).parse()?;
    Ok(Received { method, uri, headers })
}

/// Copies a response's head, and adds the date.
fn head_to_send(head: &ResponseHead) -> Result<http::Response<()>, http::Error> {
    let mut response = http::Response::builder().status(head.status.as_u16());
    for (name, value) in &head.headers {
        response = response.header(name.as_str(), value.as_bytes());
    }
    response.header(http::header::DATE, HttpDate::from(SystemTime::now()).to_string()).body(())
}
