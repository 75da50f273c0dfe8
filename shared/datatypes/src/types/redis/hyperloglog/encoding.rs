//! As a string, a HyperLogLog is `HYLL`, a byte for its encoding, three unused bytes, a cached count, and its registers.
//!
//! The dense encoding packs four registers into three bytes, the lowest bits first. The sparse one lists runs:
//! `00llllll` and `01llllll llllllll` are l + 1 zeros, and `1rrrrrll` is l + 1 times the rank r + 1.
//!
//! A read could not update the cached count. So it is never trusted, and always marked as stale.

use super::HyperLogLog;

const MAGIC: &[u8] = b"HYLL";
const HEADER_BYTES: usize = 16;
const DENSE: u8 = 0;
const SPARSE: u8 = 1;

/// The last byte of a header whose count is stale.
const STALE: u8 = 0x80;

/// Beyond this length, Redis turns to the dense encoding by default.
const SPARSE_BYTES: usize = 3000;

/// The highest rank that the sparse encoding holds.
const SPARSE_RANK: u8 = 32;

/// The marks of a long run of zeros, and of a run of a rank.
const LONG_ZEROS: u8 = 0x40;
const RANKS: u8 = 0x80;

/// The reason why a string is no HyperLogLog.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum HyperLogLogError {
    /// It lacks the header, or the length of the dense encoding.
    #[error("the string is no HyperLogLog")]
    OtherString,
    /// Its runs do not add up to the number of registers.
    #[error("the HyperLogLog has a wrong number of registers")]
    Corrupt,
}

/// The bytes after the header.
enum Body<'a> {
    Dense(&'a [[u8; 3]]),
    Sparse(&'a [u8]),
}

impl HyperLogLog {
    /// The length of the dense encoding.
    pub const DENSE_BYTES: usize = HEADER_BYTES + Self::REGISTERS * Self::RANK_BITS / 8;

    /// Reads a string in either encoding.
    pub fn parse(string: &[u8]) -> Result<Self, HyperLogLogError> {
        let mut ranks = Vec::with_capacity(Self::REGISTERS);
        match body(string)? {
            Body::Dense(groups) => {
                for &[low, middle, high] in groups {
                    let four =
                        [low, (low >> 6) | (middle << 2), (middle >> 4) | (high << 4), high >> 2];
                    ranks.extend(four.map(|rank| rank & 0x3f));
                }
            }
            Body::Sparse(runs) => read_runs(runs, |rank, end| ranks.resize(end, rank))?,
        }
        Ok(Self { ranks })
    }

    /// Tells whether [`Self::parse`] reads a string, without building the registers.
    pub fn check(string: &[u8]) -> Result<(), HyperLogLogError> {
        match body(string)? {
            Body::Dense(_) => Ok(()),
            Body::Sparse(runs) => read_runs(runs, |_, _| {}),
        }
    }

    /// Returns the string: the sparse encoding while that is short, and otherwise the dense one.
    pub fn to_bytes(&self) -> Vec<u8> {
        self.sparse().unwrap_or_else(|| self.dense())
    }

    fn dense(&self) -> Vec<u8> {
        let mut string = header(DENSE);
        for &[first, second, third, fourth] in self.ranks.as_chunks().0 {
            string.extend([
                first | (second << 6),
                (second >> 2) | (third << 4),
                (third >> 4) | (fourth << 2),
            ]);
        }
        string
    }

    fn sparse(&self) -> Option<Vec<u8>> {
        let mut string = header(SPARSE);
        for run in self.ranks.chunk_by(u8::eq) {
            match (run[0], (run.len() - 1).to_be_bytes()) {
                (0, [.., 0, low @ ..LONG_ZEROS]) => string.push(low),
                (0, [.., high, low]) => string.extend([LONG_ZEROS | high, low]),
                (rank @ ..=SPARSE_RANK, _) => {
                    for part in run.chunks(4) {
                        let [.., more] = (part.len() - 1).to_be_bytes();
                        string.push(RANKS | ((rank - 1) << 2) | more);
                    }
                }
                _ => return None,
            }
            if string.len() > SPARSE_BYTES {
                return None;
            }
        }
        Some(string)
    }
}

fn header(encoding: u8) -> Vec<u8> {
    let mut header = [MAGIC, &[encoding]].concat();
    header.resize(HEADER_BYTES - 1, 0);
    header.push(STALE);
    header
}

fn body(string: &[u8]) -> Result<Body<'_>, HyperLogLogError> {
    match (string.strip_prefix(MAGIC), string.get(HEADER_BYTES..)) {
        (Some([DENSE, ..]), Some(body)) if string.len() == HyperLogLog::DENSE_BYTES => {
            Ok(Body::Dense(body.as_chunks().0))
        }
        (Some([SPARSE, ..]), Some(body)) => Ok(Body::Sparse(body)),
        _ => Err(HyperLogLogError::OtherString),
    }
}

/// Passes `visit` the rank of each run, and the register at which the next run begins.
fn read_runs(runs: &[u8], mut visit: impl FnMut(u8, usize)) -> Result<(), HyperLogLogError> {
    let mut bytes = runs.iter().copied();
    let mut end = 0;
    while let Some(byte) = bytes.next() {
        let (rank, more) = match byte {
            ..LONG_ZEROS => (0, u16::from(byte)),
            LONG_ZEROS..RANKS => {
                let low = bytes.next().ok_or(HyperLogLogError::Corrupt)?;
                (0, u16::from_be_bytes([byte - LONG_ZEROS, low]))
            }
            RANKS.. => ((byte - RANKS) / 4 + 1, u16::from(byte % 4)),
        };
        end += usize::from(more) + 1;
        if end > HyperLogLog::REGISTERS {
            break;
        }
        visit(rank, end);
    }
    if end == HyperLogLog::REGISTERS { Ok(()) } else { Err(HyperLogLogError::Corrupt) }
}
