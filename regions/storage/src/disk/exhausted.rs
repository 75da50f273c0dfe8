//! This module recognizes temporary resource exhaustion, which a region waits out.
//!
//! A disk can run out of blocks, inodes or quota. A process or a machine can run out of file descriptors. The
//! refused call damages nothing, and the resource returns by itself or with an operator's help.

use std::io;

use rustix::io::Errno;

use crate::disk::original;

/// An exhausted resource.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Exhausted {
    /// Disk space.
    Space,
    /// File descriptors.
    Descriptors,
}

impl Exhausted {
    /// Returns the resource that `error` reports as exhausted, if any.
    pub fn from_error(error: &io::Error) -> Option<Self> {
        if matches!(error.kind(), io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded) {
            return Some(Self::Space);
        }
        let is_descriptors =
            matches!(Errno::from_io_error(original(error)), Some(Errno::MFILE | Errno::NFILE));
        is_descriptors.then_some(Self::Descriptors)
    }
}

impl core::fmt::Display for Exhausted {
    fn fmt(&self, f: &mut core::fmt::Formatter<'_>) -> core::fmt::Result {
        f.write_str(match self {
            Self::Space => "the disk is full",
            Self::Descriptors => "the process is out of file descriptors",
        })
    }
}

pub(crate) fn is_full(error: &io::Error) -> bool {
    Exhausted::from_error(error) == Some(Exhausted::Space)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::disk::AtPath as _;

    #[test]
    fn exhaustion_is_distinguished_from_other_errors() {
        let classify = |errno: Errno| {
            let named = Err::<(), _>(io::Error::from(errno)).at("file".as_ref()).unwrap_err();
            assert_eq!(Exhausted::from_error(&named), Exhausted::from_error(&errno.into()));
            Exhausted::from_error(&named)
        };
        assert_eq!([Errno::NOSPC, Errno::DQUOT].map(classify), [Some(Exhausted::Space); 2]);
        assert_eq!([Errno::MFILE, Errno::NFILE].map(classify), [Some(Exhausted::Descriptors); 2]);
        assert_eq!([Errno::IO, Errno::ROFS, Errno::ACCESS, Errno::NOENT].map(classify), [None; 4]);
        assert_eq!(Exhausted::from_error(&io::Error::other("no space left")), None);
    }
}
