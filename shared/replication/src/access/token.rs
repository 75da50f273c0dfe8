//! A token is a credential that the cluster issues: `tombolo_`, its id, `_`, and 256 random bits.
//!
//! Regions keep only the hash of those bits. They are too many to guess, so a fast hash suffices. A slow one would cost
//! every request.

use core::fmt;
use core::str::FromStr;
use std::sync::Arc;

use tombolo_causality::RegionId;

use super::Principal;

/// The stored size of a grant beside its prefix and its table patterns.
const GRANT_BYTES: usize = 8;

/// The public name of a token. Its text ends in a checksum, so a mistyped id names no token.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct TokenId(pub u64);

/// A token as its holder sends it. `Debug` shows only the id.
#[derive(Clone)]
pub struct Secret {
    id: TokenId,
    /// This type compares in constant time, and reads and writes hexadecimal digits.
    bits: blake3::Hash,
    /// The hash of `bits`. A connection checks its token for each request.
    hash: blake3::Hash,
}

/// A region's knowledge of one token.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Token {
    /// Its id.
    pub id: TokenId,
    /// Its end in ms since 1970, or `None` if it has none or only its revocation is known.
    pub expires_at_ms: Option<u64>,
    /// Its content, or `None` once it is revoked.
    pub issued: Option<Issued>,
}

/// The content of a token that is not revoked.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Issued {
    /// The hash of the secret.
    pub hash: [u8; 32],
    /// The time of issue, in ms since 1970.
    pub at_ms: u64,
    /// The region that issued it.
    pub region: RegionId,
    /// Its holder.
    pub principal: Arc<Principal>,
}

/// The reason why a secret proves nothing.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum TokenRefusal {
    /// The text has not the form of a token or an id.
    #[error("the token is malformed")]
    Malformed,
    /// No such token was issued, as far as this region knows.
    #[error("the token is unknown")]
    Unknown,
    /// The token's time has ended.
    #[error("the token has expired")]
    Expired,
    /// The token was revoked.
    #[error("the token was revoked")]
    Revoked,
}

impl TokenId {
    fn checksum(self) -> u16 {
        let bytes = self.0.to_be_bytes();
        // Any one wrong digit changes this sum.
        let add =
            |sum: u16, part: &[u8; 2]| sum.wrapping_mul(31).wrapping_add(u16::from_be_bytes(*part));
        bytes.as_chunks().0.iter().fold(0x746f, add)
    }
}

impl fmt::Display for TokenId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:016x}{:04x}", self.0, self.checksum())
    }
}

impl FromStr for TokenId {
    type Err = TokenRefusal;

    fn from_str(text: &str) -> Result<Self, TokenRefusal> {
        let parse = || {
            let is_hex = text.len() == 20 && text.bytes().all(|byte| byte.is_ascii_hexdigit());
            let (id, checksum) = is_hex.then(|| text.split_at(16))?;
            let id = Self(u64::from_str_radix(id, 16).ok()?);
            (u16::from_str_radix(checksum, 16) == Ok(id.checksum())).then_some(id)
        };
        parse().ok_or(TokenRefusal::Malformed)
    }
}

impl Secret {
    /// The start of every token, by which secret scanners can find one.
    pub const PREFIX: &str = "tombolo_";

    /// Makes a secret from random numbers.
    pub fn new(id: TokenId, bits: [u8; 32]) -> Self {
        Self { id, bits: bits.into(), hash: blake3::hash(&bits) }
    }

    /// Returns the token's id.
    pub fn id(&self) -> TokenId {
        self.id
    }

    /// Returns the hash that regions keep.
    pub fn hash(&self) -> blake3::Hash {
        self.hash
    }

    /// Returns the text for the token's holder.
    pub fn reveal(&self) -> String {
        format!("{}{}_{}", Self::PREFIX, self.id, self.bits.to_hex())
    }
}

impl FromStr for Secret {
    type Err = TokenRefusal;

    fn from_str(text: &str) -> Result<Self, TokenRefusal> {
        let parts = text.strip_prefix(Self::PREFIX).and_then(|rest| rest.split_once('_'));
        let (id, bits) = parts.ok_or(TokenRefusal::Malformed)?;
        let bits = blake3::Hash::from_hex(bits).map_err(|_| TokenRefusal::Malformed)?;
        Ok(Self::new(id.parse()?, bits.into()))
    }
}

impl fmt::Debug for Secret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Secret({})", self.id)
    }
}

impl Token {
    /// Returns the revocation of `id`.
    pub fn revocation(id: TokenId) -> Self {
        Self { id, expires_at_ms: None, issued: None }
    }

    /// Merges two records of one token. A revocation wins, and so does the earlier end.
    #[must_use]
    pub fn join(&self, other: &Self) -> Self {
        // Two contents under one id would be a collision. Neither is honoured then.
        let issued = self.issued.clone().filter(|_| self.issued == other.issued);
        let expires_at_ms = self.expires_at_ms.into_iter().chain(other.expires_at_ms).min();
        Self { id: self.id, expires_at_ms, issued }
    }

    /// Returns an upper bound on the stored size of its grants.
    pub(super) fn grant_bytes(&self) -> usize {
        self.issued.as_ref().map_or(0, |issued| {
            let grants = &issued.principal.grants;
            grants.bytes() + GRANT_BYTES * grants.as_slice().len()
        })
    }

    /// Returns true if the token's time has ended at `now_ms`.
    pub fn has_expired(&self, now_ms: u64) -> bool {
        self.expires_at_ms.is_some_and(|end_ms| end_ms <= now_ms)
    }

    /// Returns the principal that `secret` proves at `now_ms`.
    pub fn check(&self, secret: &Secret, now_ms: u64) -> Result<&Arc<Principal>, TokenRefusal> {
        let issued = self.issued.as_ref().ok_or(TokenRefusal::Revoked)?;
        if secret.hash() != issued.hash {
            return Err(TokenRefusal::Unknown);
        }
        if self.has_expired(now_ms) { Err(TokenRefusal::Expired) } else { Ok(&issued.principal) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_secret_is_read_back_and_never_debugged() {
        let secret = Secret::new(TokenId(0xfeed), [0xab; 32]);
        let text = secret.reveal();
        assert_eq!(text, format!("tombolo_{}_{}", secret.id(), "ab".repeat(32)));
        assert_eq!(text.parse::<Secret>().unwrap().hash(), secret.hash());
        assert_eq!(text.len(), 93);
        assert!(!format!("{secret:?}").contains("abab"));
        for end in 0..text.len() {
            assert_eq!(text[..end].parse::<Secret>().err(), Some(TokenRefusal::Malformed));
        }
    }

    #[test]
    fn an_id_with_one_wrong_digit_is_refused() {
        let text = TokenId(0x0123_4567_89ab_cdef).to_string();
        assert_eq!(text.parse(), Ok(TokenId(0x0123_4567_89ab_cdef)));
        for at in 0..text.len() {
            for digit in "0123456789abcdef+é".chars() {
                let typed = format!("{}{digit}{}", &text[..at], &text[at + 1..]);
                assert_eq!(typed.parse::<TokenId>().is_ok(), typed == text, "{typed}");
            }
        }
    }
}
