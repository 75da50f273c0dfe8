//! A key set is a JWKS (RFC 7517), or an object of certificates by `kid`, as Firebase publishes it.
//!
//! A key that cannot be used is skipped, and spoils no other. No message quotes more of the set than a `kid`,
//! because a wrong file could hold a private key.

use std::collections::BTreeSet;

use jsonwebtoken::{Algorithm, DecodingKey, Header};
use serde_json::Value;
use tombolo_settings::JwtAlgorithm;

use super::public_key::{KeyFault, PEM_START, PublicKey};

/// The largest key set.
pub(super) const JWKS_BYTES_MAX: u64 = 1 << 20;
/// The most skipped keys of one set that are named.
const SKIPPED_NAMED_MAX: usize = 64;
/// The part of a `kid` that a warning shows.
const KID_EXCERPT_CHARS: usize = 100;

/// The public keys of an identity provider.
#[derive(Debug, Default)]
pub struct KeySet {
    /// Each usable key with its `kid`.
    pub(super) keys: Vec<(Option<String>, PublicKey)>,
    /// The skipped keys, each as its name and its fault.
    pub skipped: BTreeSet<String>,
}

/// The reason why a text is no key set.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum KeySetError {
    /// It exceeds the limit.
    #[error("it is longer than {JWKS_BYTES_MAX} bytes")]
    TooLong,
    /// It ends early, like a file that is being written.
    #[error("it is not a JSON Web Key Set: it is empty or cut short")]
    Incomplete,
    /// It is a web page, such as a proxy's login.
    #[error("it is not a JSON Web Key Set, but HTML or XML")]
    Markup,
    /// It is the document that names the key set.
    #[error("it is not a JSON Web Key Set, but a discovery document; use the URL in its jwks_uri")]
    Discovery,
    /// The text is no key set for any other reason.
    #[error("it is not a JSON Web Key Set")]
    Other,
}

impl KeySet {
    /// Keeps the keys of `text` that can verify one of `algorithms`. There may be none.
    pub fn parse(text: &[u8], algorithms: &[JwtAlgorithm]) -> Result<Self, KeySetError> {
        let document = document(text)?;
        let listed = library_algorithms(algorithms);
        let mut set = Self::default();
        let mut add = |index: usize, kid: Option<&str>, key: Result<PublicKey, KeyFault>| match key
        {
            Ok(key) if key.algorithms.iter().any(|algorithm| listed.contains(algorithm)) => {
                set.keys.push((kid.map(str::to_owned), key));
            }
            Ok(key) => set.skip(index, kid, KeyFault::Unlisted(key.algorithms[0])),
            Err(fault) => set.skip(index, kid, fault),
        };
        let is_pem = |value: &Value| value.as_str().is_some_and(|text| text.contains(PEM_START));
        if let Some(keys) = document["keys"].as_array() {
            for (index, jwk) in keys.iter().enumerate() {
                add(index, jwk["kid"].as_str(), PublicKey::from_jwk(jwk));
            }
        } else if let Some(all) = document.as_object().filter(|all| all.values().any(is_pem)) {
            for (index, (kid, pem)) in all.iter().enumerate() {
                add(
                    index,
                    Some(kid),
                    PublicKey::from_certificate(pem.as_str().unwrap_or_default()),
                );
            }
        } else if document["jwks_uri"].is_string() {
            return Err(KeySetError::Discovery);
        } else {
            return Err(KeySetError::Other);
        }
        Ok(set)
    }

    fn skip(&mut self, index: usize, kid: Option<&str>, fault: KeyFault) {
        self.skipped.insert(match kid {
            _ if self.skipped.len() >= SKIPPED_NAMED_MAX => "further keys".to_owned(),
            Some(kid) => {
                let excerpt: String = kid.chars().take(KID_EXCERPT_CHARS).collect();
                format!("the key {excerpt:?}: {fault}")
            }
            None => format!("key number {}, which has no kid: {fault}", index + 1),
        });
    }

    /// Returns true if `header` has the `kid` of a key for its algorithm.
    pub(crate) fn has_named_key(&self, header: &Header) -> bool {
        header.kid.is_some() && self.of_algorithm(header.alg).any(|(kid, _)| *kid == header.kid)
    }

    /// Returns the keys that may have signed a JWT with `header`. A key without a `kid` stands in for a missing one.
    pub(crate) fn candidates(&self, header: &Header) -> impl Iterator<Item = &DecodingKey> {
        let wanted = header.kid.as_ref().filter(|_| self.has_named_key(header));
        self.of_algorithm(header.alg)
            .filter(move |(kid, _)| header.kid.is_none() || kid.as_ref() == wanted)
            .map(|(_, key)| &key.decoding)
    }

    fn of_algorithm(
        &self,
        algorithm: Algorithm,
    ) -> impl Iterator<Item = &(Option<String>, PublicKey)> {
        self.keys.iter().filter(move |(_, key)| key.algorithms.contains(&algorithm))
    }
}

pub(crate) fn library_algorithms(algorithms: &[JwtAlgorithm]) -> Vec<Algorithm> {
    algorithms.iter().filter_map(|algorithm| algorithm.as_str().parse().ok()).collect()
}

fn document(text: &[u8]) -> Result<Value, KeySetError> {
    if text.len() as u64 > JWKS_BYTES_MAX {
        return Err(KeySetError::TooLong);
    }
    let text = text.strip_prefix(b"\xef\xbb\xbf").unwrap_or(text).trim_ascii();
    if text.starts_with(b"<") {
        return Err(KeySetError::Markup);
    }
    serde_json::from_slice(text)
        .map_err(|error| if error.is_eof() { KeySetError::Incomplete } else { KeySetError::Other })
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    /// Each type of key in several spellings. Equal keys have one `kid`.
    const SPELLINGS: &[u8] = include_bytes!("../../../tests/keys/spellings.json");

    fn parse(keys: &[Value]) -> KeySet {
        let text = json!({"keys": keys}).to_string();
        KeySet::parse(text.as_bytes(), &[JwtAlgorithm::Rs256, JwtAlgorithm::Es256]).unwrap()
    }

    #[test]
    fn every_spelling_of_a_key_gives_the_same_key() {
        use JwtAlgorithm::{EdDsa, Es256, Es384, Rs256};
        use jsonwebtoken::DecodingKeyKind::{RsaModulusExponent, SecretOrDer};
        let set = KeySet::parse(SPELLINGS, &[Rs256, Es256, Es384, EdDsa]).unwrap();
        assert_eq!(set.skipped, BTreeSet::new());
        let numbers = set.keys.iter().map(|(_, key)| match key.decoding.kind() {
            RsaModulusExponent { n, e } => vec![n, e],
            SecretOrDer(point) => vec![point],
        });
        assert_eq!((set.keys.len(), numbers.collect::<BTreeSet<_>>().len()), (10, 4));
    }

    #[test]
    fn only_public_signing_keys_are_kept() {
        let good = json!({"kid": "k", "kty": "RSA", "n": "_".repeat(344), "e": "AQAB"});
        for (changes, fault) in [
            (json!({"use": "enc"}), KeyFault::Encryption),
            (json!({"alg": "RSA-OAEP-256"}), KeyFault::Encryption),
            (json!({"key_ops": ["wrapKey"]}), KeyFault::Encryption),
            (json!({"kty": "oct"}), KeyFault::Secret),
            (json!({"kty": "AKP"}), KeyFault::UnknownType),
            (json!({"kty": "EC", "crv": "P-521"}), KeyFault::UnknownType),
            (json!({"kty": "EC", "crv": "P-256", "x": "AQ", "y": "AQ"}), KeyFault::Point),
            (json!({"n": "_".repeat(256)}), KeyFault::Size(1536)),
            (json!({"n": "!"}), KeyFault::Member("n")),
            (json!({"e": "AQ"}), KeyFault::Member("e")),
            (json!({"n": null, "x5c": ["AQAB"]}), KeyFault::Certificate),
            (
                json!({"kty": "OKP", "crv": "Ed25519", "x": "E".repeat(43)}),
                KeyFault::Unlisted(Algorithm::EdDSA),
            ),
        ] {
            let mut bad = good.clone();
            bad.as_object_mut().unwrap().extend(changes.as_object().unwrap().clone());
            let set = parse(&[bad, good.clone()]);
            assert_eq!(set.keys.len(), 1, "{changes}");
            assert_eq!(set.skipped, [format!("the key \"k\": {fault}")].into());
        }
    }

    #[test]
    fn only_the_first_skipped_keys_are_named() {
        let skipped = parse(&vec![json!(7); 1_000]).skipped;
        assert_eq!(skipped.len(), SKIPPED_NAMED_MAX + 1);
        assert!(
            skipped.contains("key number 1, which has no kid: its `kty` is missing or malformed")
        );
    }

    #[test]
    fn a_text_that_is_no_key_set_is_refused_with_its_kind() {
        let long = " ".repeat(usize::try_from(JWKS_BYTES_MAX).unwrap() + 1);
        for (text, error) in [
            ("", KeySetError::Incomplete),
            (r#"{"keys":[{"kty":"R"#, KeySetError::Incomplete),
            ("\n<html>", KeySetError::Markup),
            (r#"{"jwks_uri":"https://id.example/keys"}"#, KeySetError::Discovery),
            (r#"{"keys":"sesame"}"#, KeySetError::Other),
            (&long, KeySetError::TooLong),
        ] {
            assert_eq!(KeySet::parse(text.as_bytes(), &[]).unwrap_err(), error);
        }
    }
}
