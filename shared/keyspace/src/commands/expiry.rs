//! These commands read and set deadlines. A deadline that has passed deletes its key.

use tombolo_resp::Reply;

use crate::arguments::{Request, flags, integer, is};
use crate::command::Group;
use crate::fault::{Outcome, ensure, invalid_deadline};
use crate::{Command, Transaction};

const GROUP: Group = Group("Expiry");

pub(super) const COMMANDS: &[Command] = &[
    GROUP.write("expire", -3, |tx, it| expire(tx, it, Time::Ex)),
    GROUP.write("expireat", -3, |tx, it| expire(tx, it, Time::ExAt)),
    GROUP.read("expiretime", 2, |tx, it| show(tx, it, Time::ExAt)),
    GROUP.write("persist", 2, persist),
    GROUP.write("pexpire", -3, |tx, it| expire(tx, it, Time::Px)),
    GROUP.write("pexpireat", -3, |tx, it| expire(tx, it, Time::PxAt)),
    GROUP.read("pexpiretime", 2, |tx, it| show(tx, it, Time::PxAt)),
    GROUP.read("pttl", 2, |tx, it| show(tx, it, Time::Px)),
    GROUP.read("ttl", 2, |tx, it| show(tx, it, Time::Ex)),
];

/// A way to give a deadline, named after the option of `SET`.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Time {
    Ex,
    Px,
    ExAt,
    PxAt,
}

impl Time {
    pub(super) fn parse(argument: &[u8]) -> Option<Self> {
        let at = ["ex", "px", "exat", "pxat"].iter().position(|word| is(argument, word))?;
        Some([Self::Ex, Self::Px, Self::ExAt, Self::PxAt][at])
    }

    /// Returns `None` on an overflow.
    pub(super) fn deadline(self, amount: i64, now_ms: u64) -> Option<u64> {
        let (unit_ms, origin_ms) = self.scale(now_ms);
        let at_ms = amount.checked_mul(unit_ms.cast_signed())?.checked_add_unsigned(origin_ms)?;
        Some(at_ms.max(0).cast_unsigned())
    }

    fn scale(self, now_ms: u64) -> (u64, u64) {
        match self {
            Self::Ex => (1000, now_ms),
            Self::Px => (1, now_ms),
            Self::ExAt => (1000, 0),
            Self::PxAt => (1, 0),
        }
    }
}

fn expire(tx: &mut Transaction, request: &Request, time: Time) -> Outcome {
    let mut options = &request[3..];
    let [nx, xx, gt, lt] = flags(&mut options, ["nx", "xx", "gt", "lt"]);
    if let Some(option) = options.first() {
        return Err(
            format!("ERR Unsupported option {:.128}", String::from_utf8_lossy(option)).into()
        );
    }
    ensure(
        !(nx && (xx || gt || lt)),
        "ERR NX and XX, GT or LT options at the same time are not compatible",
    )?;
    ensure(!(gt && lt), "ERR GT and LT options at the same time are not compatible")?;
    let new = time
        .deadline(integer(&request[2])?, tx.now_ms)
        .ok_or_else(|| invalid_deadline(&request[0]))?;
    let mut key = tx.any(&request[1])?;
    if key.is_empty()
        || key.deadline().map_or(xx || gt, |old| nx || gt && new <= old || lt && new >= old)
    {
        return Ok(Reply::Integer(0));
    }
    key.expire(Some(new));
    Ok(Reply::Integer(1))
}

fn persist(tx: &mut Transaction, request: &Request) -> Outcome {
    let mut key = tx.any(&request[1])?;
    let had_deadline = key.deadline().is_some();
    key.expire(None);
    Ok(Reply::Integer(had_deadline.into()))
}

fn show(tx: &mut Transaction, request: &Request, time: Time) -> Outcome {
    let (unit_ms, origin_ms) = time.scale(tx.now_ms);
    let key = tx.any(&request[1])?;
    Ok(Reply::Integer(match key.deadline() {
        Some(at_ms) => ((at_ms - origin_ms).saturating_add(unit_ms / 2) / unit_ms).cast_signed(),
        None if key.is_empty() => -2,
        None => -1,
    }))
}
