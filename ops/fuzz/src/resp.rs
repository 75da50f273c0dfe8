//! Fuzzes the requests of Redis clients, and the replies of a home or a Redis server.

use tombolo_resp::{
    Bytes, Parser, Protocol, Reply, ReplyDecodeError, RespLimits, RespRequestError, encode_request,
};

use crate::property::check_error;

const LIMITS: RespLimits = RespLimits { argument_bytes_max: 16, request_bytes_max: 200 };

/// Reads `bytes` as a stream of requests, and as one of replies.
///
/// # Panics
///
/// Panics if a property is violated.
pub fn resp(bytes: &[u8]) {
    let whole = requests(bytes, usize::MAX, LIMITS);
    for step in [1, 2 + bytes.len() % 13] {
        assert_eq!(requests(bytes, step, LIMITS), whole, "other requests in pieces of {step}");
    }
    for request in whole {
        let Ok(request) = request.inspect_err(check_error) else { continue };
        assert!(request.iter().all(|it| it.len() <= LIMITS.argument_bytes_max), "a long argument");
        let mut encoded = Vec::new();
        encode_request(&request, &mut encoded);
        let limits = RespLimits { request_bytes_max: Parser::bytes_of(&request), ..LIMITS };
        assert_eq!(requests(&encoded, usize::MAX, limits), [Ok(request)]);
    }
    let mut input = bytes;
    while let Ok(reply) = Reply::decode(&mut input) {
        check_reply(&reply, Protocol::Resp2);
        check_reply(&reply, Protocol::Resp3);
    }
}

/// Parses `bytes` in pieces of `step`, up to the first framing error.
fn requests(
    bytes: &[u8],
    step: usize,
    limits: RespLimits,
) -> Vec<Result<Vec<Bytes>, RespRequestError>> {
    let mut parser = Parser::default();
    let mut results = Vec::new();
    let mut start = 0;
    let mut end = 0;
    for piece in bytes.chunks(step) {
        end += piece.len();
        let mut input = &bytes[start..end];
        while let Some(result) = parser.parse(&mut input, limits).transpose() {
            results.push(result);
            if matches!(results.last(), Some(Err(RespRequestError::Framing(_)))) {
                return results;
            }
        }
        assert!(parser.bytes() <= limits.request_bytes_max, "the parser holds too much");
        let is_bounded = input.len() < limits.argument_bytes_max + 2 || !input.contains(&b'\n');
        assert!(is_bounded, "the caller must keep more than an argument or a line");
        start = end - input.len();
    }
    results
}

fn check_reply(reply: &Reply, protocol: Protocol) {
    let encode = |reply: &Reply| {
        let mut out = Vec::new();
        reply.encode(protocol, &mut out);
        out
    };
    let encoded = encode(reply);
    assert!(encoded.len() <= reply.bytes(), "a reply exceeds its estimate");
    assert_eq!(
        Reply::decode(&mut &encoded[..encoded.len() / 2]),
        Err(ReplyDecodeError::Incomplete)
    );
    assert_eq!(Reply::decode(&mut &encoded[..]).map(|it| encode(&it)), Ok(encoded));
}
