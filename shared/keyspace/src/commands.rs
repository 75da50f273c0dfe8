//! Each section lists its commands, and then defines them. A function that serves one command has its name. Where
//! commands share a function, as `LPOP` and `RPOP` do, their rows pass the difference.
//!
//! A command checks its arguments and keys in the order that Redis does, and all before its first write.

mod bit_fields;
mod bitmaps;
mod collections;
mod conditions;
mod copy;
mod counters;
mod element_scans;
mod expiry;
mod hashes;
mod hyperloglogs;
mod keys;
mod lcs;
mod list_searches;
mod lists;
mod pops;
mod ranges;
mod scans;
mod scripts;
mod server;
mod set_options;
mod sets;
mod sort;
mod sorted_set_algebra;
mod sorted_sets;
mod streams;
mod strings;

pub use self::copy::KeyCopy;
pub(crate) use self::sort::sort_destination;
pub(crate) use self::streams::keys_and_ids;
use crate::Command;

pub(crate) static SECTIONS: &[&[Command]] = &[
    strings::COMMANDS,
    bitmaps::COMMANDS,
    hyperloglogs::COMMANDS,
    hashes::COMMANDS,
    sets::COMMANDS,
    sorted_sets::COMMANDS,
    lists::COMMANDS,
    streams::COMMANDS,
    keys::COMMANDS,
    sort::COMMANDS,
    expiry::COMMANDS,
    scripts::COMMANDS,
    server::COMMANDS,
];
