//! These commands count distinct elements in strings that are HyperLogLogs.

use tombolo_datatypes::redis::{HyperLogLog, HyperLogLogError, Kind, Register};
use tombolo_resp::{Bytes, Reply};

use crate::arguments::{Request, all_arguments, arguments_and_rest};
use crate::command::{CommandSection, KeyArguments};
use crate::fault::{CommandFault, Outcome};
use crate::{Command, EventClass, Transaction};

const SECTION: CommandSection = CommandSection("HyperLogLogs");

pub(super) const COMMANDS: &[Command] = &[
    SECTION.write("pfadd", -2, pfadd),
    SECTION
        .read("pfcount", -2, pfcount)
        .keys(KeyArguments::All)
        .differs("It only reads, and caches no count in the string."),
    SECTION.write("pfmerge", -2, pfmerge).keys(KeyArguments::All),
];

fn pfadd(tx: &mut Transaction, request: &Request) -> Outcome {
    let ([key], elements) = arguments_and_rest(request)?;
    tx.budget.cover(elements.len() * size_of::<Register>())?;
    let mut registers: Vec<_> = elements.iter().map(|element| Register::of(element)).collect();
    registers.sort_unstable();
    let is_changed = tx.open(key, Kind::String)?.raise_registers(&registers)?;
    if is_changed {
        tx.notify(EventClass::String, "pfadd", key)?;
    }
    Ok(Reply::Integer(is_changed.into()))
}

fn pfcount(tx: &mut Transaction, request: &Request) -> Outcome {
    Ok(Reply::Integer(union(tx, all_arguments(request))?.count()))
}

fn pfmerge(tx: &mut Transaction, request: &Request) -> Outcome {
    let ([key], sources) = arguments_and_rest(request)?;
    let old = tx.open(key, Kind::String)?.hyperloglog()?;
    let registers = union(tx, sources)?.beyond(&old);
    tx.open(key, Kind::String)?.raise_registers(&registers)?;
    tx.notify(EventClass::String, "pfadd", key)?;
    Ok(Reply::OK)
}

fn union(tx: &mut Transaction, keys: &[Bytes]) -> Outcome<HyperLogLog> {
    let mut union = HyperLogLog::default();
    for key in keys {
        union.merge(&tx.open(key, Kind::String)?.hyperloglog()?);
    }
    Ok(union)
}

impl From<HyperLogLogError> for CommandFault {
    fn from(error: HyperLogLogError) -> Self {
        Self::from(match error {
            HyperLogLogError::OtherString => {
                "WRONGTYPE Key is not a valid HyperLogLog string value."
            }
            HyperLogLogError::Corrupt => "INVALIDOBJ Corrupted HLL object detected",
        })
    }
}
