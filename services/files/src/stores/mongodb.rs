//! Extended JSON wraps the types that JSON lacks: `{"n":{"$numberLong":"7"}}` means `{"n":7}`.
//!
//! The relaxed and the canonical form of a document give the same value. A type that one string or number cannot
//! hold, such as a regular expression with its options, stays wrapped.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use tombolo_datatypes::JsonText;

use super::date::Date;
use super::{Remark, Remarks, number};
use crate::fault::FileFault;
use crate::members::{JsonMembers, array, find, find_string, members, object, quoted, string};

pub(super) const TYPES: [&str; 17] = [
    "$oid",
    "$numberInt",
    "$numberLong",
    "$numberDouble",
    "$numberDecimal",
    "$date",
    "$binary",
    "$uuid",
    "$symbol",
    "$code",
    "$undefined",
    "$regularExpression",
    "$regex",
    "$timestamp",
    "$minKey",
    "$maxKey",
    "$dbPointer",
];

/// The types in which a date may hold its milliseconds.
const DATE_NUMBERS: [&str; 3] = ["$numberLong", "$numberInt", "$numberDouble"];

// The subtypes of binary data.
const GENERIC: u8 = 0;
const UUID: u8 = 4;

/// The meaning of an object that names a type.
enum Unwrapped {
    Plain(JsonText),
    /// The object stays wrapped, because JSON has no value of its type.
    Kept,
}

/// Returns true if some value of `record` names a type.
pub(crate) fn has_types(record: &JsonMembers) -> bool {
    // A quote within a string is escaped, so this text begins a name.
    let mut names = record.iter().flat_map(|(_, value)| value.as_str().split("{\"").skip(1));
    names.any(|rest| rest.split_once("\":").is_some_and(|(name, _)| TYPES.contains(&name)))
}

pub(crate) fn unwrap(
    mut record: JsonMembers,
    remarks: &mut Remarks,
) -> Result<JsonMembers, FileFault> {
    for (name, value) in &mut record {
        *value = plain(name, value, remarks)?;
    }
    Ok(record)
}

/// Unwraps a value of the field `name`. The parser has bounded its depth.
fn plain(name: &str, value: &JsonText, remarks: &mut Remarks) -> Result<JsonText, FileFault> {
    if !value.as_str().contains("\"$") && !value.as_str().contains("\"\\u0024") {
        return Ok(value.clone());
    }
    if let Some(elements) = value.elements() {
        let elements = elements.iter().map(|element| plain(name, element, remarks));
        return Ok(array(&elements.collect::<Result<Vec<_>, _>>()?));
    }
    let Some(fields) = members(value) else { return Ok(value.clone()) };
    if fields.iter().any(|(name, _)| TYPES.contains(&name.as_str())) {
        let invalid = || FileFault::typed_value(name, value, "MongoDB");
        match typed(&fields, remarks).ok_or_else(invalid)? {
            Unwrapped::Plain(plain) => return Ok(plain),
            Unwrapped::Kept => remarks.count(Remark::StillWrapped),
        }
    }
    Ok(object(&unwrap(fields, remarks)?))
}

/// Returns `None` if the content does not fit its type.
fn typed(fields: &JsonMembers, remarks: &mut Remarks) -> Option<Unwrapped> {
    let (kind, content) = match &fields[..] {
        [only] => only,
        // Version 1 of the format has the subtype beside the data.
        [_, _] if find(fields, "$binary").is_some() => return binary(fields, "$binary", "$type"),
        _ => return Some(Unwrapped::Kept),
    };
    let plain = match kind.as_str() {
        "$oid" | "$uuid" | "$symbol" | "$code" => quoted(&string(content)?),
        "$numberDouble" | "$numberDecimal"
            if matches!(digits(content), "NaN" | "Infinity" | "-Infinity") =>
        {
            remarks.count(Remark::NotFinite);
            content.clone()
        }
        "$numberDouble" | "$numberDecimal" => number::exact(digits(content))?,
        "$numberInt" | "$numberLong" => digits(content).parse::<i64>().ok()?.into(),
        "$undefined" => JsonText::from_checked("null"),
        "$date" => date(content, remarks)?,
        "$binary" => {
            let parts = members(content)?;
            let unwrapped = binary(&parts, "base64", "subType")?;
            if matches!(unwrapped, Unwrapped::Plain(_)) {
                remarks.unknown.count_others(&parts, &["base64", "subType"]);
            }
            return Some(unwrapped);
        }
        _ => return Some(Unwrapped::Kept),
    };
    Some(Unwrapped::Plain(plain))
}

/// Some programs write the content of a number without quotes.
fn digits(content: &JsonText) -> &str {
    content.as_str().trim_matches('"')
}

fn date(content: &JsonText, remarks: &mut Remarks) -> Option<JsonText> {
    let date = if let Some(text) = string(content) {
        let Some(date) = Date::parse(&text) else {
            remarks.count(Remark::UnreadDate);
            return Some(content.clone());
        };
        let (_, fraction) = text.split_once(['.', ',']).unwrap_or_default();
        if fraction.bytes().take_while(u8::is_ascii_digit).skip(3).any(|digit| digit != b'0') {
            remarks.count(Remark::ShortenedDate);
        }
        date
    } else {
        let wrapper = members(content).unwrap_or_default();
        remarks.unknown.count_others(&wrapper, &DATE_NUMBERS);
        let ms = DATE_NUMBERS.iter().find_map(|name| find(&wrapper, name)).unwrap_or(content);
        Date(whole_number(digits(ms))?)
    };
    if !date.has_text() {
        remarks.count(Remark::DistantDate);
    }
    Some(date.to_json())
}

/// Parses an integer, which a program may have written as a double: `1.7E12`.
fn whole_number(text: &str) -> Option<i64> {
    text.parse().ok().or_else(|| text.parse::<f64>().ok()?.to_string().parse().ok())
}

fn binary(fields: &JsonMembers, data_name: &str, subtype_name: &str) -> Option<Unwrapped> {
    let base64 = find_string(fields, data_name)?;
    let subtype = u8::from_str_radix(&find_string(fields, subtype_name)?, 16).ok()?;
    let text = match (subtype, STANDARD.decode(&base64).ok()?.try_into()) {
        (GENERIC, _) => base64,
        (UUID, Ok(bytes)) => {
            let hex = format!("{:032x}", u128::from_be_bytes(bytes));
            [&hex[..8], &hex[8..12], &hex[12..16], &hex[16..20], &hex[20..]].join("-")
        }
        _ => return Some(Unwrapped::Kept),
    };
    Some(Unwrapped::Plain(quoted(&text)))
}
