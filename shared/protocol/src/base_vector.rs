//! A change names every incarnation that has ever written, at about 22 bytes each. Nearly all of them have ended,
//! so their entries in `deps` are the same in every change.
//!
//! A journal segment or a connection therefore states a *base vector* once, and then carries *relative changes*:
//!
//! ```text
//! base       a:7  b:40  c:12  d:3
//! change     a:8, with deps b:41 c:12 d:3
//! relative   author 0, sequence 8, entry 1 is greater by 1
//! ```
//!
//! Expanding gives back the author's exact bytes, so the running hash never sees a relative change. Both directions
//! copy and compare encoded replicas, and decode none.

use smallvec::SmallVec;
use tombolo_causality::VersionVector;

use crate::envelope::append;
use crate::fields::{put_int, take_int_bytes};
use crate::rules::require;
use crate::vector::encode_vector;
use crate::{DecodeError, EncodeError, change};

const WHAT: &str = "relative change";
const MALFORMED: DecodeError = DecodeError::Malformed { what: WHAT };

/// The first byte of a relative change. No version of a change has this number.
const RELATIVE: u8 = 0;
/// The difference of an entry that `deps` lack. An equal entry is not listed, so zero is free.
const ABSENT: u64 = 0;
/// The end of the differences, whose places count from 1.
const END: u64 = 0;

/// The vector from which relative changes differ. The default is empty, and shrinks no change.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct BaseVector {
    vector: VersionVector,
    id: [u8; 8],
    entries: Vec<BaseEntry>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
struct BaseEntry {
    /// The encoded replica. No such encoding is a prefix of another.
    replica: Box<[u8]>,
    seq: u64,
}

/// An entry in which `deps` differ from the base.
struct DepsDifference {
    place: usize,
    code: u64,
}

impl BaseVector {
    /// Prepares `vector` as a base. Fails if it has more entries than any format holds.
    pub fn new(vector: VersionVector) -> Result<Self, EncodeError> {
        let mut hasher = blake3::Hasher::new();
        let mut entries = Vec::with_capacity(vector.len());
        for (replica, seq) in encode_vector(&vector)? {
            let replica = append(WHAT, Vec::new(), &replica)?.into_boxed_slice();
            hasher.update(&replica).update(&seq.to_le_bytes());
            entries.push(BaseEntry { replica, seq });
        }
        let mut id = [0; 8];
        hasher.finalize_xof().fill(&mut id);
        Ok(Self { vector, id, entries })
    }

    /// Returns the vector.
    pub fn vector(&self) -> &VersionVector {
        &self.vector
    }

    /// Returns the hash by which a batch names its base. A wrong base would give a valid change with other `deps`.
    pub fn id(&self) -> [u8; 8] {
        self.id
    }

    /// Appends the encoded `change` to `out`: as a relative change if that is shorter, else as it is.
    ///
    /// A change stays as it is if it names a replica that the base lacks, or one outside its dot and `deps`.
    pub fn shrink(&self, change: &[u8], out: &mut Vec<u8>) {
        let start = out.len();
        if self.try_shrink(change, out).is_none() || out.len() - start >= change.len() {
            out.truncate(start);
            out.extend_from_slice(change);
        }
    }

    /// Returns `None` unless [`Self::expand`] would restore every byte.
    fn try_shrink(&self, change: &[u8], out: &mut Vec<u8>) -> Option<()> {
        let mut rest = change.strip_prefix(&[change::VERSION])?;
        let seq = take_int(&mut rest)?;
        let deps_count = take_int(&mut rest)?.checked_sub(1)?;
        let author = self.entries.iter().position(|entry| rest.starts_with(&entry.replica))?;
        rest = &rest[self.entries[author].replica.len()..];

        let mut absent = Vec::new();
        let mut listed = 0;
        for (place, entry) in self.others(author) {
            match rest.strip_prefix(&*entry.replica) {
                Some(after) if listed < deps_count => {
                    rest = after;
                    listed += 1;
                }
                _ => absent.push(place),
            }
        }
        let stamp = take_int_bytes(&mut rest)?;
        if listed != deps_count || take_int(&mut rest)? != deps_count {
            return None;
        }

        out.push(RELATIVE);
        put_int(out, author as u64);
        put_int(out, seq);
        out.extend_from_slice(stamp);
        let mut absent = absent.into_iter().peekable();
        let mut index = 0;
        for (place, entry) in self.others(author) {
            let mut code = ABSENT;
            if absent.next_if_eq(&place).is_none() {
                index += 1;
                if take_int(&mut rest)? != index {
                    return None;
                }
                match take_int(&mut rest)?.wrapping_sub(entry.seq) {
                    0 => continue,
                    difference => code = zigzag(difference),
                }
            }
            put_int(out, place as u64 + 1);
            put_int(out, code);
        }
        put_int(out, END);
        out.extend_from_slice(rest);
        Some(())
    }

    /// Appends the change that [`Self::shrink`] turned into `bytes`. It grows by at most the size of the base.
    ///
    /// The result is not checked: [`decode_change`](crate::decode_change) does that. Appends nothing on error.
    pub fn expand(&self, bytes: &[u8], out: &mut Vec<u8>) -> Result<(), DecodeError> {
        let Some(mut rest) = bytes.strip_prefix(&[RELATIVE]) else {
            out.extend_from_slice(bytes);
            return Ok(());
        };
        let author = self.place(take_int(&mut rest).ok_or(MALFORMED)?)?;
        let seq = take_int(&mut rest).ok_or(MALFORMED)?;
        let stamp = take_int_bytes(&mut rest).ok_or(MALFORMED)?;
        let differences = self.take_differences(&mut rest, author)?;
        let absent = differences.iter().filter(|difference| difference.code == ABSENT).count();
        let deps_count = (self.entries.len() - 1 - absent) as u64;

        out.push(change::VERSION);
        put_int(out, seq);
        put_int(out, deps_count + 1);
        out.extend_from_slice(&self.entries[author].replica);
        for (replica, _) in self.deps(author, &differences) {
            out.extend_from_slice(replica);
        }
        out.extend_from_slice(stamp);
        put_int(out, deps_count);
        for (index, (_, seq)) in (1..).zip(self.deps(author, &differences)) {
            put_int(out, index);
            put_int(out, seq);
        }
        out.extend_from_slice(rest);
        Ok(())
    }

    /// Decodes the differences. Their places ascend strictly, and none is the author's.
    fn take_differences(
        &self,
        rest: &mut &[u8],
        author: usize,
    ) -> Result<SmallVec<[DepsDifference; 8]>, DecodeError> {
        let mut differences = SmallVec::<[DepsDifference; 8]>::new();
        loop {
            let place = match take_int(rest).ok_or(MALFORMED)? {
                END => return Ok(differences),
                number => self.place(number - 1)?,
            };
            let is_ascending = differences.last().is_none_or(|last| last.place < place);
            require(WHAT, is_ascending && place != author)?;
            differences.push(DepsDifference { place, code: take_int(rest).ok_or(MALFORMED)? });
        }
    }

    fn place(&self, number: u64) -> Result<usize, DecodeError> {
        usize::try_from(number).ok().filter(|place| *place < self.entries.len()).ok_or(MALFORMED)
    }

    /// Returns the entries apart from the author's, with their places.
    fn others(&self, author: usize) -> impl Iterator<Item = (usize, &BaseEntry)> {
        self.entries.iter().enumerate().filter(move |(place, _)| *place != author)
    }

    /// Returns the encoded replicas and the sequences of a change's `deps`.
    fn deps<'a>(
        &'a self,
        author: usize,
        differences: &'a [DepsDifference],
    ) -> impl Iterator<Item = (&'a [u8], u64)> {
        let mut differences = differences.iter().peekable();
        self.others(author).filter_map(move |(place, entry)| {
            let seq = match differences.next_if(|difference| difference.place == place) {
                None => entry.seq,
                Some(DepsDifference { code: ABSENT, .. }) => return None,
                Some(DepsDifference { code, .. }) => entry.seq.wrapping_add(unzigzag(*code)),
            };
            Some((&*entry.replica, seq))
        })
    }
}

/// Maps the differences -1, 1, -2, 2 … to 1, 2, 3, 4 …, so that small ones of either sign are short.
fn zigzag(difference: u64) -> u64 {
    (difference << 1) ^ (difference >> 63).wrapping_neg()
}

fn unzigzag(code: u64) -> u64 {
    (code >> 1) ^ (code & 1).wrapping_neg()
}

/// Takes an integer, if it has the bytes that [`put_int`] would write. Postcard also accepts padded ones.
fn take_int(rest: &mut &[u8]) -> Option<u64> {
    match take_int_bytes(rest)? {
        [byte] => Some(u64::from(*byte)),
        [.., 0] => None,
        bytes => bytes
            .iter()
            .rev()
            .try_fold(0_u64, |value, byte| Some(value.checked_mul(0x80)? | u64::from(byte & 0x7f))),
    }
}
