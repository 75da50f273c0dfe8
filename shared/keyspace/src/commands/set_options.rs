//! `SET` and `GETEX` take their options in any order. An option may be repeated, but not contradicted: in
//! `EX 1 EX 2` the last one counts, and `EX 1 PX 2` is a syntax error.

use tombolo_resp::Bytes;

use super::expiry::TimeForm;
use crate::arguments::{Request, command_name, integer, word};
use crate::fault::{Outcome, SYNTAX, ensure, invalid_deadline};

#[derive(Default)]
pub(super) struct SetOptions<'a> {
    pub(super) condition: Option<SetCondition>,
    /// `GET`: the reply is the old value.
    pub(super) returns_old: bool,
    pub(super) expiry: Option<ExpiryOption<'a>>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum SetCondition {
    /// `NX`
    IfAbsent,
    /// `XX`
    IfPresent,
}

#[derive(Clone, Copy)]
pub(super) enum ExpiryOption<'a> {
    /// `KEEPTTL`
    Keep,
    /// `PERSIST`
    Clear,
    /// `EX`, `PX`, `EXAT` or `PXAT`, with an amount that is not parsed yet.
    Time(TimeForm, &'a Bytes),
}

impl<'a> SetOptions<'a> {
    /// Reads the options that are among `allowed`, and those that give a time.
    pub(super) fn parse(given: &'a [Bytes], allowed: &[&'static str]) -> Outcome<Self> {
        let mut options = Self::default();
        let mut given = given.iter();
        while let Some(option) = given.next() {
            match word(option, allowed) {
                Some("get") => options.returns_old = true,
                Some("nx") => options.set_condition(SetCondition::IfAbsent)?,
                Some("xx") => options.set_condition(SetCondition::IfPresent)?,
                Some("keepttl") => options.set_expiry(ExpiryOption::Keep)?,
                Some("persist") => options.set_expiry(ExpiryOption::Clear)?,
                _ => {
                    let form = TimeForm::parse(option).ok_or(SYNTAX)?;
                    let amount = given.next().ok_or(SYNTAX)?;
                    options.set_expiry(ExpiryOption::Time(form, amount))?;
                }
            }
        }
        Ok(options)
    }

    fn set_condition(&mut self, condition: SetCondition) -> Outcome<()> {
        ensure(self.condition.is_none_or(|earlier| earlier == condition), SYNTAX)?;
        self.condition = Some(condition);
        Ok(())
    }

    fn set_expiry(&mut self, expiry: ExpiryOption<'a>) -> Outcome<()> {
        use ExpiryOption::{Clear, Keep, Time};
        let agrees = match (self.expiry, expiry) {
            (None, _) | (Some(Keep), Keep) | (Some(Clear), Clear) => true,
            (Some(Time(earlier, _)), Time(form, _)) => earlier == form,
            _ => false,
        };
        ensure(agrees, SYNTAX)?;
        self.expiry = Some(expiry);
        Ok(())
    }
}

impl ExpiryOption<'_> {
    /// Returns the deadline that the option gives, if any. An error names the command of `request`.
    pub(super) fn deadline(self, request: &Request, now_ms: u64) -> Outcome<Option<u64>> {
        let Self::Time(form, amount) = self else { return Ok(None) };
        let amount = integer(amount)?;
        match form.deadline(amount, now_ms) {
            Some(at_ms) if amount > 0 => Ok(Some(at_ms)),
            _ => Err(invalid_deadline(command_name(request))),
        }
    }
}
