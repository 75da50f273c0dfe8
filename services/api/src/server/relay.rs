//! The relay passes a client's HTTP request to another process, and streams the response back.
//!
//! A load balancer may send a `PUT` to a [node](super::node) without the lease, or to an [outsider](super::outsider) of
//! its space. Neither can decide it, so each acts as a reverse proxy. The request may be a large upload, a change feed
//! or a WebSocket. So the relay buffers neither body, and has no deadline: the caller cancels the request once it
//! expects no more from the other process.
//!
//! The client must learn whether a failed write may have been applied. The steps of a request tell that:
//!
//! | step | after a failure |
//! |---|---|
//! | the caller finds or opens a connection, and describes it in a [`NextHop`] | nothing was sent |
//! | [`send`] writes the request, and waits for the response's head | [`Unanswered`]: the outcome is unknown |
//! | [`Exchange::into_response`] streams the response's body | the client's response breaks off |
//!
//! The relay speaks HTTP/1.1, whatever the client does, and frames both messages anew. It keeps a connection for the
//! next request only if both bodies have ended. It never chooses a process or repeats a request.

use core::future::pending;
use core::pin::pin;
use core::time::Duration;
use std::io;
use std::rc::Rc;

use actix_http::h1::{ClientCodec, ClientPayloadCodec, Message, MessageType};
use actix_http::header::list_elements;
use actix_http::{ConnectionType, RequestHeadType, ResponseHead, ServiceConfig};
use actix_web::HttpResponse;
use actix_web::body::{BodySize, BodyStream, BoxBody, SizedStream};
use actix_web::dev::Payload;
use actix_web::http::header::{self, HeaderMap, HeaderName, HeaderValue};
use actix_web::http::{Method, StatusCode, Uri};
use actix_web::web::{Buf as _, Bytes, BytesMut};
use futures_util::future::LocalBoxFuture;
use futures_util::stream::{self, StreamExt as _};
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWriteExt as _, ReadHalf, WriteHalf, split};
use tokio::task::JoinSet;
use tokio_util::codec::{Decoder, Encoder as _};

use super::api::RequestHead;
use super::half_close;
use crate::http::connections::OpenConnection;
use crate::http::upstream::{Socket, Upstream, Upstreams};

const READ_BYTES: usize = 8 << 10;
/// The `Host` of a request that names none. No listener has this name (RFC 6761), so host checks still refuse it.
const UNKNOWN_HOST: &str = "unknown.invalid";

thread_local! {
    /// Each configuration runs a timer, so a worker's codecs share one.
    static CONFIG: ServiceConfig = ServiceConfig::default();
}

/// The header that tells the receiver which process has relayed a request, and for which client.
pub(super) type Mark = (HeaderName, HeaderValue);

/// A future that ends with the reason why a request or its response must end.
pub(super) type Cancelled = LocalBoxFuture<'static, &'static str>;

/// The way to the process that gets a request. It holds all that differs between nodes and outsiders.
pub(super) struct NextHop<'a> {
    pub(super) upstream: Upstream,
    /// The pool that keeps the connection afterwards.
    pub(super) pool: Rc<Upstreams>,
    /// The request's URI, as that process expects it.
    pub(super) uri: &'a Uri,
    /// The header that marks the request as relayed. It replaces any header of that name from the client.
    pub(super) mark: Mark,
    pub(super) cancelled: Cancelled,
}

/// The reason why a request got no response. The other process may have applied it.
pub(super) struct Unanswered(pub(super) String);

impl From<io::Error> for Unanswered {
    fn from(error: io::Error) -> Self {
        Self(error.to_string())
    }
}

/// A request whose response's head has arrived. Dropping it closes the connection.
pub(super) struct Exchange {
    head: ResponseHead,
    codec: ClientCodec,
    receiver: Receiver,
    writer: WriteHalf<Socket>,
    /// False if the response has come before the request's end.
    is_sent: bool,
    cancelled: Cancelled,
}

/// The reading half of a connection, with the parts that return it to its pool.
struct Receiver {
    reader: ReadHalf<Socket>,
    buffer: BytesMut,
    key: u64,
    open: OpenConnection,
    pool: Rc<Upstreams>,
}

struct ResponseBody {
    receiver: Receiver,
    codec: ClientPayloadCodec,
    /// The bytes that `Content-Length` still promises.
    left: Option<u64>,
    /// The writing half, if the connection can take another request.
    reusable: Option<WriteHalf<Socket>>,
    cancelled: Cancelled,
    /// The task that passes on the frames of a WebSocket's client.
    sender: JoinSet<()>,
}

/// Sends a client's request, and waits for the head of the response.
pub(super) async fn send(
    next_hop: NextHop<'_>,
    head: RequestHead<'_>,
    payload: &mut Payload,
) -> Result<Exchange, Unanswered> {
    let NextHop { upstream, pool, uri, mark, mut cancelled } = next_hop;
    let mut request = marked_head(head.method, uri, head.headers.clone(), mark);
    let size = prepare(&mut request, payload);
    let (mut codec, encoded) = encode(request, size)?;
    let Upstream { socket, key, open } = upstream;
    let (reader, mut writer) = split(socket);
    let mut receiver = Receiver { reader, buffer: BytesMut::new(), key, open, pool };
    let mut is_sent = false;
    let answered = async {
        let mut response = pin!(receiver.next(&mut codec));
        tokio::select! {
            biased;
            written = write_request(&mut writer, &encoded, size, payload) => {
                is_sent = written.is_ok();
                if !is_sent {
                    // The other process may have refused the request already. Otherwise this makes it do so.
                    writer.shutdown().await.ok();
                }
                response.await
            }
            head = &mut response => head,
        }
    };
    let head = tokio::select! {
        biased;
        head = answered => head?,
        cause = &mut cancelled => return Err(Unanswered(cause.to_owned())),
    };
    Ok(Exchange { head, codec, receiver, writer, is_sent, cancelled })
}

/// Sends a `GET /` of this process. Neither it nor its response has a body.
pub(super) async fn ask(
    socket: &mut Socket,
    headers: HeaderMap,
    mark: Mark,
) -> io::Result<ResponseHead> {
    let request = marked_head(&Method::GET, &Uri::default(), headers, mark);
    let (mut codec, mut buffer) = encode(request, BodySize::None)?;
    socket.write_all_buf(&mut buffer).await?;
    socket.flush().await?;
    receive(socket, &mut buffer, &mut codec).await
}

/// Returns the time for which an idle connection is safe to use, if the other process closes it after `keep_alive`.
///
/// A write that is sent just as the connection closes would have an unknown outcome.
pub(super) fn reuse_time(keep_alive: Duration) -> Duration {
    keep_alive / 2
}

impl Exchange {
    pub(super) fn headers(&self) -> &HeaderMap {
        &self.head.headers
    }

    /// Returns the response for the client. After a WebSocket's handshake, it copies bytes in both directions.
    pub(super) fn into_response(self, payload: &mut Payload) -> HttpResponse {
        let Self { mut head, codec, receiver, writer, is_sent, cancelled } = self;
        let mut reply = HttpResponse::new(head.status);
        let left = content_length(&head.headers);
        let mut sender = JoinSet::new();
        let mut reusable = None;
        if head.status == StatusCode::SWITCHING_PROTOCOLS {
            reply.head_mut().set_connection_type(ConnectionType::Upgrade);
            half_close::mark(&mut reply);
            sender.spawn_local(send_frames(writer, payload.take()));
        } else if is_sent && codec.keep_alive() {
            reusable = Some(writer);
        }
        for name in
            [header::CONNECTION, header::CONTENT_LENGTH, header::TRANSFER_ENCODING, header::DATE]
        {
            head.headers.remove(name);
        }
        *reply.headers_mut() = head.headers;
        let body = if codec.message_type() == MessageType::None {
            receiver.finish(reusable);
            None
        } else {
            let codec = codec.into_payload_codec();
            Some(Box::new(ResponseBody { receiver, codec, left, reusable, cancelled, sender }))
        };
        match (body, left) {
            (None, None) => reply,
            (body, left) => {
                let chunks = stream::unfold(body, async |body| body?.next().await);
                reply.set_body(match left {
                    Some(bytes) => BoxBody::new(SizedStream::new(bytes, chunks)),
                    None => BoxBody::new(BodyStream::new(chunks)),
                })
            }
        }
    }
}

impl Receiver {
    async fn next<D: Decoder<Error: ToString>>(&mut self, codec: &mut D) -> io::Result<D::Item> {
        receive(&mut self.reader, &mut self.buffer, codec).await
    }

    /// Returns the connection to its pool if it is reusable, and closes it otherwise.
    fn finish(self, reusable: Option<WriteHalf<Socket>>) {
        let Self { reader, buffer, key, open, pool } = self;
        if let Some(writer) = reusable.filter(|_| buffer.is_empty()) {
            pool.keep(Upstream { socket: reader.unsplit(writer), key, open });
        }
    }
}

impl ResponseBody {
    /// Returns the next chunk, and the body unless it has ended.
    async fn next(mut self: Box<Self>) -> Option<(io::Result<Bytes>, Option<Box<Self>>)> {
        let next = tokio::select! {
            biased;
            next = self.receiver.next(&mut self.codec) => next,
            cause = &mut self.cancelled => Err(io::Error::other(cause)),
        };
        match next {
            Ok(Some(chunk)) if self.left != Some(chunk.len() as u64) => {
                self.left = self.left.map(|left| left.saturating_sub(chunk.len() as u64));
                Some((Ok(chunk), Some(self)))
            }
            Ok(last) => {
                self.receiver.finish(self.reusable);
                Some((Ok(last?), None))
            }
            // A WebSocket ends with its connection, and an error would discard its last frames.
            Err(_) if !self.sender.is_empty() => None,
            Err(error) => Some((Err(error), None)),
        }
    }
}

pub(super) fn content_length(headers: &HeaderMap) -> Option<u64> {
    let length = headers
        .get(header::CONTENT_LENGTH)
        .filter(|_| !headers.contains_key(header::TRANSFER_ENCODING));
    length?.to_str().ok()?.trim().parse().ok()
}

/// Returns true for a handshake. Without `Connection: upgrade`, actix-http would not pass on the client's frames.
pub(super) fn is_websocket(method: &Method, headers: &HeaderMap) -> bool {
    let upgrade = headers.get(header::UPGRADE);
    let connection = headers.get_all(header::CONNECTION);
    let mut options = connection.flat_map(|line| list_elements(line.as_bytes()));
    method.is_safe()
        && upgrade.is_some_and(|to| to.as_bytes().eq_ignore_ascii_case(b"websocket"))
        && options.any(|option| option.eq_ignore_ascii_case(b"upgrade"))
}

async fn receive<D: Decoder<Error: ToString>>(
    reader: &mut (impl AsyncRead + Unpin),
    buffer: &mut BytesMut,
    codec: &mut D,
) -> io::Result<D::Item> {
    loop {
        if let Some(item) =
            codec.decode(buffer).map_err(|error| io::Error::other(error.to_string()))?
        {
            return Ok(item);
        }
        buffer.reserve(READ_BYTES);
        if reader.read_buf(buffer).await? == 0 {
            return Err(io::Error::new(io::ErrorKind::UnexpectedEof, "it closed the connection"));
        }
    }
}

fn marked_head(
    method: &Method,
    uri: &Uri,
    headers: HeaderMap,
    (name, value): Mark,
) -> actix_http::RequestHead {
    let mut head = actix_http::RequestHead::default();
    head.method = method.clone();
    head.uri = uri.clone();
    head.headers = headers;
    head.headers.insert(name, value);
    head
}

/// Removes the headers that concern only the client's connection, and returns the size of the body.
fn prepare(head: &mut actix_http::RequestHead, payload: &Payload) -> BodySize {
    head.headers.remove(header::EXPECT);
    // HTTP/1.1 needs a host, and a health check in HTTP/1.0 may lack one.
    if head.headers.get(header::HOST).is_none_or(HeaderValue::is_empty) {
        head.headers.insert(header::HOST, HeaderValue::from_static(UNKNOWN_HOST));
    }
    if is_websocket(&head.method, &head.headers) {
        head.set_connection_type(ConnectionType::Upgrade);
        return BodySize::None;
    }
    head.headers.remove(header::UPGRADE);
    match payload {
        Payload::None => BodySize::None,
        _ => content_length(&head.headers).map_or(BodySize::Stream, BodySize::Sized),
    }
}

/// Returns the codec that reads the response, and the bytes of `head`. The codec writes `Connection`, `Content-Length`
/// and `Transfer-Encoding` itself.
fn encode(head: actix_http::RequestHead, size: BodySize) -> io::Result<(ClientCodec, BytesMut)> {
    let mut codec = ClientCodec::new(CONFIG.with(Clone::clone));
    let mut encoded = BytesMut::new();
    codec.encode(Message::Item((RequestHeadType::Owned(head), size)), &mut encoded)?;
    Ok((codec, encoded))
}

/// Writes `head`, and exactly the body that it announces. On success it leaves that payload empty.
async fn write_request(
    writer: &mut WriteHalf<Socket>,
    head: &[u8],
    size: BodySize,
    payload: &mut Payload,
) -> io::Result<()> {
    writer.write_all(head).await?;
    writer.flush().await?;
    match size {
        BodySize::None => return Ok(()),
        BodySize::Sized(mut left) => {
            while left > 0 {
                let chunk = payload
                    .next()
                    .await
                    .and_then(Result::ok)
                    .ok_or(io::ErrorKind::UnexpectedEof)?;
                left = left.checked_sub(chunk.len() as u64).ok_or(io::ErrorKind::InvalidData)?;
                writer.write_all(&chunk).await?;
            }
        }
        BodySize::Stream => {
            while let Some(chunk) =
                payload.next().await.transpose().or(Err(io::ErrorKind::UnexpectedEof))?
            {
                if !chunk.is_empty() {
                    let length = Bytes::from(format!("{:x}\r\n", chunk.len()));
                    writer.write_all_buf(&mut length.chain(chunk).chain(&b"\r\n"[..])).await?;
                }
            }
            writer.write_all(b"0\r\n\r\n").await?;
        }
    }
    *payload = Payload::None;
    writer.flush().await
}

/// A failure shows at the receiving half.
async fn send_frames(mut writer: WriteHalf<Socket>, mut payload: Payload) {
    while let Some(Ok(chunk)) = payload.next().await
        && writer.write_all(&chunk).await.is_ok()
        && writer.flush().await.is_ok()
    {}
    writer.shutdown().await.ok();
    // The server would read on without bound if the payload were dropped.
    pending::<()>().await;
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_handshake_has_both_headers_and_writes_nothing() {
        for (method, connection, expected) in [
            (Method::GET, "Upgrade", true),
            (Method::GET, "keep-alive, upgrade", true),
            (Method::GET, "keep-alive", false),
            (Method::PUT, "Upgrade", false),
        ] {
            let mut headers = HeaderMap::new();
            headers.insert(header::UPGRADE, HeaderValue::from_static("websocket"));
            headers.insert(header::CONNECTION, HeaderValue::from_static(connection));
            assert_eq!(is_websocket(&method, &headers), expected, "{method} {connection}");
        }
    }
}
