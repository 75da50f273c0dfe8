//! The source must send an event for every kind of write. The follower checks that, and never changes the setting.

use crate::commands::import::connection::{RespConnection, error_kind, strings};
use crate::failure::CliError;
use crate::output::{plain, print_note};

const SETTING: &str = "notify-keyspace-events";
/// The classes of events that change a key. The letter `A` includes them.
const CLASSES: &str = "g$lshzxet";

/// Fails if the setting lacks a letter. Returns false if the source does not show it, as on many hosted services.
pub(super) fn check(source: &mut RespConnection) -> Result<bool, CliError> {
    let value = match strings(source.call(&[b"CONFIG", b"GET", SETTING.as_bytes()])?).as_deref() {
        Ok([_, value]) => String::from_utf8_lossy(value).into_owned(),
        Err(error) if !matches!(error_kind(error), "ERR" | "NOPERM") => {
            return Err(source.refused("CONFIG GET", error));
        }
        _ => return Ok(false),
    };
    let has_classes = value.contains('A') || CLASSES.chars().all(|class| value.contains(class));
    if has_classes && value.contains(['E', 'K']) {
        return Ok(true);
    }
    let value = plain(&value);
    Err(CliError::ImportRefused {
        detail: format!(
            "the source's {SETTING} is \"{value}\", and --follow needs the events of all writes; add the letters \
             \"EA\", for example with `CONFIG SET {SETTING} '{value}EA'`"
        ),
    })
}

pub(in crate::commands::import) fn note_unverified_setting() {
    print_note(&format!(
        "the source refuses CONFIG GET, so its {SETTING} cannot be checked; it must have the letters \"EA\""
    ));
}

pub(super) fn events_are_missing() -> CliError {
    CliError::ImportRefused {
        detail: format!(
            "the source has changed keys and sent no events; add the letters \"EA\" to its {SETTING}"
        ),
    }
}
