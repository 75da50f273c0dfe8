//! A request with an `Idempotency-Key` takes effect once.
//!
//! The method, the resource and the key identify it. The query does not, because it only controls waiting;
//! the `key` of `/item?key=` is part of the resource. Reusing a key with another body, other conditions or
//! another `ttl_ms` is refused.

use core::num::NonZeroU32;
use core::time::Duration;
use std::borrow::Cow;

use actix_web::http::Method;
use actix_web::http::header::{HeaderMap, HeaderName, HeaderValue, IF_MATCH, IF_NONE_MATCH};
use tombolo_causality::RegionId;
use tombolo_replication::idempotency::{
    IdempotencyKeyHash, IdempotentRequest, RequestHash, RequestIdentity,
};

use crate::http::percent::{Plus, decode, encode, is_unreserved};
use crate::http::route::{ListenerKind, MatchedPath, Route, Variable};
use crate::problem::Problem;
use crate::request::body::Media;
use crate::request::query::Query;

pub(crate) static IDEMPOTENCY_KEY: HeaderName = HeaderName::from_static("idempotency-key");

static IDEMPOTENCY_TTL: HeaderName = HeaderName::from_static("idempotency-ttl");

/// The header in which an outsider names the region that may have an earlier attempt.
pub(crate) static EARLIER_ATTEMPT: HeaderName = HeaderName::from_static("tombolo-earlier-attempt");

const KEY_CHARS_MAX: usize = 255;

/// Parts up to this size are hashed together, because each call of the hasher costs more than their copy.
const SHORT_PART_BYTES: usize = 1 << 10;

/// Identifies a request, if it has an idempotency key.
pub(crate) fn read(
    method: &Method,
    target: &str,
    headers: &HeaderMap,
    body: &[u8],
) -> Result<Option<RequestIdentity>, Problem> {
    let mut keys = headers.get_all(&IDEMPOTENCY_KEY);
    let Some(key) = keys.next() else { return Ok(None) };
    let key = key.as_bytes();
    let fits = (1..=KEY_CHARS_MAX).contains(&key.len()) && key.iter().all(u8::is_ascii_graphic);
    if !fits || keys.next().is_some() {
        let detail = format!("send it once, with 1 to {KEY_CHARS_MAX} visible ASCII characters");
        return Err(Problem::BadHeader { name: "idempotency-key".to_owned(), detail });
    }
    let method = method.as_str().as_bytes();
    let name = |target: &str| IdempotencyKeyHash(hash(&[method, target.as_bytes(), key]));
    let media = [u8::from(Media::declared(headers) == Media::MergePatch)];
    let conditions = [joined(headers, &IF_MATCH), joined(headers, &IF_NONE_MATCH)];
    let query = Query(target.split_once('?').unwrap_or_default().1);
    let deadline = query.get("expires_at_ms")?.map(|ms| format!("at {ms}").into());
    let ttl = query.get("ttl_ms")?.or(deadline);
    let parts = [
        &media,
        &*conditions[0],
        &conditions[1],
        body,
        ttl.as_deref().unwrap_or_default().as_bytes(),
    ];
    // A request without `ttl_ms` keeps the hash of earlier releases.
    let hash = RequestHash(hash(&parts[..parts.len() - usize::from(ttl.is_none())]));
    let path = canonical_path(target)?;
    let legacy_key = (path != target).then(|| name(target));
    let request = IdempotentRequest { key: name(&path), hash };
    Ok(Some(RequestIdentity { request, legacy_key, life_s: None }))
}

/// Reads the life that a request asks for its key. A region that keeps keys for `ttl` can promise no longer one.
pub(crate) fn read_life(headers: &HeaderMap, ttl: Duration) -> Result<Option<NonZeroU32>, Problem> {
    if !headers.contains_key(&IDEMPOTENCY_TTL) {
        return Ok(None);
    }
    let digits = String::from_utf8(joined(headers, &IDEMPOTENCY_TTL)).ok();
    let digits = digits.filter(|text| text.bytes().all(|byte| byte.is_ascii_digit()));
    let max_s = ttl.as_secs();
    match digits.and_then(|digits| digits.parse::<NonZeroU32>().ok()) {
        Some(life_s) if u64::from(life_s.get()) <= max_s => Ok(Some(life_s)),
        _ => Err(Problem::BadHeader {
            name: IDEMPOTENCY_TTL.to_string(),
            detail: format!(
                "send it once, with 1 to {max_s} seconds (`requests.idempotency_ttl_s`)"
            ),
        }),
    }
}

/// Reads [`EARLIER_ATTEMPT`].
pub(crate) fn read_earlier_attempt(headers: &HeaderMap) -> Option<RegionId> {
    RegionId::new(headers.get(&EARLIER_ATTEMPT)?.to_str().ok()?).ok()
}

/// Returns a copy of `headers` with [`EARLIER_ATTEMPT`].
pub(crate) fn with_earlier_attempt(headers: &HeaderMap, region: RegionId) -> HeaderMap {
    let mut headers = headers.clone();
    // A region's name is always a valid value.
    if let Ok(value) = HeaderValue::from_str(region.as_str()) {
        headers.insert(EARLIER_ATTEMPT.clone(), value);
    }
    headers
}

/// Joins the lines of `name` like [`crate::http::entity_tags::joined`], but accepts any bytes.
fn joined(headers: &HeaderMap, name: &HeaderName) -> Vec<u8> {
    let mut lines = headers.get_all(name).map(HeaderValue::as_bytes);
    let mut joined = lines.next().unwrap_or_default().to_vec();
    lines.for_each(|line| joined.extend([b", ", line].concat()));
    joined
}

/// Returns the one path that all spellings of `target` share.
///
/// Earlier releases hash the target as sent. They find this release's records only if the target is this
/// exact path: without parameters, and escaped like [`encode`]. The command line sends that form; other
/// clients may send `/items/user:17` for `/items/user%3A17`.
fn canonical_path(target: &str) -> Result<Cow<'_, str>, Problem> {
    if target.bytes().all(|byte| byte == b'/' || is_unreserved(byte)) {
        return Ok(target.into());
    }
    let (path, query) = target.split_once('?').unwrap_or((target, ""));
    if let Some(matched) = MatchedPath::parse(path, ListenerKind::Api)
        && matched.route == Route::ItemByQuery
        && let Some(table) = matched.value(Variable::Table)
    {
        let key = Query(query).key()?.ok_or(Problem::NoKey)?;
        return Ok(format!("/v1/tables/{}/items/{}", normalized(table), encode(&key)).into());
    }
    Ok(path.split('/').map(normalized).collect::<Vec<_>>().join("/").into())
}

/// Re-encodes a segment canonically. The handler refuses a segment that cannot be decoded.
fn normalized(segment: &str) -> String {
    encode(&decode(segment, Plus::Literal).unwrap_or(Cow::Borrowed(segment)))
}

/// Hashes each part after its length, so that different sequences have different input.
fn hash(parts: &[&[u8]]) -> [u8; 16] {
    let mut hasher = blake3::Hasher::new();
    let mut input = Vec::with_capacity(SHORT_PART_BYTES);
    for part in parts {
        input.extend_from_slice(&(part.len() as u64).to_be_bytes());
        if part.len() <= SHORT_PART_BYTES {
            input.extend_from_slice(part);
        } else {
            hasher.update(&input).update(part);
            input.clear();
        }
    }
    hasher.update(&input);
    let mut out = [0; 16];
    out.copy_from_slice(&hasher.finalize().as_bytes()[..16]);
    out
}

#[cfg(test)]
mod tests {
    use super::*;

    const ITEM: &str = "/v1/tables/t/items/page";

    fn identity(method: &Method, target: &str, key: &str, body: &[u8]) -> Option<RequestIdentity> {
        let mut headers = HeaderMap::new();
        headers.insert(IDEMPOTENCY_KEY.clone(), HeaderValue::from_str(key).unwrap());
        read(method, target, &headers, body).ok().flatten()
    }

    fn name(target: &str) -> IdempotencyKeyHash {
        identity(&Method::PATCH, target, "k", b"1").unwrap().request.key
    }

    #[test]
    fn method_resource_and_key_identify_a_request() {
        let request = identity(&Method::PATCH, ITEM, "k", b"1").unwrap().request;
        let other_body = identity(&Method::PATCH, ITEM, "k", b"2").unwrap().request;
        assert_eq!(other_body.key, request.key);
        assert_ne!(other_body.hash, request.hash);
        for (method, target, key) in [
            (Method::PUT, ITEM, "k"),
            (Method::PATCH, "/v1/tables/t/items/Page", "k"),
            (Method::PATCH, "/v1/tables/t", "k"),
            (Method::PATCH, ITEM, "l"),
        ] {
            assert_ne!(identity(&method, target, key, b"1").unwrap().request.key, request.key);
        }
    }

    #[test]
    fn a_resource_has_one_path_however_it_is_written() {
        for (path, targets) in [
            (
                ITEM,
                &[
                    "/v1/tables/t/items/page?",
                    "/v1/tables/t/items/page?w=2&timeout_ms=9&wait_ms=1&consistency=eventual",
                    "/v1/tables/t/items/page?session=abc",
                    "/v1/tables/t/items/p%61ge",
                    "/v1/tables/%74/items/page",
                    "/v1/tables/t/item?w=2&key=page",
                    "/v1/tables/%74/item?k%65y=p%61ge",
                ][..],
            ),
            (
                "/v1/tables/t/items/a%2Fb%20c%2B%C3%A9",
                &[
                    "/v1/tables/t/items/a%2fb%20c+%c3%a9",
                    "/v1/tables/t/items/a%2Fb%20c%2Bé",
                    "/v1/tables/t/item?key=a/b+c%2B%C3%A9",
                    "/v1/tables/t/item?key=a%2Fb%20c%2bé",
                ],
            ),
            ("/v1/tables/t", &["/v1/tables/t?w=2", "/v1/tables/%74"]),
            ("/v1/conflicts/0f/undo", &["/v1/conflicts/0f/undo?w=2"]),
        ] {
            for target in [path].iter().chain(targets) {
                assert_eq!(canonical_path(target).ok().as_deref(), Some(path), "{target}");
            }
        }
        // A key that looks like an escape is a different key.
        assert_ne!(name("/v1/tables/t/items/%2561"), name("/v1/tables/t/items/a"));
        // The key in the query counts only if the path has none.
        assert_eq!(name("/v1/tables/t/items/page?key=other"), name(ITEM));
    }

    #[test]
    fn a_non_canonical_target_has_a_legacy_key() {
        let [escaped, literal] = ["user%3A17", "user:17"].map(|key| {
            let target = format!("/v1/tables/t/items/{key}");
            identity(&Method::PATCH, &target, "k", b"1").unwrap()
        });
        assert_eq!(literal.request, escaped.request);
        assert_eq!(escaped.legacy_key, None);
        assert!(literal.legacy_key.is_some_and(|name| name != escaped.request.key));
    }

    /// These hashes are in the logs of running clusters, so they must never change.
    #[test]
    fn canonical_and_legacy_keys_are_stable() {
        let plain = identity(&Method::PATCH, ITEM, "k", b"1").unwrap();
        assert_eq!(plain.legacy_key, None);
        assert_eq!(hex(plain.request.key), "8178a3270b773056fed228622eef611c");
        let with_query = identity(&Method::PATCH, &format!("{ITEM}?w=2"), "k", b"1").unwrap();
        assert_eq!(with_query.request, plain.request);
        let legacy = with_query.legacy_key.map(hex);
        assert_eq!(legacy.as_deref(), Some("904e9d7a236fe3de4258924c87e69d34"));
    }

    /// These hashes, too, are in the logs of running clusters.
    #[test]
    fn lists_of_tags_are_hashed_as_a_forwarded_request_has_them() {
        let hash = |lines: &[&str]| {
            let mut headers = HeaderMap::new();
            headers.insert(IDEMPOTENCY_KEY.clone(), HeaderValue::from_static("k"));
            for line in lines {
                headers.append(IF_MATCH, HeaderValue::from_str(line).unwrap());
            }
            let RequestHash(hash) =
                read(&Method::PUT, ITEM, &headers, b"1").ok().flatten().unwrap().request.hash;
            format!("{:032x}", u128::from_be_bytes(hash))
        };
        assert_eq!(hash(&[]), "ae6e9dec8b957bb2cde89d4b7ee56877");
        assert_eq!(hash(&["\"a\""]), "f5ba6cf1c0e73733f4a637eebcf5a7f2");
        assert_eq!(hash(&["\"a\"", "\"b\""]), hash(&["\"a\", \"b\""]));
        assert_ne!(hash(&["\"a\"", "\"b\""]), hash(&["\"a\"", "\"c\""]));
    }

    fn hex(IdempotencyKeyHash(name): IdempotencyKeyHash) -> String {
        format!("{:032x}", u128::from_be_bytes(name))
    }

    #[test]
    fn a_key_has_1_to_255_visible_letters() {
        assert!(identity(&Method::PUT, "/", &"k".repeat(255), b"").is_some());
        for key in ["", "a b", &"k".repeat(256)] {
            assert_eq!(identity(&Method::PUT, "/", key, b""), None, "{key}");
        }
    }

    #[test]
    fn short_and_long_parts_are_hashed_alike() {
        for length in [0, SHORT_PART_BYTES, SHORT_PART_BYTES + 1, 100_000] {
            let parts = [&b"first"[..], &vec![7; length], b"last"];
            let input = parts.map(|part| [&(part.len() as u64).to_be_bytes(), part].concat());
            assert_eq!(hash(&parts), blake3::hash(&input.concat()).as_bytes()[..16]);
        }
    }
}
