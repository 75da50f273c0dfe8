//! A large key grows piece by piece under a temporary name, and is renamed when it is complete.
//!
//! The temporary key expires, so even a killed import leaves nothing for long. A key that is too large to rename
//! in one write then grows in place, after a warning. Only then can a failure cost the target its old value.

use std::slice;
use std::time::{SystemTime, UNIX_EPOCH};

use tombolo_datatypes::redis::Kind;
use tombolo_resp::Reply;

use super::Copier;
use crate::commands::import::connection::reason;
use crate::commands::import::key::{EncodedTransaction, ImportedKey, MeasuredKey, measure};
use crate::commands::import::miss::{Miss, about_key};
use crate::commands::import::pieces::KeyPieces;
use crate::failure::CliError;
use crate::output::print_note;

/// A temporary name begins with this much of the key, so that a token's key prefix covers it.
const PREFIX_BYTES: usize = 256;
/// The life of a temporary key after its latest piece.
const TEMPORARY_S: &[u8] = b"600";

/// The text between the key and a time in the name of a temporary key.
const TEMPORARY_MARK: &str = ":tombolo-import:";

pub(in crate::commands::import) fn is_temporary(name: &[u8]) -> bool {
    let digits = name.iter().rev().take_while(|byte| byte.is_ascii_digit()).count();
    digits > 0 && name[..name.len() - digits].ends_with(TEMPORARY_MARK.as_bytes())
}

impl Copier<'_> {
    pub(super) fn copy_large(&mut self, measured: &MeasuredKey) -> Result<(), CliError> {
        let key = &measured.key;
        let now_ns = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default().as_nanos();
        let prefix = key.name.get(..PREFIX_BYTES).unwrap_or(&key.name);
        let name = [prefix, format!("{TEMPORARY_MARK}{now_ns}").as_bytes()].concat().into();
        let temporary = ImportedKey { name, kind: key.kind };
        let outcome = self.copy_through(measured, &temporary);
        self.record(&key.name, outcome)
    }

    fn copy_through(
        &mut self,
        measured: &MeasuredKey,
        temporary: &ImportedKey,
    ) -> Result<(), Miss> {
        let key = &measured.key;
        self.check_room_for_two(measured)?;
        let built = self.build(measured, temporary, &[b"EXPIRE", &temporary.name, TEMPORARY_S]);
        if matches!(built, Err(Miss::Gone | Miss::Unreadable(_) | Miss::Refused(_))) {
            self.delete(temporary)?;
        }
        let deadline = built?;
        let expire = key.expire(deadline.as_deref());
        match self.write_step(&EncodedTransaction::new(&[
            &[b"RENAME", &temporary.name, &key.name],
            &expire,
        ])) {
            Err(Miss::Refused(_)) => self.delete(temporary)?,
            outcome => return outcome,
        }
        self.copy_in_place(measured, &expire)
    }

    /// Refuses a key if its old value beside the new one would make the target evict other keys.
    fn check_room_for_two(&mut self, new: &MeasuredKey) -> Result<(), Miss> {
        if !self.target.has_memory_limit() {
            return Ok(());
        }
        let old = measure(self.target, slice::from_ref(&new.key.name))?.pop().and_then(Result::ok);
        if self.target.has_room_for(old.map_or(0, |old| old.bytes.min(new.bytes)))? {
            return Ok(());
        }
        let cause =
            "the target has no room for the new value beside the old one; raise its maxmemory";
        Err(Miss::Refused(cause.to_owned()))
    }

    /// After a failure, the target keeps what has arrived, unless the source has deleted the key.
    fn copy_in_place(&mut self, measured: &MeasuredKey, expire: &[&[u8]]) -> Result<(), Miss> {
        let key = &measured.key;
        let warning = "copying it in place; a failure or an interruption would leave it incomplete";
        self.bar.suspend(|| {
            print_note(&about_key(self.source.connection.database, &key.name, warning));
        });
        self.delete(key)?;
        let built = self.build(measured, key, expire);
        if matches!(built, Err(Miss::Gone)) {
            self.delete(key)?;
        }
        built.map(drop)
    }

    /// Copies all elements. `expire` goes with each piece. Returns the source's deadline.
    fn build(
        &mut self,
        measured: &MeasuredKey,
        copy: &ImportedKey,
        expire: &[&[u8]],
    ) -> Result<Option<String>, Miss> {
        self.fill(measured, copy, expire)?;
        self.compare(&measured.key, copy)
    }

    fn delete(&mut self, key: &ImportedKey) -> Result<(), Miss> {
        self.write_step(&EncodedTransaction::new(&[&[b"DEL", &key.name]]))
    }

    pub(super) fn write_step(&mut self, write: &EncodedTransaction) -> Result<(), Miss> {
        let _permit = self.admit(write.bytes.len())?;
        self.confirm_source()?;
        self.write(write)
    }

    fn fill(
        &mut self,
        measured: &MeasuredKey,
        copy: &ImportedKey,
        expire: &[&[u8]],
    ) -> Result<(), Miss> {
        match copy.kind {
            Kind::Stream => return self.fill_stream(measured, copy, expire),
            Kind::String if self.target.is_region() => {
                return self.fill_bitmap(measured, copy, expire);
            }
            _ => {}
        }
        let mut pieces = KeyPieces::new(self.source, measured)?;
        loop {
            let piece = pieces.next_piece(&mut self.source.connection)?.concat();
            if piece.is_empty() {
                return Ok(());
            }
            self.write_step(&EncodedTransaction::new(&[&copy.append(&piece), expire]))?;
        }
    }

    fn compare(&mut self, key: &ImportedKey, copy: &ImportedKey) -> Result<Option<String>, Miss> {
        let length = self.source.connection.call(&key.length())?;
        let copied = self.target.connection.call(&copy.length())?;
        self.source.ask_deadline(&key.name);
        let deadline =
            self.source.deadlines.read(self.source.connection.reply()?, SystemTime::now())?;
        if let (error @ Reply::Error(_), _) | (_, error @ Reply::Error(_)) = (&length, &copied) {
            return Err(reason(error).into());
        }
        if length != copied && !self.will_copy_again(key)? {
            return Err(Miss::Refused("it changed while it was copied".to_owned()));
        }
        // Nothing can be renamed if all pieces were read while the key was missing.
        if key.kind != Kind::Stream && copied == Reply::Integer(0) {
            return Err(Miss::Gone);
        }
        Ok(deadline.map(|at_ms| at_ms.to_string()))
    }

    /// True if a followed key has changed again. A key that never rests would otherwise never arrive.
    fn will_copy_again(&mut self, key: &ImportedKey) -> Result<bool, CliError> {
        self.confirm_source()?;
        let key = (self.source.connection.database, key.name.clone());
        Ok(self.watcher.as_ref().is_some_and(|watcher| watcher.will_copy_again(&key)))
    }
}
