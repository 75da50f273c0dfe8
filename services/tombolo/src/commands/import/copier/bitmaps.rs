//! A region takes no long string in one command, but holds a bitmap of any length. So the copier sets its bits.

use tombolo_resp::Reply;

use super::Copier;
use crate::commands::import::connection::reason;
use crate::commands::import::key::{EncodedTransaction, ImportedKey, MeasuredKey};
use crate::commands::import::miss::Miss;
use crate::commands::import::pieces::KeyPieces;

/// A long string counts as a bitmap if at most one in this many bits is set. Any text has more.
const BITMAP_BITS_PER_ONE: u64 = 10;
const BITS_PER_WRITE: usize = 4_096;

impl Copier<'_> {
    pub(super) fn fill_bitmap(
        &mut self,
        measured: &MeasuredKey,
        copy: &ImportedKey,
        expire: &[&[u8]],
    ) -> Result<(), Miss> {
        let set_bits = match self.source.connection.call(&[b"BITCOUNT", &measured.key.name])? {
            Reply::Integer(count) => count.unsigned_abs(),
            other => return Err(reason(&other).into()),
        };
        if set_bits > measured.length as u64 * 8 / BITMAP_BITS_PER_ONE {
            return Err(Miss::Refused(format!(
                "a string of {} bytes exceeds the target's redis.string_bytes_max, and is no sparse bitmap",
                measured.length
            )));
        }
        // This write gives the copy its length, also if the last bytes are zero.
        let last_bit = (measured.length as u64 * 8 - 1).to_string();
        let lengthen: [&[u8]; 4] = [b"SETBIT", &copy.name, last_bit.as_bytes(), b"0"];
        self.write_step(&EncodedTransaction::new(&[&lengthen, expire]))?;

        let mut pieces = KeyPieces::new(self.source, measured)?;
        let mut first_bit = 0;
        loop {
            let piece = pieces.next_piece(&mut self.source.connection)?.concat().concat();
            if piece.is_empty() {
                return Ok(());
            }
            let offsets: Vec<_> = set_bits_of(&piece).map(|bit| first_bit + bit).collect();
            for some in offsets.chunks(BITS_PER_WRITE) {
                let some: Vec<_> = some.iter().map(u64::to_string).collect();
                let mut command: Vec<&[u8]> = vec![b"BITFIELD", &copy.name];
                command
                    .extend(some.iter().flat_map(|at| [b"SET", &b"u1"[..], at.as_bytes(), b"1"]));
                self.write_step(&EncodedTransaction::new(&[&command, expire]))?;
            }
            first_bit += piece.len() as u64 * 8;
        }
    }
}

/// Returns the offsets of the bits that are 1. Redis counts from the highest bit of each byte.
fn set_bits_of(bytes: &[u8]) -> impl Iterator<Item = u64> {
    let nonzero = (0_u64..).zip(bytes).filter(|(_, byte)| **byte != 0);
    nonzero.flat_map(|(index, byte)| {
        (0..8).filter(move |bit| byte & (0x80 >> bit) != 0).map(move |bit| index * 8 + bit)
    })
}
