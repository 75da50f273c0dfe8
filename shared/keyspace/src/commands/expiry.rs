//! These commands read and set deadlines. A deadline that has passed deletes its key.

use tombolo_resp::{Bytes, Reply};

use super::conditions::UpdateConditions;
use crate::arguments::{Request, arguments, arguments_and_rest, command_name, flags, integer, is};
use crate::command::CommandSection;
use crate::fault::{Outcome, invalid_deadline};
use crate::{Command, EventClass, Transaction};

const SECTION: CommandSection = CommandSection("Expiry");

/// The reply of `TTL` for a key without a deadline.
const NO_DEADLINE: i64 = -1;
/// The reply of `TTL` for a key that does not exist.
const MISSING_KEY: i64 = -2;

pub(super) const COMMANDS: &[Command] = &[
    SECTION.write("expire", -3, |tx, request| expire(tx, request, TimeForm::Ex)),
    SECTION.write("expireat", -3, |tx, request| expire(tx, request, TimeForm::ExAt)),
    SECTION.read("expiretime", 2, |tx, request| show_deadline(tx, request, TimeForm::ExAt)),
    SECTION.write("persist", 2, persist),
    SECTION.write("pexpire", -3, |tx, request| expire(tx, request, TimeForm::Px)),
    SECTION.write("pexpireat", -3, |tx, request| expire(tx, request, TimeForm::PxAt)),
    SECTION.read("pexpiretime", 2, |tx, request| show_deadline(tx, request, TimeForm::PxAt)),
    SECTION.read("pttl", 2, |tx, request| show_deadline(tx, request, TimeForm::Px)),
    SECTION.read("ttl", 2, |tx, request| show_deadline(tx, request, TimeForm::Ex)),
];

/// A way to give a deadline, named after the option of `SET`.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum TimeForm {
    /// Seconds from now.
    Ex,
    /// Milliseconds from now.
    Px,
    /// Unix time in seconds.
    ExAt,
    /// Unix time in milliseconds.
    PxAt,
}

impl TimeForm {
    pub(super) fn parse(argument: &[u8]) -> Option<Self> {
        let options =
            [("ex", Self::Ex), ("px", Self::Px), ("exat", Self::ExAt), ("pxat", Self::PxAt)];
        options.into_iter().find(|(word, _)| is(argument, word)).map(|(_, form)| form)
    }

    /// Returns the deadline as Unix time in milliseconds, or `None` on an overflow.
    pub(super) fn deadline(self, amount: i64, now_ms: u64) -> Option<u64> {
        let amount_ms = amount.checked_mul(self.unit_ms().cast_signed())?;
        let at_ms = amount_ms.checked_add_unsigned(self.origin_ms(now_ms))?;
        Some(at_ms.max(0).cast_unsigned())
    }

    /// Expresses a deadline that has not passed in this form, rounded to the nearest unit.
    fn amount(self, at_ms: u64, now_ms: u64) -> i64 {
        let amount_ms = at_ms - self.origin_ms(now_ms);
        (amount_ms.saturating_add(self.unit_ms() / 2) / self.unit_ms()).cast_signed()
    }

    fn unit_ms(self) -> u64 {
        match self {
            Self::Ex | Self::ExAt => 1000,
            Self::Px | Self::PxAt => 1,
        }
    }

    fn origin_ms(self, now_ms: u64) -> u64 {
        match self {
            Self::Ex | Self::Px => now_ms,
            Self::ExAt | Self::PxAt => 0,
        }
    }
}

fn parse_conditions(mut options: &[Bytes]) -> Outcome<UpdateConditions> {
    let [if_absent, if_present, if_greater, if_less] =
        flags(&mut options, ["nx", "xx", "gt", "lt"]);
    let conditions = UpdateConditions { if_absent, if_present, if_greater, if_less };
    if let Some(option) = options.first() {
        let option = String::from_utf8_lossy(option);
        return Err(format!("ERR Unsupported option {option:.128}").into());
    }
    if if_absent && (if_present || conditions.compares()) {
        return Err("ERR NX and XX, GT or LT options at the same time are not compatible".into());
    }
    if if_greater && if_less {
        return Err("ERR GT and LT options at the same time are not compatible".into());
    }
    Ok(conditions)
}

fn expire(tx: &mut Transaction, request: &Request, form: TimeForm) -> Outcome {
    let ([key, amount], options) = arguments_and_rest(request)?;
    let conditions = parse_conditions(options)?;
    let Some(new) = form.deadline(integer(amount)?, tx.now_ms) else {
        return Err(invalid_deadline(command_name(request)));
    };
    let stored = tx.any(key)?;
    let is_allowed = match stored.deadline() {
        Some(old) => conditions.allow_replacing(old, new),
        // A key without a deadline lives for ever, so no deadline is greater.
        None => !conditions.if_present && !conditions.if_greater,
    };
    if stored.is_empty() || !is_allowed {
        return Ok(Reply::Integer(0));
    }
    set_deadline(tx, key, Some(new))?;
    Ok(Reply::Integer(1))
}

fn persist(tx: &mut Transaction, request: &Request) -> Outcome {
    let [key] = arguments(request)?;
    Ok(Reply::Integer(set_deadline(tx, key, None)?.into()))
}

/// Sets or removes a key's deadline. Returns true if it had one.
pub(super) fn set_deadline(
    tx: &mut Transaction,
    key: &[u8],
    deadline: Option<u64>,
) -> Outcome<bool> {
    let mut stored = tx.any(key)?;
    let had_deadline = stored.deadline().is_some();
    stored.expire(deadline);
    if deadline.is_some() {
        tx.notify_stored(EventClass::Generic, "expire", key)?;
    } else if had_deadline {
        tx.notify(EventClass::Generic, "persist", key)?;
    }
    Ok(had_deadline)
}

fn show_deadline(tx: &mut Transaction, request: &Request, form: TimeForm) -> Outcome {
    let [key] = arguments(request)?;
    let Some(key) = tx.existing(key)? else { return Ok(Reply::Integer(MISSING_KEY)) };
    Ok(Reply::Integer(key.deadline.map_or(NO_DEADLINE, |at_ms| form.amount(at_ms, tx.now_ms))))
}
