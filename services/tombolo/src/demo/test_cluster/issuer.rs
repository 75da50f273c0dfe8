//! The identity provider of a test cluster. Its private key exists only in this process.

use std::path::{Path, PathBuf};
use std::time::{Duration, UNIX_EPOCH};

use anyhow::{anyhow, ensure};
use base64::Engine as _;
use base64::prelude::BASE64_URL_SAFE_NO_PAD as BASE64;
use ring::rand::SystemRandom;
use ring::signature::{ECDSA_P256_SHA256_FIXED_SIGNING as ES256, EcdsaKeyPair, KeyPair as _};
use serde_json::{Map, Value, json};
use tombolo_settings::{Jwt, JwtAlgorithm, KeySource};

const NAME: &str = "tombolo-test";
const LIFETIME: Duration = Duration::from_hours(1);

#[derive(Debug)]
pub(super) struct Issuer {
    key: EcdsaKeyPair,
    jwks_file: PathBuf,
}

impl Issuer {
    /// Makes a key, and writes its public half into `folder`.
    pub(super) fn create(folder: &Path) -> anyhow::Result<Self> {
        let random = SystemRandom::new();
        let document = EcdsaKeyPair::generate_pkcs8(&ES256, &random)
            .map_err(|error| anyhow!("cannot make a key: {error}"))?;
        let key = EcdsaKeyPair::from_pkcs8(&ES256, document.as_ref(), &random)
            .map_err(|error| anyhow!("cannot read the new key: {error}"))?;
        // An uncompressed point is a tag and two coordinates (SEC 1, 2.3.3).
        let (x, y) = key.public_key().as_ref()[1..].split_at(32);
        let jwk =
            json!({"kty": "EC", "crv": "P-256", "x": BASE64.encode(x), "y": BASE64.encode(y)});
        let jwks_file = folder.join("jwks.json");
        std::fs::write(&jwks_file, json!({"keys": [jwk]}).to_string())?;
        Ok(Self { key, jwks_file })
    }

    /// Makes a region trust this issuer.
    pub(super) fn configure(&self, settings: &mut Jwt) {
        settings.jwks = KeySource::File(self.jwks_file.clone());
        settings.issuer = NAME.into();
        settings.audience = NAME.into();
    }

    /// Signs `claims`. Adds an expiry, and the issuer and audience of `settings`, unless they are given.
    pub(super) fn sign(
        &self,
        mut claims: Map<String, Value>,
        settings: &Jwt,
    ) -> anyhow::Result<String> {
        ensure!(
            settings.jwks == KeySource::File(self.jwks_file.clone()),
            "signing a JWT needs the option tokens, and settings without jwt.jwks"
        );
        ensure!(
            settings.algorithms.contains(&JwtAlgorithm::Es256),
            "signing a JWT needs ES256 in jwt.algorithms"
        );
        let expiry = UNIX_EPOCH.elapsed()? + LIFETIME;
        claims.entry("iss").or_insert(json!(settings.issuer.0.first()));
        claims.entry("aud").or_insert(json!(settings.audience.0.first()));
        claims.entry("exp").or_insert(json!(expiry.as_secs()));
        let header = BASE64.encode(r#"{"alg":"ES256","typ":"JWT"}"#);
        let message = format!("{header}.{}", BASE64.encode(Value::Object(claims).to_string()));
        let signature = self.key.sign(&SystemRandom::new(), message.as_bytes());
        let signature = signature.map_err(|error| anyhow!("cannot sign the JWT: {error}"))?;
        Ok(format!("{message}.{}", BASE64.encode(signature)))
    }
}
