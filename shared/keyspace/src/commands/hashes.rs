//! These commands read and write hashes.

use tombolo_datatypes::redis::Kind::Hash;
use tombolo_resp::{Bytes, Reply};

use super::collections::{self, entries, names, values};
use super::counters::{self, DECIMALS};
use super::scans::{PAGES, page_of_elements};
use super::strings::pairs;
use crate::arguments::{Request, integer};
use crate::command::Group;
use crate::fault::Outcome;
use crate::{Command, Transaction};

const GROUP: Group = Group("Hashes");
const SORTED: &str =
    "Fields come in byte order; Redis keeps a small hash in the order of insertion.";

pub(super) const COMMANDS: &[Command] = &[
    GROUP.write("hdel", -3, |tx, it| collections::remove(tx, it, Hash)),
    GROUP.read("hexists", 3, |tx, it| Ok(Reply::Integer(field(tx, it)?.is_some().into()))),
    GROUP.read("hget", 3, |tx, it| collections::get(tx, it, Hash)),
    GROUP
        .read("hgetall", 2, |tx, it| Ok(Reply::Map(entries(tx.open(&it[1], Hash)?.all()?, Hash))))
        .differs(SORTED),
    GROUP.write("hincrby", 4, |tx, it| counters::add(tx, &it[1], Some(&it[2]), integer(&it[3])?)),
    GROUP
        .write("hincrbyfloat", 4, |tx, it| counters::add_float(tx, &it[1], Some(&it[2]), &it[3]))
        .differs(DECIMALS),
    GROUP
        .read("hkeys", 2, |tx, it| Ok(Reply::Array(names(tx.open(&it[1], Hash)?.all()?))))
        .differs(SORTED),
    GROUP.read("hlen", 2, |tx, it| collections::length(tx, it, Hash)),
    GROUP.read("hmget", -3, |tx, it| collections::get_many(tx, it, Hash)),
    GROUP.write("hmset", -4, |tx, it| set(tx, it).map(|_| Reply::OK)),
    GROUP.read("hrandfield", -2, |tx, it| collections::random(tx, it, Hash)),
    GROUP.read("hscan", -3, |tx, it| page_of_elements(tx, it, Hash)).differs(PAGES),
    GROUP.write("hset", -4, set),
    GROUP.write("hsetnx", 4, |tx, it| {
        if field(tx, it)?.is_some() { Ok(Reply::Integer(0)) } else { set(tx, it) }
    }),
    GROUP.read("hstrlen", 3, |tx, it| Ok(Reply::count(field(tx, it)?.map_or(0, |it| it.len())))),
    GROUP
        .read("hvals", 2, |tx, it| Ok(Reply::Array(values(tx.open(&it[1], Hash)?.all()?))))
        .differs(SORTED),
];

fn field(tx: &mut Transaction, request: &Request) -> Outcome<Option<Bytes>> {
    Ok(tx.open(&request[1], Hash)?.get(&request[2]))
}

fn set(tx: &mut Transaction, request: &Request) -> Outcome {
    let pairs = pairs(request, 2)?;
    let mut key = tx.open(&request[1], Hash)?;
    let mut added = 0;
    for [field, value] in pairs {
        added += i64::from(key.insert(field.clone(), value.clone())?);
    }
    Ok(Reply::Integer(added))
}
