//! A pop takes from the first of several lists or sorted sets that exists.

use tombolo_datatypes::redis::{Element, Kind};
use tombolo_resp::{Bytes, Reply};

use super::collections::{entries, values};
use crate::arguments::{End, Request, at_least, is, key_count, timeout_ms};
use crate::fault::{Outcome, SYNTAX, ensure};
use crate::{Blocking, Transaction};

#[derive(Clone, Copy)]
pub(super) struct Pop<'a> {
    keys: &'a [Bytes],
    kind: Kind,
    from: End,
    /// Without a count, the reply is flat.
    count: Option<usize>,
    timeout_ms: Option<u64>,
}

impl<'a> Pop<'a> {
    /// Reads a request like `BLPOP`.
    pub(super) fn one(request: &'a Request, kind: Kind, from: End) -> Outcome<Self> {
        let (timeout, keys) = request[1..].split_last().ok_or(SYNTAX)?;
        Ok(Self { keys, kind, from, count: None, timeout_ms: timeout_ms(timeout)? })
    }

    /// Reads the arguments of `LMPOP` or `ZMPOP`.
    pub(super) fn many(arguments: &'a [Bytes], kind: Kind) -> Outcome<Self> {
        let Some((keys, [end, options @ ..])) =
            arguments[1..].split_at_checked(key_count(&arguments[0])?)
        else {
            return Err(SYNTAX.into());
        };
        let from =
            End::parse(end, if kind == Kind::List { End::OF_LISTS } else { ["min", "max"] })?;
        let mut count = None;
        for pair in options.chunks(2) {
            ensure(count.is_none() && pair.len() == 2 && is(&pair[0], "count"), SYNTAX)?;
            count = Some(at_least(1, &pair[1], "ERR count should be greater than 0")?);
        }
        Ok(Self { keys, kind, from, count: count.or(Some(1)), timeout_ms: None })
    }

    /// Reads a request like `BLMPOP`.
    pub(super) fn many_timed(request: &'a Request, kind: Kind) -> Outcome<Self> {
        let pop = Self::many(&request[2..], kind)?;
        Ok(Self { timeout_ms: timeout_ms(&request[1])?, ..pop })
    }

    pub(super) fn wait(self) -> Blocking {
        Blocking { keys: self.keys.to_vec(), kind: self.kind, timeout_ms: self.timeout_ms }
    }

    pub(super) fn run(self, tx: &mut Transaction) -> Outcome {
        let pair = |it: Element| Reply::Array(vec![Reply::Bulk(it.name), Reply::Double(it.score)]);
        for key in self.keys {
            let popped = tx.open(key, self.kind)?.pop(self.count.unwrap_or(1), self.from)?;
            let mut reply = match (self.kind, self.count) {
                _ if popped.is_empty() => continue,
                (Kind::List, None) => values(popped),
                (Kind::List, Some(_)) => vec![Reply::Array(values(popped))],
                (_, None) => entries(popped, self.kind),
                (_, Some(_)) => vec![Reply::Array(popped.into_iter().map(pair).collect())],
            };
            reply.insert(0, Reply::Bulk(key.clone()));
            return Ok(Reply::Array(reply));
        }
        Ok(Reply::NullArray)
    }
}
