//! These commands add, list and remove a stream's entries.

use tombolo_datatypes::redis::stream::{StreamId, StreamSection, StreamTotals, pack_fields};
use tombolo_resp::Reply;

use super::ids::{self, NewId};
use super::open_stream::OpenStream;
use super::trimming::StreamOptions;
use super::{id_reply, require_home};
use crate::arguments::{
    ListEnd, Request, arguments, arguments_and_rest, arity_error, integer, is, magnitude, pairs,
};
use crate::fault::{NO_KEY, Outcome, SYNTAX, ensure};
use crate::{EventClass, Transaction};

const EXPLICIT_IDS: &str = "explicit stream ids";

pub(super) fn xadd(tx: &mut Transaction, request: &Request) -> Outcome {
    let ([key], _) = arguments_and_rest(request)?;
    let options = StreamOptions::parse(request)?;
    let Some((new_id, fields @ [_, ..])) = options.entry else { return Err(arity_error(request)) };
    pairs(request, fields)?;
    ensure(
        new_id != NewId::Exact(StreamId::MIN),
        "ERR The ID specified in XADD must be greater than 0-0",
    )?;
    if new_id != NewId::Generated {
        require_home(tx, EXPLICIT_IDS)?;
    }
    let packed = pack_fields(fields);
    tx.budget.check_value(packed.len())?;
    let tag = tx.store.rivals().map(|rivals| rivals.tag);
    let mut stream = OpenStream::open(tx, key)?;
    if options.needs_stream && !stream.exists() {
        return Ok(Reply::Null);
    }
    let last = stream.totals().last;
    let generated = last
        .generate(stream.key.now_ms, tag)
        .ok_or("ERR The stream has exhausted the last possible ID, unable to add more items")?;
    let id = match new_id {
        NewId::Generated => generated,
        NewId::Within(ms) if ms == last.ms => StreamId { ms, seq: last.seq.saturating_add(1) },
        NewId::Within(ms) => StreamId { ms, seq: 0 },
        NewId::Exact(id) => id,
    };
    ensure(
        id > last,
        "ERR The ID specified in XADD is equal or smaller than the target stream top item",
    )?;
    stream.key.insert(StreamSection::ENTRIES.with_id(id), packed)?;
    stream.update_totals(|own| {
        own.last = id;
        own.added = own.added.saturating_add(1);
    })?;
    let trimmed = options.trim(&mut stream)?;
    tx.notify(EventClass::Stream, "xadd", key)?;
    if trimmed > 0 {
        tx.notify(EventClass::Stream, "xtrim", key)?;
    }
    Ok(id_reply(id))
}

pub(super) fn xtrim(tx: &mut Transaction, request: &Request) -> Outcome {
    let ([key], _) = arguments_and_rest(request)?;
    let options = StreamOptions::parse(request)?;
    let trimmed = options.trim(&mut OpenStream::open(tx, key)?)?;
    if trimmed > 0 {
        tx.notify(EventClass::Stream, "xtrim", key)?;
    }
    Ok(Reply::count(trimmed))
}

pub(super) fn xdel(tx: &mut Transaction, request: &Request) -> Outcome {
    let ([key], ids) = arguments_and_rest(request)?;
    let mut stream = OpenStream::open(tx, key)?;
    if !stream.exists() {
        return Ok(Reply::Integer(0));
    }
    let mut removed = Vec::new();
    for id in ids::all_exact(ids)? {
        if stream.key.remove(&StreamSection::ENTRIES.with_id(id))? {
            removed.push(id);
        }
    }
    if let Some(&greatest) = removed.iter().max() {
        stream.update_totals(|own| own.deleted = own.deleted.max(greatest))?;
        tx.notify(EventClass::Stream, "xdel", key)?;
    }
    Ok(Reply::count(removed.len()))
}

pub(super) fn xlen(tx: &mut Transaction, request: &Request) -> Outcome {
    let [key] = arguments(request)?;
    Ok(Reply::count(OpenStream::open(tx, key)?.entries().len()))
}

/// Runs `XRANGE` or `XREVRANGE`.
pub(super) fn range(tx: &mut Transaction, request: &Request, from: ListEnd) -> Outcome {
    let ([key, near, far], options) = arguments_and_rest(request)?;
    let first = ids::start(if from == ListEnd::Front { near } else { far })?;
    let last = ids::end(if from == ListEnd::Front { far } else { near })?;
    let mut count = usize::MAX;
    for option in options.chunks(2) {
        match option {
            [name, number] if is(name, "count") => count = magnitude(integer(number)?.max(0)),
            _ => return Err(SYNTAX.into()),
        }
    }
    let mut stream = OpenStream::open(tx, key)?;
    if count == 0 && stream.exists() {
        return Ok(Reply::NullArray);
    }
    let ranks = stream.key.draft.between(&StreamSection::ENTRIES, first, last);
    stream.entry_replies(ranks, from, count).map(Reply::Array)
}

pub(super) fn xsetid(tx: &mut Transaction, request: &Request) -> Outcome {
    let ([key, last], options) = arguments_and_rest(request)?;
    let last = ids::exact(last)?;
    let mut added = None;
    let mut deleted = StreamId::MIN;
    for option in options.chunks(2) {
        match option {
            [name, number] if is(name, "entriesadded") => {
                let number = integer(number)?;
                ensure(number >= 0, "ERR entries_added must be positive")?;
                added = Some(number.cast_unsigned());
            }
            [name, id] if is(name, "maxdeletedid") => {
                deleted = ids::exact(id)?;
                ensure(
                    deleted <= last,
                    "ERR The ID specified in XSETID is smaller than the provided max_deleted_entry_id",
                )?;
            }
            _ => return Err(SYNTAX.into()),
        }
    }
    require_home(tx, EXPLICIT_IDS)?;
    let mut stream = OpenStream::open(tx, key)?;
    ensure(stream.exists(), NO_KEY)?;
    let before = stream.totals();
    let entries = stream.entries();
    let added = added.unwrap_or(before.added);
    ensure(
        stream.id_at(entries.clone(), ListEnd::Back) <= Some(last),
        "ERR The ID specified in XSETID is smaller than the target stream top item",
    )?;
    ensure(
        added >= entries.len() as u64,
        "ERR The entries_added specified in XSETID is smaller than the target stream length",
    )?;
    let deleted = if deleted == StreamId::MIN { before.deleted } else { deleted };
    stream.set_totals(StreamTotals { last, added, deleted })?;
    tx.notify(EventClass::Stream, "xsetid", key)?;
    Ok(Reply::OK)
}
