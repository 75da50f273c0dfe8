//! This module encodes principals, the file of tokens, and the exchange of tokens between regions.
//!
//! The exchange travels as the body of a forwarded request, as a probe does. No format holds a secret.

mod grants;

use core::num::NonZeroU32;
use std::sync::Arc;

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use tombolo_causality::RegionId;
use tombolo_replication::access::{
    Issued, Principal, RequestLimits, Token, TokenCursor, TokenId, TokenPage,
};

use self::grants::GrantsV1;
use crate::envelope::{append, collect_exact, decode_exact, strip_version};
use crate::rules::{FormatViolation, require};
use crate::{DecodeError, EncodeError};

const VERSION: u8 = 1;
const PRINCIPAL: &str = "principal";
const FILE: &str = "file of tokens";
const REQUEST: &str = "token request";
const REPLY: &str = "token reply";

/// The header in which a forwarded HTTP request carries its principal. Only peers are believed.
pub const PRINCIPAL_HEADER: &str = "tombolo-principal";

/// Id, name, grants, and the limits on rate and connections.
pub(crate) type PrincipalV1<'a> =
    (&'a str, &'a str, GrantsV1<'a>, Option<NonZeroU32>, Option<NonZeroU32>);

/// Id and end; unless it is revoked also hash, time and region of its issue, and principal.
type TokenV1<'a> = (u64, Option<u64>, Option<([u8; 32], u64, RegionId, PrincipalV1<'a>)>);

/// The tokens that a directory holds.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct TokenFile {
    /// True if revocations may be missing, as in a backup.
    pub is_outdated: bool,
    /// The records.
    pub tokens: Vec<Token>,
}

/// A request in the exchange of tokens.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum TokenRequest {
    /// Asks for the records after a position. The answer is a [`TokenReply`].
    Pull(TokenCursor),
    /// Delivers a record that has just changed. The answer is empty.
    Push(Token),
}

/// The answer to [`TokenRequest::Pull`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TokenReply {
    /// The random number of the answering process.
    pub process: u64,
    /// True if the answering region may lack revocations.
    pub is_outdated: bool,
    /// The records.
    pub page: TokenPage,
}

/// Encodes the value of [`PRINCIPAL_HEADER`].
pub fn encode_principal(principal: &Principal) -> Result<String, EncodeError> {
    Ok(URL_SAFE_NO_PAD.encode(append(PRINCIPAL, vec![VERSION], &principal_to_wire(principal)?)?))
}

/// The inverse of [`encode_principal`].
pub fn decode_principal(text: &str) -> Result<Principal, DecodeError> {
    let bytes = URL_SAFE_NO_PAD.decode(text);
    let bytes = bytes.map_err(|_| DecodeError::Malformed { what: PRINCIPAL })?;
    principal_from_wire(decode_exact(PRINCIPAL, strip_version(PRINCIPAL, VERSION, &bytes)?)?)
}

impl TokenFile {
    /// Encodes the file, with a checksum.
    pub fn encode(&self) -> Result<Vec<u8>, EncodeError> {
        let tokens = collect_exact(self.tokens.iter().map(token_to_wire))?;
        let mut out = append(FILE, vec![VERSION], &(self.is_outdated, tokens))?;
        out.extend(crc32c::crc32c(&out).to_le_bytes());
        Ok(out)
    }

    /// The inverse of [`Self::encode`].
    pub fn decode(bytes: &[u8]) -> Result<Self, DecodeError> {
        let (content, checksum) = bytes.split_last_chunk().ok_or(DecodeError::EndsEarly)?;
        require(FILE, crc32c::crc32c(content) == u32::from_le_bytes(*checksum))?;
        let (is_outdated, tokens) = decode_exact(FILE, strip_version(FILE, VERSION, content)?)?;
        Ok(Self { is_outdated, tokens: tokens_from_wire(tokens)? })
    }
}

impl TokenRequest {
    /// The method of the forwarded request that carries it.
    pub const METHOD: &str = "TOKENS";

    /// Encodes the request.
    pub fn encode(&self) -> Result<Vec<u8>, EncodeError> {
        let wire = match self {
            Self::Pull(cursor) => Ok((cursor.process, cursor.revision)),
            Self::Push(token) => Err(token_to_wire(token)?),
        };
        append(REQUEST, vec![VERSION], &wire)
    }

    /// The inverse of [`Self::encode`].
    pub fn decode(bytes: &[u8]) -> Result<Self, DecodeError> {
        match decode_exact(REQUEST, strip_version(REQUEST, VERSION, bytes)?)? {
            Ok((process, revision)) => Ok(Self::Pull(TokenCursor { process, revision })),
            Err(token) => token_from_wire(token).map(Self::Push),
        }
    }
}

impl TokenReply {
    /// Encodes the reply.
    pub fn encode(&self) -> Result<Vec<u8>, EncodeError> {
        let Self { process, is_outdated, page: TokenPage { tokens, revision, is_last } } = self;
        let tokens = collect_exact(tokens.iter().map(token_to_wire))?;
        append(REPLY, vec![VERSION], &(process, is_outdated, revision, is_last, tokens))
    }

    /// The inverse of [`Self::encode`].
    pub fn decode(bytes: &[u8]) -> Result<Self, DecodeError> {
        let (process, is_outdated, revision, is_last, tokens) =
            decode_exact(REPLY, strip_version(REPLY, VERSION, bytes)?)?;
        let page = TokenPage { tokens: tokens_from_wire(tokens)?, revision, is_last };
        Ok(Self { process, is_outdated, page })
    }
}

pub(crate) fn principal_to_wire(principal: &Principal) -> Result<PrincipalV1<'_>, EncodeError> {
    let Principal { id, name, grants, limits } = principal;
    check_names(id, name)?;
    Ok((id, name, grants::to_wire(grants)?, limits.requests_per_s, limits.connections))
}

pub(crate) fn principal_from_wire(wire: PrincipalV1<'_>) -> Result<Principal, DecodeError> {
    let (id, name, grants, requests_per_s, connections) = wire;
    check_names(id, name)?;
    let grants = grants::from_wire(grants)?;
    let limits = RequestLimits { requests_per_s, connections };
    Ok(Principal { id: id.to_owned(), name: name.to_owned(), grants, limits })
}

fn check_names(id: &str, name: &str) -> Result<(), FormatViolation> {
    require(PRINCIPAL, Principal::is_name(id) && Principal::is_name(name))
}

fn token_to_wire(token: &Token) -> Result<TokenV1<'_>, EncodeError> {
    let issued = token.issued.as_ref().map(|Issued { hash, at_ms, region, principal }| {
        principal_to_wire(principal).map(|principal| (*hash, *at_ms, *region, principal))
    });
    Ok((token.id.0, token.expires_at_ms, issued.transpose()?))
}

fn token_from_wire((id, expires_at_ms, issued): TokenV1<'_>) -> Result<Token, DecodeError> {
    let issued = issued.map(|(hash, at_ms, region, principal)| {
        principal_from_wire(principal).map(|it| Issued {
            hash,
            at_ms,
            region,
            principal: Arc::new(it),
        })
    });
    Ok(Token { id: TokenId(id), expires_at_ms, issued: issued.transpose()? })
}

fn tokens_from_wire(tokens: Vec<TokenV1<'_>>) -> Result<Vec<Token>, DecodeError> {
    tokens.into_iter().map(token_from_wire).collect()
}
