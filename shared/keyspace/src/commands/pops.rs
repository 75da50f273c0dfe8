//! A pop takes from the first of several lists or sorted sets that exists.
//!
//! `BLPOP a b 5` is read twice: once to run it, and once to tell the caller that it waits five seconds for `a` or `b`.

use tombolo_datatypes::redis::{Element, Kind};
use tombolo_resp::{Bytes, Reply};

use super::collections::{entries, values};
use crate::acquisitions::AcquisitionKind;
use crate::arguments::{
    ListEnd, Request, all_arguments, arguments_and_rest, at_least, is, key_count, timeout_ms,
};
use crate::fault::{Outcome, SYNTAX, ensure};
use crate::{Blocking, Transaction};

#[derive(Clone, Copy)]
pub(super) struct Pop<'a> {
    keys: &'a [Bytes],
    kind: Kind,
    from: ListEnd,
    /// Without a count, the reply is flat.
    count: Option<usize>,
    timeout_ms: Option<u64>,
}

impl<'a> Pop<'a> {
    /// Reads a request like `BLPOP`.
    pub(super) fn one(request: &'a Request, kind: Kind, from: ListEnd) -> Outcome<Self> {
        let (timeout, keys) = all_arguments(request).split_last().ok_or(SYNTAX)?;
        Ok(Self { keys, kind, from, count: None, timeout_ms: timeout_ms(timeout)? })
    }

    /// Reads a request like `LMPOP`.
    pub(super) fn many(request: &'a Request, kind: Kind) -> Outcome<Self> {
        let ([number_of_keys], rest) = arguments_and_rest(request)?;
        Self::parse_many(key_count(number_of_keys)?, rest, kind)
    }

    /// Reads a request like `BLMPOP`.
    pub(super) fn many_timed(request: &'a Request, kind: Kind) -> Outcome<Self> {
        let ([timeout, number_of_keys], rest) = arguments_and_rest(request)?;
        let pop = Self::parse_many(key_count(number_of_keys)?, rest, kind)?;
        Ok(Self { timeout_ms: timeout_ms(timeout)?, ..pop })
    }

    /// Reads the keys, the end and the option `COUNT`.
    fn parse_many(number_of_keys: usize, rest: &'a [Bytes], kind: Kind) -> Outcome<Self> {
        let Some((keys, [end, options @ ..])) = rest.split_at_checked(number_of_keys) else {
            return Err(SYNTAX.into());
        };
        let ends = if kind == Kind::List { ListEnd::OF_LISTS } else { ListEnd::OF_SORTED_SETS };
        let from = ListEnd::parse(end, ends)?;
        let mut count = None;
        for option in options.chunks(2) {
            let [name, number] = option else { return Err(SYNTAX.into()) };
            ensure(count.is_none() && is(name, "count"), SYNTAX)?;
            count = Some(at_least(1, number, "ERR count should be greater than 0")?);
        }
        Ok(Self { keys, kind, from, count: count.or(Some(1)), timeout_ms: None })
    }

    pub(super) fn wait(self) -> Blocking {
        Blocking::pop(self.keys, self.kind, self.timeout_ms)
    }

    pub(super) fn run(self, tx: &mut Transaction) -> Outcome {
        for key in self.keys {
            let popped = tx.open(key, self.kind)?.pop(self.count.unwrap_or(1), self.from)?;
            if popped.is_empty() {
                continue;
            }
            tx.notify_pop(self.kind, self.from, key)?;
            let mut reply = match (self.kind, self.count) {
                (Kind::List, None) => values(popped),
                (Kind::List, Some(_)) => vec![Reply::Array(values(popped))],
                (_, None) => entries(popped, self.kind),
                (_, Some(_)) => vec![Reply::Array(popped.into_iter().map(with_score).collect())],
            };
            tx.record_acquisition(AcquisitionKind::Pop, key);
            reply.insert(0, Reply::Bulk(key.clone()));
            return Ok(Reply::Array(reply));
        }
        Ok(Reply::NullArray)
    }
}

fn with_score(member: Element) -> Reply {
    Reply::Array(vec![Reply::Bulk(member.name), Reply::Double(member.score)])
}
