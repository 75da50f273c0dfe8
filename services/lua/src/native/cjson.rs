//! The library `cjson` has options, which a call such as `cjson.encode_max_depth(5)` sets and returns.
//!
//! In Redis they last until a restart. Here each script begins with the defaults, because the next one may run on
//! another thread, or in another region.

mod decode;
mod encode;
mod tokens;

use std::cell::RefCell;
use std::ops::RangeInclusive;
use std::rc::Rc;

use mlua::{MultiValue, Result, Table, Value};

use super::{NativeCall, NativeLibrary};

/// The largest option, and the largest index of an array.
const LARGEST_INT: usize = i32::MAX as usize;

const OFF_ON: &[(&str, JsonSwitch)] = &[("off", JsonSwitch::Off), ("on", JsonSwitch::On)];
const OFF_ON_NULL: &[(&str, JsonSwitch)] = &[OFF_ON[0], OFF_ON[1], ("null", JsonSwitch::Null)];

/// The options that the functions of one `cjson` table share.
pub(crate) type SharedJsonOptions = Rc<RefCell<JsonOptions>>;

type JsonFunction = fn(&NativeCall, &mut JsonOptions) -> Result<Vec<Value>>;

#[derive(Clone, Copy, PartialEq, Eq)]
enum JsonSwitch {
    Off,
    On,
    /// Infinities and NaN become `null`.
    Null,
}

pub(crate) struct JsonOptions {
    /// A sparse array becomes an object, instead of an error.
    sparse_as_object: JsonSwitch,
    /// An array is sparse if its last index exceeds this many times its elements, and also `sparse_safe_length`.
    sparse_ratio: usize,
    sparse_safe_length: usize,
    encode_depth: usize,
    decode_depth: usize,
    digits: usize,
    /// This option tunes the use of memory in Redis, and changes no result.
    keep_buffer: JsonSwitch,
    encode_invalid_numbers: JsonSwitch,
    decode_invalid_numbers: JsonSwitch,
}

impl Default for JsonOptions {
    fn default() -> Self {
        Self {
            sparse_as_object: JsonSwitch::Off,
            sparse_ratio: 2,
            sparse_safe_length: 10,
            encode_depth: 1000,
            decode_depth: 1000,
            digits: 14,
            keep_buffer: JsonSwitch::On,
            encode_invalid_numbers: JsonSwitch::Off,
            decode_invalid_numbers: JsonSwitch::On,
        }
    }
}

/// The functions that set options, each with the number of its arguments.
const SETTERS: [(&str, usize, JsonFunction); 7] = [
    ("encode_sparse_array", 3, |call, options| {
        Ok(vec![
            set_switch(call, &mut options.sparse_as_object, OFF_ON)?,
            set_count(call, 2, &mut options.sparse_ratio, 0..=LARGEST_INT)?,
            set_count(call, 3, &mut options.sparse_safe_length, 0..=LARGEST_INT)?,
        ])
    }),
    ("encode_max_depth", 1, |call, options| {
        Ok(vec![set_count(call, 1, &mut options.encode_depth, 1..=LARGEST_INT)?])
    }),
    ("decode_max_depth", 1, |call, options| {
        Ok(vec![set_count(call, 1, &mut options.decode_depth, 1..=LARGEST_INT)?])
    }),
    ("encode_number_precision", 1, |call, options| {
        Ok(vec![set_count(call, 1, &mut options.digits, 1..=14)?])
    }),
    ("encode_keep_buffer", 1, |call, options| {
        Ok(vec![set_switch(call, &mut options.keep_buffer, OFF_ON)?])
    }),
    ("encode_invalid_numbers", 1, |call, options| {
        Ok(vec![set_switch(call, &mut options.encode_invalid_numbers, OFF_ON_NULL)?])
    }),
    ("decode_invalid_numbers", 1, |call, options| {
        Ok(vec![set_switch(call, &mut options.decode_invalid_numbers, OFF_ON)?])
    }),
];

pub(super) fn fill(library: NativeLibrary, shared: &SharedJsonOptions) -> Result<Table> {
    let options = Rc::clone(shared);
    library.add("encode", move |call| {
        check_one_argument(call)?;
        encode::encode(call, &options.borrow(), call.arguments[0].clone())
    })?;
    let options = Rc::clone(shared);
    library.add("decode", move |call| {
        check_one_argument(call)?;
        decode::decode(call, &options.borrow(), &call.string(1)?.as_bytes())
    })?;
    for (name, arguments, set) in SETTERS {
        let options = Rc::clone(shared);
        library.add(name, move |call| {
            if call.arguments.len() > arguments {
                return Err(call.bad_argument(arguments + 1, "found too many arguments"));
            }
            set(call, &mut options.borrow_mut()).map(MultiValue::from_vec)
        })?;
    }
    library.add("new", |call| fill(NativeLibrary::new(call.lua, call.meter)?, &Rc::default()))?;
    library.table.raw_set("null", Value::NULL)?;
    library.table.raw_set("_NAME", "cjson")?;
    library.table.raw_set("_VERSION", "2.1.0")?;
    Ok(library.table)
}

fn check_one_argument(call: &NativeCall) -> Result<()> {
    if call.arguments.len() != 1 {
        return Err(call.bad_argument(1, "expected 1 argument"));
    }
    Ok(())
}

fn set_count(
    call: &NativeCall,
    position: usize,
    option: &mut usize,
    range: RangeInclusive<usize>,
) -> Result<Value> {
    if call.given(position).is_some() {
        let count = usize::try_from(call.integer(position)?).unwrap_or(usize::MAX);
        if !range.contains(&count) {
            let cause = format!("expected integer between {} and {}", range.start(), range.end());
            // Redis blames the first argument for any.
            return Err(call.bad_argument(1, &cause));
        }
        *option = count;
    }
    call.lua.pack(*option)
}

fn set_switch(
    call: &NativeCall,
    option: &mut JsonSwitch,
    choices: &[(&str, JsonSwitch)],
) -> Result<Value> {
    match call.given(1) {
        None => {}
        Some(Value::Boolean(false)) => *option = JsonSwitch::Off,
        Some(Value::Boolean(true)) => *option = JsonSwitch::On,
        Some(_) => {
            let word = call.string(1)?.to_string_lossy();
            let Some((_, choice)) = choices.iter().find(|(name, _)| *name == word) else {
                return Err(call.bad_argument(1, &format!("invalid option '{word:.100}'")));
            };
            *option = *choice;
        }
    }
    match option {
        JsonSwitch::Off => Ok(Value::Boolean(false)),
        JsonSwitch::On => Ok(Value::Boolean(true)),
        JsonSwitch::Null => call.lua.pack("null"),
    }
}
