//! These errors report why encoding or decoding failed.
//!
//! Both directions enforce the same rules. Anything that encodes without an [`EncodeError`] also decodes, so
//! durable data is never unreadable.

use crate::rules::FormatViolation;

/// An invalid or unsupported encoding.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum DecodeError {
    /// The input is empty or truncated.
    #[error("unexpected end of data")]
    EndsEarly,
    /// A format version that this program does not know.
    #[error("unsupported version {version} of {what}")]
    UnknownVersion {
        /// The format's name.
        what: &'static str,
        /// The version found.
        version: u8,
    },
    /// An unknown kind. The enclosing data may be stored or relayed, but never acknowledged and dropped.
    #[error("unsupported kind {kind} of {what}")]
    UnknownKind {
        /// The family of kinds.
        what: &'static str,
        /// The kind found.
        kind: u8,
    },
    /// A well-formed but unknown name. As with [`Self::UnknownKind`], a later release may have written it.
    #[error("unsupported {what}")]
    UnknownName {
        /// The field that holds the name.
        what: &'static str,
    },
    /// The input violates the format.
    #[error("malformed {what}")]
    Malformed {
        /// The format's name.
        what: &'static str,
    },
    /// Extra bytes follow the encoding.
    #[error("{bytes} trailing bytes after {what}")]
    Trailing {
        /// The format's name.
        what: &'static str,
        /// The number of extra bytes.
        bytes: usize,
    },
    /// A size or count exceeds its limit.
    #[error("limit exceeded for {what}: {actual}, at most {max}")]
    TooLarge {
        /// The limited quantity.
        what: &'static str,
        /// The actual or claimed size.
        actual: usize,
        /// The limit.
        max: usize,
    },
}

/// A value that cannot be encoded. The caller must not write any part of it.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum EncodeError {
    /// The serializer rejected the value.
    #[error("cannot encode {what}")]
    Unencodable {
        /// The format's name.
        what: &'static str,
    },
    /// The value breaks an invariant, so decoders would reject it.
    #[error("malformed {what}")]
    Malformed {
        /// The invalid part.
        what: &'static str,
    },
    /// A size or count exceeds its limit.
    #[error("limit exceeded for {what}: {actual}, at most {max}")]
    TooLarge {
        /// The limited quantity.
        what: &'static str,
        /// The actual size.
        actual: usize,
        /// The limit.
        max: usize,
    },
    /// The compressor failed.
    #[error("cannot compress a batch")]
    Compression,
}

impl From<FormatViolation> for DecodeError {
    fn from(violation: FormatViolation) -> Self {
        match violation {
            FormatViolation::Malformed { what } => Self::Malformed { what },
            FormatViolation::TooLarge { what, actual, max } => Self::TooLarge { what, actual, max },
        }
    }
}

impl From<FormatViolation> for EncodeError {
    fn from(violation: FormatViolation) -> Self {
        match violation {
            FormatViolation::Malformed { what } => Self::Malformed { what },
            FormatViolation::TooLarge { what, actual, max } => Self::TooLarge { what, actual, max },
        }
    }
}
