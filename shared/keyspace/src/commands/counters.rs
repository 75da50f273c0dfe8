//! A counter is a string, or a field of a hash. Its increments add to those of other regions.

use tombolo_datatypes::redis::{Kind, add_decimals};
use tombolo_resp::{Bytes, Reply, parse_double, parse_integer};

use crate::Transaction;
use crate::arguments::double;
use crate::fault::{NO_FLOAT, NO_INTEGER, Outcome, ensure};

pub(super) const DECIMALS: &str = "Sums are exact to 17 decimal places below 10^19 and are doubles beyond, so the last digits can differ.";

pub(super) fn add(tx: &mut Transaction, key: &[u8], field: Option<&Bytes>, by: i64) -> Outcome {
    let (kind, error) = field
        .map_or((Kind::String, NO_INTEGER), |_| (Kind::Hash, "ERR hash value is not an integer"));
    let mut key = tx.open(key, kind)?;
    let name = field.cloned().unwrap_or_default();
    let old = key.get(&name).map_or(Some(0), |old| parse_integer(&old)).ok_or(error)?;
    let sum = old.checked_add(by).ok_or("ERR increment or decrement would overflow")?;
    key.increment(name, sum.to_string().as_bytes().into())?;
    Ok(Reply::Integer(sum))
}

pub(super) fn add_float(
    tx: &mut Transaction,
    key: &[u8],
    field: Option<&Bytes>,
    by: &[u8],
) -> Outcome {
    let (kind, error) =
        field.map_or((Kind::String, NO_FLOAT), |_| (Kind::Hash, "ERR hash value is not a float"));
    ensure(field.is_none() || double(by)?.is_finite(), "ERR value is NaN or Infinity")?;
    let mut key = tx.open(key, kind)?;
    let name = field.cloned().unwrap_or_default();
    let old = key.get(&name);
    let old = old.as_deref().unwrap_or(b"0");
    key.budget.visit(old)?;
    let rounded = parse_double(old).ok_or(error)? + double(by)?;
    ensure(rounded.is_finite(), "ERR increment would produce NaN or Infinity")?;
    let sum = add_decimals(old, by).unwrap_or_else(|| rounded.to_string().as_bytes().into());
    key.increment(name, sum.clone())?;
    Ok(Reply::Bulk(sum))
}
