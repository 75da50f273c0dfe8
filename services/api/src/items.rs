//! Items: read from the region's present view, written through its leader.

use std::borrow::Cow;

use actix_web::HttpResponse;
use actix_web::dev::Payload;
use actix_web::http::StatusCode;
use actix_web::http::header::HeaderMap;
use tombolo_actors::{Served, SubmitError, Written};
use tombolo_causality::Session;
use tombolo_datatypes::Operation;
use tombolo_replication::leader::{Command, Condition, Refusal};
use tombolo_replication::{ItemKey, Key};
use tombolo_storage::View;

use crate::api::Api;
use crate::body::{Media, read_json};
use crate::caller::Caller;
use crate::forwarding::{coordinator, passed_back};
use crate::item_json::Version;
use crate::percent::{Plus, decode};
use crate::problem::Problem;
use crate::query::Query;
use crate::reply::{acknowledged_by, tagged};
use crate::route::{KeyPlace, Verb};
use crate::{conditions, guarantees, idempotency, item_json, patch, tables};

/// The key that a call names, wherever it is written.
pub(crate) fn key_of(place: KeyPlace<'_>, query: Query<'_>) -> Result<Key, Problem> {
    let text = match place {
        KeyPlace::Path(raw) => decode(raw, Plus::Literal).map_err(Problem::UnreadableKey)?,
        KeyPlace::Query => query.key()?.ok_or(Problem::NoKey)?,
    };
    Ok(Key::new(&text)?)
}

/// Answers a call on the item that `table` and `place` name.
pub(crate) async fn answer(
    api: &Api,
    (table, place): (&str, KeyPlace<'_>),
    verb: Verb,
    (query, headers): (Query<'_>, &HeaderMap),
    caller: &mut Caller<'_>,
    payload: &mut Payload,
) -> Result<HttpResponse, Problem> {
    let key = key_of(place, query)?;
    let name = tables::decoded(table)?;
    if verb.is_safe() {
        let asked = guarantees::check_read(query, api.promises(), || api.regions().len())?;
        let must_be = conditions::of_reader(headers)?;
        let version = must_be.as_ref().and_then(Condition::named);
        let served = coordinator(api, caller, asked, headers, &[])
            .read(Some(&name), Some(&key), version.as_ref())
            .await?;
        return match served {
            Served::Here(view) => {
                read(api, &view, (name, key), (headers, must_be), &mut caller.client.session)
            }
            Served::Elsewhere(reply) => Ok(passed_back(api, reply)),
        };
    }
    let asked = guarantees::check_write(query, api.promises(), || api.regions().len())?;
    let condition = conditions::read(headers)?;
    let sent = match verb {
        Verb::Put => {
            Media::check_json_or_undeclared(headers)?;
            Some(read_json(headers, payload, api.body_limits()).await?)
        }
        Verb::Patch => {
            if !matches!(Media::declared(headers), Media::Json | Media::MergePatch) {
                return Err(Media::refused());
            }
            Some(read_json(headers, payload, api.body_limits()).await?)
        }
        _ => None,
    };
    let body = sent.as_ref().map_or(&[][..], |sent| sent.as_str().as_bytes());
    let request = idempotency::read(caller, headers, body)?;
    let span = caller.span;
    let mut coordinator = coordinator(api, caller, asked, headers, body);
    let version = condition.as_ref().and_then(Condition::named);
    if let Some(reply) = coordinator.prepare_write(Some(&name), version.as_ref()).await? {
        return Ok(passed_back(api, reply));
    }
    let (table, data_type) =
        tables::named(&api.region().view(), name).map(|table| (table.id, table.shape.data_type))?;
    let operation = match (verb, &sent) {
        (Verb::Put, Some(value)) => Operation::Put(value.clone()),
        (Verb::Patch, Some(text)) => {
            if Media::declared(headers) == Media::MergePatch {
                let operation = "merge patch".to_owned();
                return Err(Problem::WrongOperation { data_type, operation });
            }
            patch::parse(text, data_type)?
        }
        _ => Operation::Delete,
    };
    let item = ItemKey { table, key };
    let is_conditional = condition.is_some();
    let command = Command { item, operation, condition, request, span, claim: 0 };
    let written = match coordinator.write(command).await? {
        Served::Here(written) => written,
        Served::Elsewhere(reply) => return Ok(passed_back(api, reply)),
    };
    drop(coordinator);
    caller.times = written.answer.times;
    let reply = reply(api, &written, verb)?;
    Ok(if is_conditional { conditions::scoped(reply) } else { reply })
}

fn read(
    api: &Api,
    view: &View,
    (table, key): (Cow<'_, str>, Key),
    (headers, must_be): (&HeaderMap, Option<Condition>),
    session: &mut Session,
) -> Result<HttpResponse, Problem> {
    let table = tables::named(view, table)?;
    let item = ItemKey { table: table.id, key };
    let state = view.get(&item)?.ok_or(Problem::NoSuchItem)?;
    // Of what was deleted as well: it must not be there again.
    session.saw(state.context());
    let resolver = table.shape.resolver.resolver();
    let (shown, version) = (resolver.shown(&state), Version::of(&state, resolver)?);
    let body = item_json::read(&item.key, shown, &version).ok_or(Problem::NoSuchItem)?;
    if let Some(Condition::Versions(versions)) = &must_be {
        let cut = view.catalog().cut_in(&item.table);
        if !versions.iter().any(|version| state.has_version(version, cut)) {
            return Err(SubmitError::Refused(Refusal::VersionMismatch).into());
        }
    }
    let has_it = conditions::has_already(headers, &version.text);
    let letterhead = api.letterhead();
    let reply =
        if has_it { letterhead.not_modified() } else { letterhead.json(StatusCode::OK, body) };
    let reply = tagged(reply, &version.text);
    Ok(if has_it || must_be.is_some() { conditions::scoped(reply) } else { reply })
}

fn reply(api: &Api, written: &Written, verb: Verb) -> Result<HttpResponse, Problem> {
    let (answer, letterhead) = (&written.answer, api.letterhead());
    let version = Version::new(answer.context(), answer.conflicts())?;
    let key = &answer.item.key;
    let shown = || item_json::operated(key, answer.shown(), &version);
    let reply = match verb {
        Verb::Put => {
            let status = if answer.existed { StatusCode::OK } else { StatusCode::CREATED };
            // What was put may not be what stands.
            let body = if answer.tells_value { shown() } else { None };
            let body = body.unwrap_or_else(|| item_json::replaced(key, &version));
            tagged(letterhead.json(status, body), &version.text)
        }
        Verb::Patch => {
            let body = shown().ok_or(Problem::NoSuchItem)?;
            tagged(letterhead.json(StatusCode::OK, body), &version.text)
        }
        _ => letterhead.no_content(),
    };
    Ok(acknowledge(api, written, reply))
}

/// Adds where the write is durable.
pub(crate) fn acknowledge(api: &Api, written: &Written, reply: HttpResponse) -> HttpResponse {
    let mut reply = api.letterhead().acknowledged(reply);
    if let Some(holders) = &written.holders {
        acknowledged_by(&mut reply, holders);
    }
    reply
}
