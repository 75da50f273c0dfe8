//! Each group lists its commands, and then defines them.
//!
//! A command checks its arguments and keys in the order that Redis does, and all before its first write.

mod collections;
mod counters;
mod expiry;
mod hashes;
mod keys;
mod lists;
mod pops;
mod ranges;
mod scans;
mod scripts;
mod server;
mod sets;
mod sorted_sets;
mod strings;

use crate::Command;

pub(crate) static GROUPS: &[&[Command]] = &[
    strings::COMMANDS,
    hashes::COMMANDS,
    sets::COMMANDS,
    sorted_sets::COMMANDS,
    lists::COMMANDS,
    keys::COMMANDS,
    expiry::COMMANDS,
    scripts::COMMANDS,
    server::COMMANDS,
];
