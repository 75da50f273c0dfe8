//! A counter is a string, or a field of a hash. Its increments add to those of other regions.

use tombolo_datatypes::redis::{Kind, add_decimals};
use tombolo_resp::{Bytes, Reply, format_integer, parse_double, parse_integer};

use crate::Transaction;
use crate::arguments::double;
use crate::fault::{NO_FLOAT, NO_INTEGER, Outcome, ensure};

pub(super) const DECIMALS: &str = "Sums are exact to 17 decimal places below 10^19 and are doubles beyond, so the last digits can differ.";

/// The place of a counter in its key.
#[derive(Clone, Copy)]
pub(super) enum CounterPlace<'a> {
    String,
    Field(&'a Bytes),
}

impl CounterPlace<'_> {
    fn kind(self) -> Kind {
        match self {
            Self::String => Kind::String,
            Self::Field(_) => Kind::Hash,
        }
    }

    /// Returns the element's name. A string is the element with the empty name.
    fn name(self) -> Bytes {
        match self {
            Self::String => Bytes::default(),
            Self::Field(field) => field.clone(),
        }
    }
}

pub(super) fn add(tx: &mut Transaction, key: &[u8], place: CounterPlace, amount: i64) -> Outcome {
    let (event, no_integer) = match place {
        CounterPlace::String => ("incrby", NO_INTEGER),
        CounterPlace::Field(_) => ("hincrby", "ERR hash value is not an integer"),
    };
    let mut counter = tx.open(key, place.kind())?;
    let name = place.name();
    let old = match counter.stored_integer() {
        Some(stored) => stored,
        None => {
            counter.value(&name)?.map_or(Some(0), |text| parse_integer(&text)).ok_or(no_integer)?
        }
    };
    let sum = old.checked_add(amount).ok_or("ERR increment or decrement would overflow")?;
    counter.increment(name, format_integer(sum))?;
    tx.notify(place.kind().into(), event, key)?;
    Ok(Reply::Integer(sum))
}

pub(super) fn add_float(
    tx: &mut Transaction,
    key: &[u8],
    place: CounterPlace,
    amount: &[u8],
) -> Outcome {
    let (event, no_float) = match place {
        CounterPlace::String => ("incrbyfloat", NO_FLOAT),
        CounterPlace::Field(_) => ("hincrbyfloat", "ERR hash value is not a float"),
    };
    let mut counter = tx.open(key, place.kind())?;
    let name = place.name();
    let old = counter.value(&name)?;
    let old = old.as_deref().unwrap_or(b"0");
    counter.budget.visit(old)?;
    let rounded = parse_double(old).ok_or(no_float)? + double(amount)?;
    ensure(rounded.is_finite(), "ERR increment would produce NaN or Infinity")?;
    let sum = add_decimals(old, amount).unwrap_or_else(|| rounded.to_string().as_bytes().into());
    counter.increment(name, sum.clone())?;
    tx.notify(place.kind().into(), event, key)?;
    Ok(Reply::Bulk(sum))
}
