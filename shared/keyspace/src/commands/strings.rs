//! These commands read and write strings.

use tombolo_datatypes::redis::Kind;
use tombolo_resp::{Bytes, Reply};

use super::counters::{self, CounterPlace, DECIMALS};
use super::expiry::{TimeForm, set_deadline};
use super::set_options::{ExpiryOption, SetCondition, SetOptions};
use crate::acquisitions::AcquisitionKind;
use crate::arguments::{
    Request, all_arguments, arguments, arguments_and_rest, integer, magnitude, pairs, ranks,
};
use crate::command::{CommandSection, KeyArguments};
use crate::fault::{Outcome, ensure};
use crate::{Command, EventClass, Transaction};

const SECTION: CommandSection = CommandSection("Strings");

pub(super) const COMMANDS: &[Command] = &[
    SECTION.write("append", 3, append),
    SECTION.write("decr", 2, decr),
    SECTION.write("decrby", 3, decrby),
    SECTION.read("get", 2, get),
    SECTION.write("getdel", 2, getdel),
    SECTION.write("getex", -2, getex),
    SECTION.read("getrange", 4, getrange),
    SECTION.write("getset", 3, getset),
    SECTION.write("incr", 2, incr),
    SECTION.write("incrby", 3, incrby),
    SECTION.write("incrbyfloat", 3, incrbyfloat).differs(DECIMALS),
    SECTION.read("lcs", -3, super::lcs::lcs).keys(KeyArguments::FirstTwo),
    SECTION.read("mget", -2, mget).keys(KeyArguments::All),
    SECTION.write("mset", -3, mset).keys(KeyArguments::EveryOther),
    SECTION.write("msetnx", -3, msetnx).keys(KeyArguments::EveryOther),
    SECTION.write("psetex", 4, |tx, request| set_expiring(tx, request, TimeForm::Px)),
    SECTION.write("set", -3, set),
    SECTION.write("setex", 4, |tx, request| set_expiring(tx, request, TimeForm::Ex)),
    SECTION.write("setnx", 3, msetnx),
    SECTION.write("setrange", 4, setrange),
    SECTION.read("strlen", 2, strlen),
    SECTION.read("substr", 4, getrange),
];

fn set(tx: &mut Transaction, request: &Request) -> Outcome {
    let ([key, value], options) = arguments_and_rest(request)?;
    let options = SetOptions::parse(options, &["nx", "xx", "get", "keepttl"])?;
    let deadline = match options.expiry {
        Some(expiry) => expiry.deadline(request, tx.now_ms)?,
        None => None,
    };
    if matches!(options.condition, Some(SetCondition::IfAbsent)) && tx.any(key)?.is_empty() {
        tx.record_acquisition(AcquisitionKind::Lock, key);
    }
    let old = if options.returns_old { read_string(tx, key)? } else { None };
    let mut string = tx.any(key)?;
    let is_allowed = match options.condition {
        Some(SetCondition::IfAbsent) => string.is_empty(),
        Some(SetCondition::IfPresent) => !string.is_empty(),
        None => true,
    };
    if !is_allowed {
        return Ok(old.into());
    }
    let keeps_deadline = matches!(options.expiry, Some(ExpiryOption::Keep));
    let stored_deadline = if keeps_deadline { string.deadline() } else { deadline };
    string.set(value.clone(), stored_deadline)?;
    tx.notify_set(key, deadline)?;
    Ok(if options.returns_old { old.into() } else { Reply::OK })
}

fn set_expiring(tx: &mut Transaction, request: &Request, form: TimeForm) -> Outcome {
    let [key, amount, value] = arguments(request)?;
    let deadline = ExpiryOption::Time(form, amount).deadline(request, tx.now_ms)?;
    tx.any(key)?.set(value.clone(), deadline)?;
    tx.notify_set(key, deadline)?;
    Ok(Reply::OK)
}

fn mset(tx: &mut Transaction, request: &Request) -> Outcome {
    for [key, value] in pairs(request, all_arguments(request))? {
        tx.any(key)?.set(value.clone(), None)?;
        tx.notify_set(key, None)?;
    }
    Ok(Reply::OK)
}

fn msetnx(tx: &mut Transaction, request: &Request) -> Outcome {
    for [key, _] in pairs(request, all_arguments(request))? {
        if !tx.any(key)?.is_empty() {
            return Ok(Reply::Integer(0));
        }
    }
    for [key, _] in pairs(request, all_arguments(request))? {
        tx.record_acquisition(AcquisitionKind::Lock, key);
    }
    mset(tx, request)?;
    Ok(Reply::Integer(1))
}

fn read_string(tx: &mut Transaction, key: &[u8]) -> Outcome<Option<Bytes>> {
    tx.open(key, Kind::String)?.string()
}

fn get(tx: &mut Transaction, request: &Request) -> Outcome {
    let [key] = arguments(request)?;
    Ok(read_string(tx, key)?.into())
}

fn mget(tx: &mut Transaction, request: &Request) -> Outcome {
    let keys = all_arguments(request);
    let mut values = Vec::with_capacity(keys.len());
    for key in keys {
        values.push(tx.any(key)?.string()?.into());
    }
    Ok(Reply::Array(values))
}

fn getset(tx: &mut Transaction, request: &Request) -> Outcome {
    let [key, value] = arguments(request)?;
    let mut string = tx.open(key, Kind::String)?;
    let old = string.string()?;
    string.set(value.clone(), None)?;
    tx.notify_set(key, None)?;
    Ok(old.into())
}

fn getdel(tx: &mut Transaction, request: &Request) -> Outcome {
    let [key] = arguments(request)?;
    let mut string = tx.open(key, Kind::String)?;
    let old = string.string()?;
    string.draft.delete();
    if old.is_some() {
        tx.notify(EventClass::Generic, "del", key)?;
    }
    Ok(old.into())
}

fn getex(tx: &mut Transaction, request: &Request) -> Outcome {
    let ([key], options) = arguments_and_rest(request)?;
    let options = SetOptions::parse(options, &["persist"])?;
    let mut string = tx.open(key, Kind::String)?;
    let Some(value) = string.string()? else { return Ok(Reply::Null) };
    if let Some(expiry) = options.expiry {
        let deadline = expiry.deadline(request, string.now_ms)?;
        set_deadline(tx, key, deadline)?;
    }
    Ok(Reply::Bulk(value))
}

fn getrange(tx: &mut Transaction, request: &Request) -> Outcome {
    let [key, first, last] = arguments(request)?;
    let first = integer(first)?;
    let mut last = integer(last)?;
    let mut key = tx.open(key, Kind::String)?;
    let len = key.string_len()?;
    // Unlike in a list, an end before the start of the string means its first byte.
    let ends_before_start = last < 0 && magnitude(last) > len;
    let is_reversed = first < 0 && first > last;
    if ends_before_start && !is_reversed {
        last = 0;
    }
    Ok(Reply::bulk(key.substring(ranks(first, last, len))?))
}

fn strlen(tx: &mut Transaction, request: &Request) -> Outcome {
    let [key] = arguments(request)?;
    length(tx, key)
}

fn length(tx: &mut Transaction, key: &[u8]) -> Outcome {
    Ok(Reply::count(tx.open(key, Kind::String)?.string_len()?))
}

fn incr(tx: &mut Transaction, request: &Request) -> Outcome {
    let [key] = arguments(request)?;
    counters::add(tx, key, CounterPlace::String, 1)
}

fn decr(tx: &mut Transaction, request: &Request) -> Outcome {
    let [key] = arguments(request)?;
    counters::add(tx, key, CounterPlace::String, -1)
}

fn incrby(tx: &mut Transaction, request: &Request) -> Outcome {
    let [key, amount] = arguments(request)?;
    counters::add(tx, key, CounterPlace::String, integer(amount)?)
}

fn decrby(tx: &mut Transaction, request: &Request) -> Outcome {
    let [key, amount] = arguments(request)?;
    let negated = integer(amount)?.checked_neg().ok_or("ERR decrement would overflow")?;
    counters::add(tx, key, CounterPlace::String, negated)
}

fn incrbyfloat(tx: &mut Transaction, request: &Request) -> Outcome {
    let [key, amount] = arguments(request)?;
    counters::add_float(tx, key, CounterPlace::String, amount)
}

fn append(tx: &mut Transaction, request: &Request) -> Outcome {
    let [key, part] = arguments(request)?;
    overwrite(tx, key, None, part)
}

fn setrange(tx: &mut Transaction, request: &Request) -> Outcome {
    let [key, offset, part] = arguments(request)?;
    let offset = integer(offset)?;
    ensure(offset >= 0, "ERR offset is out of range")?;
    if part.is_empty() {
        return length(tx, key);
    }
    overwrite(tx, key, Some(magnitude(offset)), part)
}

/// Writes `part` at an offset, or else at the end.
fn overwrite(tx: &mut Transaction, key: &[u8], offset: Option<usize>, part: &[u8]) -> Outcome {
    let mut string = tx.open(key, Kind::String)?;
    let old = string.string()?.unwrap_or_default();
    let start = offset.unwrap_or(old.len());
    let len = start.saturating_add(part.len()).max(old.len());
    string.budget.check_value(len)?;
    string.budget.spend_written(len)?;
    let mut value = vec![0; len];
    value[..old.len()].copy_from_slice(&old);
    value[start..][..part.len()].copy_from_slice(part);
    string.draft.set(value.into(), string.draft.deadline());
    tx.notify(EventClass::String, if offset.is_some() { "setrange" } else { "append" }, key)?;
    Ok(Reply::count(len))
}
