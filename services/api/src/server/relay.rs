//! An exchange sends one request to the holder, or through a tunnel, in HTTP/1.1, and streams its response back.
//!
//! Neither body is buffered. After a WebSocket's handshake it copies bytes in both directions.

use core::future::pending;
use core::pin::pin;
use std::io;
use std::rc::Rc;

use actix_http::h1::{ClientCodec, ClientPayloadCodec, Message, MessageType};
use actix_http::{ConnectionType, RequestHead, RequestHeadType, ResponseHead, ServiceConfig};
use actix_web::HttpResponse;
use actix_web::body::{BodySize, BodyStream, BoxBody, SizedStream};
use actix_web::dev::Payload;
use actix_web::http::header::{self, HeaderMap, HeaderValue};
use actix_web::http::{Method, StatusCode};
use actix_web::web::{Buf as _, Bytes, BytesMut};
use futures_util::future::LocalBoxFuture;
use futures_util::stream::{self, StreamExt as _};
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWriteExt as _, ReadHalf, WriteHalf, split};
use tokio::task::JoinSet;
use tokio_util::codec::{Decoder, Encoder as _};

use crate::http::connections::OpenConnection;
use crate::http::upstream::{Socket, Upstream, Upstreams};
use crate::server::half_close;

const READ_BYTES: usize = 8 << 10;

thread_local! {
    /// Each configuration runs a timer, so a worker's codecs share one.
    static CONFIG: ServiceConfig = ServiceConfig::default();
}

/// A response whose head has arrived.
pub(super) struct Exchange {
    head: ResponseHead,
    codec: ClientCodec,
    receiver: AnswerReceiver,
    writer: WriteHalf<Socket>,
    /// False if the holder has answered before the request's end.
    is_sent: bool,
}

struct AnswerReceiver {
    reader: ReadHalf<Socket>,
    buffer: BytesMut,
    holder: u64,
    open: OpenConnection,
}

struct ResponseBody {
    receiver: AnswerReceiver,
    codec: ClientPayloadCodec,
    /// The bytes that `Content-Length` still promises.
    left: Option<u64>,
    reuse: Option<Reuse>,
    cancelled: LocalBoxFuture<'static, &'static str>,
    /// The task that sends a WebSocket's frames to the holder.
    sender: JoinSet<()>,
}

/// The other half of a connection that can take another request, and its place.
type Reuse = (WriteHalf<Socket>, Rc<Upstreams>);

impl Exchange {
    /// Sends a request. After an error the holder may have received it.
    pub(super) async fn begin(
        Upstream { socket, holder, open }: Upstream,
        mut head: RequestHead,
        payload: &mut Payload,
    ) -> io::Result<Self> {
        let size = prepare(&mut head, payload);
        let mut codec = ClientCodec::new(CONFIG.with(Clone::clone));
        let (reader, mut writer) = split(socket);
        let mut encoded = BytesMut::new();
        codec.encode(Message::Item((RequestHeadType::Owned(head), size)), &mut encoded)?;
        let mut receiver = AnswerReceiver { reader, buffer: BytesMut::new(), holder, open };
        let mut is_sent = false;
        let head = {
            let mut response = pin!(receiver.next(&mut codec));
            tokio::select! {
                biased;
                sent = send(&mut writer, &encoded, size, payload) => {
                    is_sent = sent.is_ok();
                    if !is_sent {
                        // The holder may have refused the request already. Otherwise this makes it do so.
                        writer.shutdown().await.ok();
                    }
                    response.await?
                }
                head = &mut response => head?,
            }
        };
        Ok(Self { head, codec, receiver, writer, is_sent })
    }

    pub(super) fn headers(&self) -> &HeaderMap {
        &self.head.headers
    }

    /// Returns the response. Its body fails when `cancelled` ends.
    pub(super) fn into_response(
        self,
        payload: &mut Payload,
        idle: Rc<Upstreams>,
        cancelled: LocalBoxFuture<'static, &'static str>,
    ) -> HttpResponse {
        let Self { mut head, codec, receiver, writer, is_sent } = self;
        let mut reply = HttpResponse::new(head.status);
        let left = content_length(&head.headers);
        let mut sender = JoinSet::new();
        let mut reuse = None;
        if head.status == StatusCode::SWITCHING_PROTOCOLS {
            reply.head_mut().set_connection_type(ConnectionType::Upgrade);
            half_close::mark(&mut reply);
            sender.spawn_local(send_frames(writer, payload.take()));
        } else if is_sent && codec.keep_alive() {
            reuse = Some((writer, idle));
        }
        for name in
            [header::CONNECTION, header::CONTENT_LENGTH, header::TRANSFER_ENCODING, header::DATE]
        {
            head.headers.remove(name);
        }
        *reply.headers_mut() = head.headers;
        let body = if codec.message_type() == MessageType::None {
            receiver.finish(reuse);
            None
        } else {
            let codec = codec.into_payload_codec();
            Some(Box::new(ResponseBody { receiver, codec, left, reuse, cancelled, sender }))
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

impl AnswerReceiver {
    async fn next<D: Decoder<Error: ToString>>(&mut self, codec: &mut D) -> io::Result<D::Item> {
        receive(&mut self.reader, &mut self.buffer, codec).await
    }

    fn finish(self, reuse: Option<Reuse>) {
        let Self { reader, buffer, holder, open } = self;
        if let Some((writer, idle)) = reuse.filter(|_| buffer.is_empty()) {
            idle.keep(Upstream { socket: reader.unsplit(writer), holder, open });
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
                self.receiver.finish(self.reuse);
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

pub(super) fn is_websocket(method: &Method, headers: &HeaderMap) -> bool {
    let upgrade = headers.get(header::UPGRADE);
    method.is_safe() && upgrade.is_some_and(|to| to.as_bytes().eq_ignore_ascii_case(b"websocket"))
}

/// Makes an exchange in which neither side has a body.
pub(super) async fn ask(socket: &mut Socket, head: RequestHead) -> io::Result<ResponseHead> {
    let mut codec = ClientCodec::new(CONFIG.with(Clone::clone));
    let mut buffer = BytesMut::new();
    codec.encode(Message::Item((RequestHeadType::Owned(head), BodySize::None)), &mut buffer)?;
    socket.write_all_buf(&mut buffer).await?;
    socket.flush().await?;
    receive(socket, &mut buffer, &mut codec).await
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

/// Removes the headers that concern only the client's connection, and returns the size of the body.
fn prepare(head: &mut RequestHead, payload: &Payload) -> BodySize {
    head.headers.remove(header::EXPECT);
    // HTTP/1.1 needs this header, and a health check in HTTP/1.0 may lack it.
    if !head.headers.contains_key(header::HOST) {
        head.headers.insert(header::HOST, HeaderValue::from_static(""));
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

/// Sends exactly the body that `head` announces. On success it leaves that payload empty.
async fn send(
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
