//! A large collection grows piece by piece under a temporary name, and is renamed when it is complete.
//!
//! The temporary key expires, so even a killed import leaves nothing for long. A collection that is too large to
//! rename in one write grows in place, with its own deadline, after a warning.

use std::time::{SystemTime, UNIX_EPOCH};

use tombolo_datatypes::redis::Kind;
use tombolo_resp::{Bytes, Parser, Reply};

use super::{BATCH_BYTES, Copier, Miss};
use crate::commands::import::connection::{reason, strings};
use crate::commands::import::key::{EncodedTransaction, ImportedKey, PIECE_ELEMENTS};
use crate::failure::CliError;

/// A temporary name begins with this much of the key, so that a token's key prefix covers it.
const PREFIX_BYTES: usize = 256;
/// The life of a temporary key after its latest piece.
const TEMPORARY_S: &[u8] = b"600";

impl Copier {
    pub(super) fn copy_large(&mut self, key: &ImportedKey) -> Result<(), CliError> {
        let now_ns = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default().as_nanos();
        let prefix = key.name.get(..PREFIX_BYTES).unwrap_or(&key.name);
        let name = [prefix, format!(":tombolo-import:{now_ns}").as_bytes()].concat().into();
        let temporary = ImportedKey { name, kind: key.kind };
        let outcome = self.copy_through(key, &temporary);
        self.count(&key.name, outcome)
    }

    fn copy_through(&mut self, key: &ImportedKey, temporary: &ImportedKey) -> Result<(), Miss> {
        let deadline = self.build(key, temporary, &[b"EXPIRE", &temporary.name, TEMPORARY_S])?;
        let expire = key.expire(deadline.as_deref());
        match self
            .write(&EncodedTransaction::new(&[&[b"RENAME", &temporary.name, &key.name], &expire]))
        {
            Err(Miss::Refused(_)) => self.delete(temporary)?,
            outcome => return outcome,
        }
        self.note(&key.name, "copying it in place; an interruption would leave it incomplete");
        self.delete(key)?;
        self.build(key, key, &expire).map(drop)
    }

    /// Copies all elements, or deletes the copy. `expire` goes with each piece. Returns the source's deadline.
    fn build(
        &mut self,
        key: &ImportedKey,
        copy: &ImportedKey,
        expire: &[&[u8]],
    ) -> Result<Option<String>, Miss> {
        let outcome = self.fill(key, copy, expire).and_then(|()| self.compare(key, copy));
        if matches!(outcome, Err(Miss::Gone | Miss::Refused(_))) {
            self.delete(copy)?;
        }
        outcome
    }

    fn delete(&mut self, key: &ImportedKey) -> Result<(), Miss> {
        self.write(&EncodedTransaction::new(&[&[b"DEL", &key.name]]))
    }

    fn fill(
        &mut self,
        key: &ImportedKey,
        copy: &ImportedKey,
        expire: &[&[u8]],
    ) -> Result<(), Miss> {
        if key.kind == Kind::Stream {
            return self.fill_stream(key, copy, expire);
        }
        let Some(scan) = key.scan() else { return self.fill_list(key, copy, expire) };
        let mut cursor = Bytes::from(*b"0");
        let count = PIECE_ELEMENTS.to_string();
        loop {
            let page = strings(self.source.call(&[
                scan,
                &key.name,
                &cursor,
                b"COUNT",
                count.as_bytes(),
            ])?)?;
            let [next, elements @ ..] = &page[..] else { return Ok(()) };
            self.append(copy, expire, elements)?;
            if **next == *b"0" {
                return Ok(());
            }
            cursor = next.clone();
        }
    }

    fn fill_list(
        &mut self,
        key: &ImportedKey,
        copy: &ImportedKey,
        expire: &[&[u8]],
    ) -> Result<(), Miss> {
        let mut start = 0;
        loop {
            let [first, last] = [start, start + PIECE_ELEMENTS - 1].map(|it| it.to_string());
            let page = strings(self.source.call(&[
                b"LRANGE",
                &key.name,
                first.as_bytes(),
                last.as_bytes(),
            ])?)?;
            self.append(copy, expire, &page)?;
            if page.len() < PIECE_ELEMENTS {
                return Ok(());
            }
            start += PIECE_ELEMENTS;
        }
    }

    /// Halves `strings` until they fit a command. It keeps pairs together.
    fn append(
        &mut self,
        copy: &ImportedKey,
        expire: &[&[u8]],
        strings: &[Bytes],
    ) -> Result<(), Miss> {
        if strings.is_empty() {
            return Ok(());
        }
        if strings.len() > 2 && Parser::bytes_of(strings) > BATCH_BYTES {
            let (first, second) = strings.split_at((strings.len() / 2).next_multiple_of(2));
            return self
                .append(copy, expire, first)
                .and_then(|()| self.append(copy, expire, second));
        }
        self.write(&EncodedTransaction::new(&[&copy.write(strings), expire]))
    }

    fn compare(&mut self, key: &ImportedKey, copy: &ImportedKey) -> Result<Option<String>, Miss> {
        let lengths = (self.source.call(&key.length())?, self.target.call(&copy.length())?);
        self.ask_deadline(key);
        let deadline = self.deadline(SystemTime::now())?;
        if let (error @ Reply::Error(_), _) | (_, error @ Reply::Error(_)) = &lengths {
            return Err(reason(error).into());
        } else if lengths.0 != lengths.1 {
            return Err("it changed while it was copied".to_owned().into());
        }
        Ok(deadline)
    }
}
