//! The settings of a new cluster carry its first token, as the record that regions store.
//!
//! All regions must derive equal records, or the token set would take them for a collision. So the text also
//! holds the time and the region of issue.

use std::sync::Arc;

use tombolo_causality::RegionId;
use tombolo_replication::access::{
    Grants, Issued, Principal, RequestLimits, Secret, Token, TokenId,
};

use super::field::Field;
use super::raw::RawSetting;
use super::reference::Unit;

/// The record of a token that may do everything. It holds no secret.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FirstToken {
    id: TokenId,
    hash: blake3::Hash,
    at_ms: u64,
    region: RegionId,
}

impl FirstToken {
    /// The holder's name in the audit log.
    const NAME: &str = "first";

    /// Makes the record of `secret`, issued at `at_ms` in the name of `region`.
    pub fn new(secret: &Secret, at_ms: u64, region: RegionId) -> Self {
        Self { id: secret.id(), hash: secret.hash(), at_ms, region }
    }

    /// Returns the value of the setting.
    pub fn text(&self) -> String {
        format!("{}:{}:{}:{}", self.id, self.hash, self.at_ms, self.region)
    }

    /// Returns the token.
    pub fn token(&self) -> Token {
        let Self { id, hash, at_ms, region } = *self;
        let name = Self::NAME.to_owned();
        let limits = RequestLimits::default();
        let principal =
            Arc::new(Principal { id: id.to_string(), name, grants: Grants::ALL, limits });
        let issued = Some(Issued { hash: hash.into(), at_ms, region, principal });
        Token { id, expires_at_ms: None, issued }
    }

    fn parse(text: &str) -> Option<Self> {
        let mut parts = text.splitn(4, ':');
        Some(Self {
            id: parts.next()?.parse().ok()?,
            hash: parts.next()?.parse().ok()?,
            at_ms: parts.next()?.parse().ok()?,
            region: parts.next()?.parse().ok()?,
        })
    }
}

impl Field for Option<FirstToken> {
    fn parse(raw: &RawSetting<'_>, _: Unit) -> Option<Self> {
        let text = raw.text()?;
        if text.is_empty() { Some(None) } else { FirstToken::parse(text).map(Some) }
    }

    fn value(&self, _: Unit) -> toml::Value {
        self.as_ref().map(FirstToken::text).unwrap_or_default().into()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_text_admits_its_secret_and_no_other() {
        let [secret, other] = [7, 8].map(|byte| Secret::new(TokenId(1), [byte; 32]));
        let text = FirstToken::new(&secret, 5, "a".parse().unwrap()).text();
        let token = FirstToken::parse(&text).unwrap().token();
        assert_eq!(token.check(&secret, u64::MAX).unwrap().grants, Grants::ALL);
        assert!(token.check(&other, 0).is_err());
        for damaged in [&text[1..], &text[..text.len() - 2], &format!("{text}:b"), &secret.reveal()]
        {
            assert_eq!(FirstToken::parse(damaged), None, "{damaged}");
        }
    }
}
