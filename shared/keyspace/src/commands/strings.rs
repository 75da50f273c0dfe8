//! These commands read and write strings.

use tombolo_datatypes::redis::Kind;
use tombolo_resp::{Bytes, Reply};

use super::counters::{self, DECIMALS};
use super::expiry::Time;
use crate::arguments::{Request, integer, magnitude, ranks, word};
use crate::command::Group;
use crate::fault::{Outcome, SYNTAX, ensure, invalid_deadline, wrong_arity};
use crate::{Command, Transaction};

const GROUP: Group = Group("Strings");

pub(super) const COMMANDS: &[Command] = &[
    GROUP.write("append", 3, |tx, it| overwrite(tx, &it[1], None, &it[2])),
    GROUP.write("decr", 2, |tx, it| counters::add(tx, &it[1], None, -1)),
    GROUP.write("decrby", 3, |tx, it| {
        let by = integer(&it[2])?.checked_neg().ok_or("ERR decrement would overflow")?;
        counters::add(tx, &it[1], None, by)
    }),
    GROUP.read("get", 2, |tx, it| Ok(get(tx, &it[1])?.into())),
    GROUP.write("getdel", 2, get_delete),
    GROUP.write("getex", -2, get_expire),
    GROUP.read("getrange", 4, get_range),
    GROUP.write("getset", 3, |tx, it| set(tx, it, &Options { gets: true, ..Options::default() })),
    GROUP.write("incr", 2, |tx, it| counters::add(tx, &it[1], None, 1)),
    GROUP.write("incrby", 3, |tx, it| counters::add(tx, &it[1], None, integer(&it[2])?)),
    GROUP
        .write("incrbyfloat", 3, |tx, it| counters::add_float(tx, &it[1], None, &it[2]))
        .differs(DECIMALS),
    GROUP.read("mget", -2, get_many).keys(1, -1, 1),
    GROUP.write("mset", -3, set_many).keys(1, -1, 2),
    GROUP.write("msetnx", -3, set_new).keys(1, -1, 2),
    GROUP.write("psetex", 4, |tx, it| set_expiring(tx, it, Time::Px)),
    GROUP.write("set", -3, |tx, it| {
        set(tx, it, &Options::parse(&it[3..], &["nx", "xx", "get", "keepttl"])?)
    }),
    GROUP.write("setex", 4, |tx, it| set_expiring(tx, it, Time::Ex)),
    GROUP.write("setnx", 3, set_new),
    GROUP.write("setrange", 4, set_range),
    GROUP.read("strlen", 2, length),
    GROUP.read("substr", 4, get_range),
];

/// The options of `SET` and `GETEX`. Each may be repeated.
#[derive(Default)]
struct Options<'a> {
    must_exist: Option<bool>,
    gets: bool,
    /// True after `KEEPTTL` or `PERSIST`.
    forbids_time: bool,
    time: Option<(Time, &'a Bytes)>,
}

impl<'a> Options<'a> {
    fn parse(arguments: &'a [Bytes], words: &[&'static str]) -> Outcome<Self> {
        let mut options = Self::default();
        let mut arguments = arguments.iter();
        while let Some(argument) = arguments.next() {
            match word(argument, words) {
                Some("get") => options.gets = true,
                Some(it @ ("nx" | "xx")) => {
                    ensure(options.must_exist.replace(it == "xx") != Some(it == "nx"), SYNTAX)?;
                }
                Some(_) => options.forbids_time = true,
                None => {
                    let time = Time::parse(argument).zip(arguments.next()).ok_or(SYNTAX)?;
                    ensure(options.time.replace(time).is_none_or(|old| old.0 == time.0), SYNTAX)?;
                }
            }
        }
        ensure(!options.forbids_time || options.time.is_none(), SYNTAX)?;
        Ok(options)
    }
}

fn deadline(name: &[u8], time: Option<(Time, &Bytes)>, now_ms: u64) -> Outcome<Option<u64>> {
    let Some((time, amount)) = time else { return Ok(None) };
    let amount = integer(amount)?;
    time.deadline(amount, now_ms)
        .filter(|_| amount > 0)
        .map(Some)
        .ok_or_else(|| invalid_deadline(name))
}

fn get(tx: &mut Transaction, key: &[u8]) -> Outcome<Option<Bytes>> {
    Ok(tx.open(key, Kind::String)?.string())
}

fn length(tx: &mut Transaction, request: &Request) -> Outcome {
    Ok(Reply::count(get(tx, &request[1])?.map_or(0, |it| it.len())))
}

fn get_delete(tx: &mut Transaction, request: &Request) -> Outcome {
    Ok(tx.open(&request[1], Kind::String)?.draft.remove(&Bytes::default()).into())
}

fn get_expire(tx: &mut Transaction, request: &Request) -> Outcome {
    let options = Options::parse(&request[2..], &["persist"])?;
    let mut key = tx.open(&request[1], Kind::String)?;
    let value = key.string();
    if value.is_some() && request.len() > 2 {
        key.expire(deadline(&request[0], options.time, key.now_ms)?);
    }
    Ok(value.into())
}

fn get_range(tx: &mut Transaction, request: &Request) -> Outcome {
    let first = integer(&request[2])?;
    let last = integer(&request[3])?;
    let value = get(tx, &request[1])?.unwrap_or_default();
    // Unlike in a list, an end before the start of the string means its first byte.
    let is_before = last < 0 && magnitude(last) > value.len() && (first >= 0 || first <= last);
    let part = &value[ranks(first, if is_before { 0 } else { last }, value.len())];
    tx.budget.check_room(part.len())?;
    Ok(Reply::bulk(part))
}

fn get_many(tx: &mut Transaction, request: &Request) -> Outcome {
    let mut values = Vec::with_capacity(request.len());
    for key in &request[1..] {
        values.push(tx.any(key)?.string().into());
    }
    Ok(Reply::Array(values))
}

fn set(tx: &mut Transaction, request: &Request, options: &Options) -> Outcome {
    let deadline = deadline(&request[0], options.time, tx.now_ms)?;
    let old = if options.gets { get(tx, &request[1])? } else { None };
    let mut key = tx.any(&request[1])?;
    let applies = options.must_exist != Some(key.is_empty());
    if applies {
        key.set(request[2].clone(), if options.forbids_time { key.deadline() } else { deadline })?;
    }
    Ok(if applies && !options.gets { Reply::OK } else { old.into() })
}

fn set_expiring(tx: &mut Transaction, request: &Request, time: Time) -> Outcome {
    let deadline = deadline(&request[0], Some((time, &request[2])), tx.now_ms)?;
    tx.any(&request[1])?.set(request[3].clone(), deadline)?;
    Ok(Reply::OK)
}

/// Returns the arguments from `start` on, which must be names and values in turn.
pub(super) fn pairs(request: &Request, start: usize) -> Outcome<&[[Bytes; 2]]> {
    match request[start..].as_chunks() {
        (pairs, []) => Ok(pairs),
        _ => Err(wrong_arity(&request[0]).into()),
    }
}

fn set_many(tx: &mut Transaction, request: &Request) -> Outcome {
    for [key, value] in pairs(request, 1)? {
        tx.any(key)?.set(value.clone(), None)?;
    }
    Ok(Reply::OK)
}

fn set_new(tx: &mut Transaction, request: &Request) -> Outcome {
    for [key, _] in pairs(request, 1)? {
        if !tx.any(key)?.is_empty() {
            return Ok(Reply::Integer(0));
        }
    }
    set_many(tx, request).map(|_| Reply::Integer(1))
}

fn set_range(tx: &mut Transaction, request: &Request) -> Outcome {
    let offset = integer(&request[2])?;
    ensure(offset >= 0, "ERR offset is out of range")?;
    if request[3].is_empty() {
        return length(tx, request);
    }
    overwrite(tx, &request[1], Some(magnitude(offset)), &request[3])
}

/// Writes `part` at an offset, or else at the end.
fn overwrite(tx: &mut Transaction, key: &[u8], offset: Option<usize>, part: &[u8]) -> Outcome {
    let key = tx.open(key, Kind::String)?;
    let old = key.string().unwrap_or_default();
    let start = offset.unwrap_or(old.len());
    let len = start.saturating_add(part.len()).max(old.len());
    key.budget.check_value(len)?;
    key.budget.spend_bytes(len)?;
    let mut value = vec![0; len];
    value[..old.len()].copy_from_slice(&old);
    value[start..][..part.len()].copy_from_slice(part);
    key.draft.set(value.into(), key.draft.deadline());
    Ok(Reply::count(len))
}
