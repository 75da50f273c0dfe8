//! A guarded answer is sent in pieces, and the credential is checked before each.
//!
//! Each piece is produced first and checked afterwards, so no piece that is sent holds data written after a revocation.

use core::error::Error;
use core::pin::Pin;
use core::task::{Context, Poll};

use actix_web::HttpResponse;
use actix_web::body::{BodySize, BoxBody, MessageBody};
use actix_web::web::Bytes;

use super::{Guard, Ticks};
use crate::problem::Problem;

/// The size of a piece, for an answer of known length. A shorter answer is sent with its headers, without another
/// check.
pub(super) const PIECE_BYTES: usize = 32 << 10;
/// The size of a piece, for a stream. Its chunks hold whole documents, so only a larger chunk is split.
pub(super) const STREAM_PIECE_BYTES: usize = 1 << 20;

struct Farewell(Box<dyn Fn(Problem) -> Option<Bytes>>);

struct GuardedBody {
    body: BoxBody,
    /// The unsent part of the body's latest chunk.
    rest: Bytes,
    piece_bytes: usize,
    farewell: Option<Farewell>,
    guard: Guard,
    ticks: Ticks,
}

/// Lets a stream end in order when its credential ends. Any other answer breaks off, so that it cannot pass for whole.
///
/// `words` returns the bytes that replace the stream's next chunk and all later ones. It returns `None` if that chunk
/// continues a message, which is then finished first.
pub(crate) fn set_farewell(
    reply: &mut HttpResponse,
    words: impl Fn(Problem) -> Option<Bytes> + 'static,
) {
    reply.extensions_mut().insert(Farewell(Box::new(words)));
}

pub(super) fn guard(mut reply: HttpResponse, guard: &Guard) -> HttpResponse {
    let piece_bytes = match reply.body().size() {
        BodySize::None => return reply,
        BodySize::Sized(bytes) if bytes <= PIECE_BYTES as u64 => return reply,
        BodySize::Sized(_) => PIECE_BYTES,
        BodySize::Stream => STREAM_PIECE_BYTES,
    };
    let farewell = reply.extensions_mut().remove::<Farewell>();
    reply.map_body(|_, body| {
        let guard = guard.clone();
        GuardedBody {
            body,
            rest: Bytes::new(),
            piece_bytes,
            farewell,
            guard,
            ticks: Ticks::default(),
        }
        .boxed()
    })
}

impl GuardedBody {
    /// Ends the body if the credential has ended, and returns what the client gets last.
    fn end(&mut self) -> Option<Result<Bytes, Box<dyn Error>>> {
        let problem = self.guard.check().err()?;
        let last = match &self.farewell {
            Some(Farewell(words)) => Ok(words(problem)?),
            None => Err(problem.into()),
        };
        self.body = BoxBody::new(());
        self.rest = Bytes::new();
        Some(last)
    }
}

impl MessageBody for GuardedBody {
    type Error = Box<dyn Error>;

    fn size(&self) -> BodySize {
        self.body.size()
    }

    fn poll_next(
        mut self: Pin<&mut Self>,
        task: &mut Context<'_>,
    ) -> Poll<Option<Result<Bytes, Self::Error>>> {
        let is_between_chunks = self.rest.is_empty();
        if is_between_chunks {
            match Pin::new(&mut self.body).poll_next(task) {
                Poll::Ready(Some(Ok(chunk))) => self.rest = chunk,
                Poll::Pending if self.ticks.is_due(task) => {
                    return self.end().map_or(Poll::Pending, |last| Poll::Ready(Some(last)));
                }
                other => return other,
            }
        }
        // A closing message would corrupt a chunk that is partly sent, so it waits for the end of that chunk.
        if (is_between_chunks || self.farewell.is_none())
            && let Some(last) = self.end()
        {
            return Poll::Ready(Some(last));
        }
        let length = self.rest.len().min(self.piece_bytes);
        Poll::Ready(Some(Ok(self.rest.split_to(length))))
    }
}
