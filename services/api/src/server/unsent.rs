//! A long answer stays in memory until its client has read it, which a slow client may never do.
//!
//! So it is counted in the memory budget. Beyond `http.unsent_bytes_max` a read is refused. A write has taken effect,
//! so it is still answered.

use actix_web::HttpResponse;
use actix_web::body::{BodySize, MessageBody as _};
use tombolo_region::memory::{Account, Purpose, SMALL_BYTES};

use crate::http::long_body::{HeldBytes, LongBody, ReservedBody};
use crate::problem::Problem;

/// Reserves the memory of a long answer. A body that makes its own chunks has reserved it already.
pub(super) fn admit(
    reply: HttpResponse,
    is_read: bool,
    account: impl FnOnce() -> Account,
) -> Result<HttpResponse, Problem> {
    if !matches!(reply.body().size(), BodySize::Sized(bytes) if bytes > SMALL_BYTES as u64) {
        return Ok(reply);
    }
    let shared = reply.extensions().get().copied();
    let (head, body) = reply.into_parts();
    let (bytes, body) = match (body.try_into_bytes(), shared) {
        (Ok(text), _) => (text.len(), LongBody::from(text).boxed()),
        (Err(body), Some(HeldBytes(bytes))) => (bytes, body),
        (Err(body), None) => return Ok(head.set_body(body)),
    };
    let mut reservation = account().charge(bytes);
    if is_read {
        reservation.try_convert(Purpose::Unsent)?;
    } else {
        reservation.convert(Purpose::Unsent);
    }
    Ok(head.set_body(ReservedBody { body, _reservation: reservation }.boxed()))
}

#[cfg(test)]
mod tests {
    use actix_web::body::to_bytes;
    use actix_web::http::StatusCode;
    use actix_web::web::Bytes;
    use tombolo_region::memory::MemoryBudget;

    use super::*;
    use crate::http::route::{Route, Verb};

    fn reply(length: usize) -> HttpResponse {
        HttpResponse::with_body(StatusCode::OK, Bytes::from(vec![7; length]).boxed())
    }

    #[actix_rt::test]
    async fn unsent_responses_are_bounded() {
        let budget = MemoryBudget::unlimited().with_cap(Purpose::Unsent, 3 * SMALL_BYTES);
        let admit =
            |length, verb| admit(reply(length), Route::Item.is_read(verb), || budget.account());
        let long = 2 * SMALL_BYTES + 1;
        let first = admit(long, Verb::Get).unwrap();
        let refused = admit(long, Verb::Get).err().unwrap();
        assert_eq!(refused.entry().code, "overloaded");
        // Writes and small reads are always answered.
        assert!(admit(long, Verb::Patch).is_ok() && admit(SMALL_BYTES, Verb::Get).is_ok());

        assert_eq!(to_bytes(first.into_body()).await.unwrap(), vec![7; long]);
        drop(admit(long, Verb::Get).unwrap());
        let longest = admit(9 * SMALL_BYTES, Verb::Get).unwrap();
        assert!(admit(long, Verb::Get).is_err());
        assert_eq!(to_bytes(longest.into_body()).await.unwrap().len(), 9 * SMALL_BYTES);
    }
}
