//! A hash may have a million fields, and the calls on items only read it whole. These handlers read a Redis key a
//! page at a time, and change one element. The console edits with them.

use std::sync::Arc;

use actix_web::HttpResponse;
use actix_web::http::StatusCode;
use tombolo_bodies::redis::{RedisElementBody, RedisKeyBody};
use tombolo_datatypes::Presence;
use tombolo_datatypes::redis::stream::{StreamSection, id_in, unpack_fields};
use tombolo_datatypes::redis::{Draft, Element, Kind, Value, key_bytes, score_of};
use tombolo_replication::Consistency;
use tombolo_replication::request::{ErrorCode, Guarantees};

use crate::data::scan;
use crate::data::versions::VersionEncoder;
use crate::http::rfc3339;
use crate::mount::{RedisEdit, SocketService};
use crate::problem::Problem;
use crate::request::ApiRequest;
use crate::request::context::ApiContext;

/// A page shows this much of a name or a value.
const ELEMENT_BYTES_MAX: usize = 16 << 10;
/// A page ends once its texts have this size.
const PAGE_BYTES: usize = 256 << 10;

/// Answers `GET /v1/tables/{table}/redis-key?key=&cursor=&from=&limit=` from this region's copy.
pub(crate) async fn get(
    cx: &ApiContext,
    request: &mut ApiRequest<'_>,
) -> Result<HttpResponse, Problem> {
    let key = request.key(cx)?;
    let name = request.name()?;
    let query = request.query();
    let limit = scan::limit(query)?;
    let own_copy = Guarantees { consistency: Some(Consistency::Eventual), ..Guarantees::default() };
    let view = request.client(cx, &[]).view(Some(&name), Some(&key), own_copy).await?;
    let table = view.table(&name)?;
    let data_type = table.shape.data_type;
    if !data_type.is_redis() {
        return Err(Problem::WrongOperation { data_type, operation: "redis-key".to_owned() });
    }
    let state = view.read(table, &key).await?.ok_or(Problem::NoSuchItem)?;
    request.context.session.record_read(state.context());
    let mut draft = Draft::new(Some(Arc::clone(&state)), request.context.expiry_ms(&cx.region));
    let (kind, stored) = draft.kind().zip(state.redis()).ok_or(Problem::NoSuchItem)?;
    let (_, written) = state.visible(Presence::Added).ok_or(Problem::NoSuchItem)?;
    let length = match kind {
        Kind::String => 1,
        Kind::Stream => draft.section(&StreamSection::ENTRIES).end,
        _ => draft.len(),
    };
    let start = match query.non_empty("from")? {
        Some(name) => rank_of(&mut draft, kind, &name),
        None => query.number("cursor")?.unwrap_or_default().try_into().ok(),
    };
    let start = start.unwrap_or(length).min(length);
    let bytes = match kind {
        Kind::String => draft.string_parts().bytes(),
        _ => Value::Key(kind, stored).bytes(),
    };
    let body = RedisKeyBody {
        key: key.as_str().to_owned(),
        r#type: kind.name().to_owned(),
        version: VersionEncoder::local(&cx.region).encode(state.context())?,
        written_at: rfc3339::text(written.stamp.millis()),
        written_in: written.dot.replica.region.to_string(),
        expires_at: draft.deadline().map(rfc3339::text),
        conflicts: table.shape.resolver.resolver().conflict_count(&state),
        bytes: bytes as u64,
        length,
        start,
        elements: page(&mut draft, kind, start..length.min(start + limit)),
    };
    Ok(cx.responses.serialize(StatusCode::OK, &body))
}

/// Answers `PATCH /v1/tables/{table}/redis-key?key=`. The Redis server checks the grant for the key.
pub(crate) async fn edit(
    cx: &ApiContext,
    request: &mut ApiRequest<'_>,
    redis: Option<&dyn SocketService>,
) -> Result<HttpResponse, Problem> {
    let key = request.key(cx)?;
    let table = request.name()?;
    request.note("key", key.as_str());
    let edit: RedisEdit = serde_json::from_str(request.json(cx).await?.as_str())
        .map_err(|error| Problem::BadPatch { detail: error.to_string() })?;
    request.note("action", &edit.action);
    request.client(cx, &[]).table(&table)?;
    let principal = request.context.principal.clone();
    let edited =
        redis.and_then(|redis| redis.edit_key(principal, &table, &key_bytes(key.as_str()), &edit));
    let Some(edited) = edited else {
        let detail = format!("table {table:?} is no database of the Redis server, such as redis-0");
        return Err(Problem::coded(ErrorCode::WrongTypeOperation, detail));
    };
    edited.await?;
    Ok(cx.responses.no_content())
}

/// Returns the rank of the element `name`. In a hash or a set, the next name stands for a missing one.
fn rank_of(draft: &mut Draft, kind: Kind, name: &str) -> Option<usize> {
    let score = match kind {
        Kind::Hash | Kind::Set => 0.0,
        Kind::SortedSet => score_of(&draft.get(name.as_bytes())?),
        Kind::String | Kind::List | Kind::Stream => return name.parse().ok(),
    };
    Some(draft.rank(&|element| (element.score, &*element.name) < (score, name.as_bytes())))
}

fn page(draft: &mut Draft, kind: Kind, ranks: core::ops::Range<usize>) -> Vec<RedisElementBody> {
    if kind == Kind::String && !ranks.is_empty() {
        let string = draft.string_parts();
        return vec![as_text(b"", &string.read(0..string.bytes().min(ELEMENT_BYTES_MAX + 1)))];
    }
    let mut elements = Vec::new();
    let mut bytes = 0;
    for (rank, element) in ranks.clone().zip(draft.range(ranks)) {
        let element = element_body(kind, rank, element);
        bytes += element.name.len() + element.value.len();
        elements.push(element);
        if bytes >= PAGE_BYTES {
            break;
        }
    }
    elements
}

fn element_body(kind: Kind, rank: usize, element: &Element) -> RedisElementBody {
    let Element { name, value, score, .. } = element;
    match kind {
        Kind::List => as_text(rank.to_string().as_bytes(), value),
        Kind::SortedSet => as_text(name, format!("{score:?}").trim_end_matches(".0").as_bytes()),
        Kind::Stream => {
            let fields = unpack_fields(value).unwrap_or_default();
            let lines: Vec<_> = fields.chunks(2).map(|pair| pair.join(&b": "[..])).collect();
            as_text(id_in(name).to_string().as_bytes(), &lines.join(&b'\n'))
        }
        Kind::String | Kind::Hash | Kind::Set => as_text(name, value),
    }
}

fn as_text(name: &[u8], value: &[u8]) -> RedisElementBody {
    let truncated = name.len().max(value.len()) > ELEMENT_BYTES_MAX;
    let mut binary = false;
    let [name, value] = [name, value].map(|whole| {
        let shown = &whole[..whole.len().min(ELEMENT_BYTES_MAX)];
        // A bitmap is often valid UTF-8, and would look empty.
        let has_controls =
            shown.iter().any(|byte| byte.is_ascii_control() && !b"\t\n\r".contains(byte));
        match str::from_utf8(shown) {
            Ok(text) if !has_controls => text.to_owned(),
            // The limit has split a character.
            Err(error)
                if !has_controls && error.error_len().is_none() && shown.len() < whole.len() =>
            {
                String::from_utf8_lossy(&shown[..error.valid_up_to()]).into_owned()
            }
            _ => {
                binary = true;
                shown.escape_ascii().to_string()
            }
        }
    });
    RedisElementBody { name, value, binary, truncated }
}
