//! `COPY` may name another database, but a transaction has only one. So the connection reads the options too, and
//! makes such a copy itself.

use tombolo_resp::{Bytes, Reply};

use super::keys::copy_value;
use crate::arguments::{Request, arguments_and_rest, integer, is};
use crate::fault::{Outcome, SYNTAX, ensure};
use crate::{DATABASES, EventClass, Transaction};

const NO_INT: &str = "ERR value is out of range, value must between -2147483648 and 2147483647";

/// The arguments of `COPY`.
#[derive(Debug)]
pub struct KeyCopy<'a> {
    /// The key that is read.
    pub source: &'a Bytes,
    /// The key that is written.
    pub destination: &'a Bytes,
    /// The database of the destination.
    pub database: usize,
    /// True if the destination may exist.
    pub replaces: bool,
}

impl<'a> KeyCopy<'a> {
    /// Returns `None` unless `request` is a valid `COPY` to another database than `selected`.
    pub fn leaving(selected: usize, request: &'a [Bytes]) -> Option<Self> {
        if !is(request.first()?, "copy") {
            return None;
        }
        Self::parse(selected, request).ok().filter(|copy| copy.database != selected)
    }

    fn parse(selected: usize, request: &'a Request) -> Outcome<Self> {
        let ([source, destination], mut options) = arguments_and_rest(request)?;
        let mut copy = Self { source, destination, database: selected, replaces: false };
        while let Some(option) = options.split_off_first() {
            if is(option, "replace") {
                copy.replaces = true;
                continue;
            }
            ensure(is(option, "db"), SYNTAX)?;
            let index = integer(options.split_off_first().ok_or(SYNTAX)?)?;
            ensure(i32::try_from(index).is_ok(), NO_INT)?;
            copy.database = match usize::try_from(index) {
                Ok(database @ ..DATABASES) => database,
                _ => return Err("ERR DB index is out of range".into()),
            };
        }
        Ok(copy)
    }
}

pub(super) fn copy(tx: &mut Transaction, request: &Request) -> Outcome {
    let selected = tx.store.database();
    let KeyCopy { source, destination, database, replaces } = KeyCopy::parse(selected, request)?;
    ensure(database == selected, "ERR a transaction or a script cannot COPY to another database")?;
    ensure(source != destination, "ERR source and destination objects are the same")?;
    if tx.existing(source)?.is_none() || (!replaces && tx.existing(destination)?.is_some()) {
        return Ok(Reply::Integer(0));
    }
    copy_value(tx, source, destination)?;
    tx.notify_new(destination)?;
    tx.notify(EventClass::Generic, "copy_to", destination)?;
    Ok(Reply::Integer(1))
}
