//! These tests end a credential at chosen moments.

use core::cell::Cell;
use core::convert::Infallible;
use core::future::{pending, ready};
use core::pin::pin;

use actix_web::body::{BodyStream, MessageBody as _};
use actix_web::web::Bytes;
use futures_util::stream::{self, Stream, StreamExt as _};
use tombolo_replication::access::TokenRefusal;

use super::answer::{PIECE_BYTES, STREAM_PIECE_BYTES};
use super::*;
use crate::problem::BadCredential;

/// Returns a guard, and the flag that revokes its credential.
fn watching() -> (Guard, Rc<Cell<bool>>) {
    let guard = Guard::default();
    let is_revoked = Rc::new(Cell::new(false));
    let flag = Rc::clone(&is_revoked);
    guard.watch(move || {
        if flag.get() { Err(BadCredential::Token(TokenRefusal::Revoked).into()) } else { Ok(()) }
    });
    (guard, is_revoked)
}

fn streaming(chunks: impl Stream<Item = Bytes> + 'static) -> HttpResponse {
    HttpResponse::Ok().body(BodyStream::new(chunks.map(Ok::<_, Infallible>)))
}

/// Returns the pieces of `reply` as its client gets them. `None` breaks it off.
async fn pieces(guard: &Guard, reply: HttpResponse) -> impl Stream<Item = Option<Bytes>> + use<> {
    let reply = guard.answer(RequestEffect::Reads, pin!(ready(Ok(reply)))).await.unwrap();
    let mut body = reply.into_body();
    stream::poll_fn(move |task| Pin::new(&mut body).poll_next(task)).map(Result::ok)
}

#[tokio::test]
async fn a_long_answer_breaks_off_before_its_next_piece() {
    let long = Bytes::from(vec![7; 2 * STREAM_PIECE_BYTES]);
    for (reply, piece_bytes) in [
        (HttpResponse::Ok().body(long.clone()), PIECE_BYTES),
        (streaming(stream::iter([long.clone()])), STREAM_PIECE_BYTES),
    ] {
        let (guard, is_revoked) = watching();
        let mut pieces = pieces(&guard, reply).await;
        assert_eq!(pieces.next().await.flatten().unwrap().len(), piece_bytes);
        is_revoked.set(true);
        assert_eq!(pieces.collect::<Vec<_>>().await, [None]);
    }
}

#[tokio::test]
async fn a_farewell_replaces_a_chunk_that_was_made_during_the_revocation() {
    let (guard, is_revoked) = watching();
    let chunks = stream::iter(["before", "after", "later"]).map(move |text| {
        is_revoked.set(text != "before");
        Bytes::from(text)
    });
    let mut reply = streaming(chunks);
    set_farewell(&mut reply, |problem| Some(problem.entry().code.into()));
    let sent: Vec<_> = pieces(&guard, reply).await.collect().await;
    assert_eq!(sent, [Some("before".into()), Some("unauthenticated".into())]);
}

#[tokio::test]
async fn a_farewell_waits_for_the_end_of_a_message() {
    let (guard, is_revoked) = watching();
    let chunks = [vec![7; STREAM_PIECE_BYTES + 1].into(), "end".into(), "next".into()];
    let is_within = Rc::new(Cell::new(false));
    let flag = Rc::clone(&is_within);
    let mut reply =
        streaming(stream::iter(chunks).inspect(move |chunk: &Bytes| flag.set(chunk == "end")));
    set_farewell(&mut reply, move |_| (!is_within.get()).then(|| "bye".into()));
    let mut pieces = pieces(&guard, reply).await;
    pieces.next().await;
    is_revoked.set(true);
    let rest: Vec<_> = pieces.collect().await;
    assert_eq!(rest, [Some(vec![7].into()), Some("end".into()), Some("bye".into())]);
}

#[tokio::test(start_paused = true)]
async fn an_idle_stream_ends_at_the_next_check() {
    let (guard, is_revoked) = watching();
    let began = Instant::now();
    let pieces = pieces(&guard, streaming(stream::pending())).await;
    let (sent, ()) = tokio::join!(pieces.collect::<Vec<_>>(), async {
        sleep(CHECK_INTERVAL * 5 / 2).await;
        is_revoked.set(true);
    });
    assert_eq!(sent, [None]);
    assert_eq!(began.elapsed(), 3 * CHECK_INTERVAL);
}

#[tokio::test(start_paused = true)]
async fn a_read_that_has_waited_is_refused_and_a_write_is_answered() {
    for (effect, is_endless, expected) in [
        (RequestEffect::Reads, false, Err("unauthenticated")),
        (RequestEffect::Reads, true, Err("unauthenticated")),
        (RequestEffect::MayWrite, false, Ok(200)),
    ] {
        let (guard, is_revoked) = watching();
        let handler = pin!(async {
            sleep(CHECK_INTERVAL / 2).await;
            is_revoked.set(true);
            if is_endless {
                pending::<()>().await;
            }
            Ok(HttpResponse::Ok().finish())
        });
        let status = guard.answer(effect, handler).await.map(|reply| reply.status().as_u16());
        assert_eq!(status.map_err(|problem| problem.entry().code), expected, "{effect:?}");
    }
}
