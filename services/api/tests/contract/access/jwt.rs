//! These tests cover JWTs of an identity provider that publishes its keys at a URL.

use std::io::{BufRead as _, BufReader, Write as _};
use std::net::TcpListener;
use std::sync::{Arc, Mutex};
use std::thread;

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD as BASE64;
use ring::rand::SystemRandom;
use ring::signature::{ECDSA_P256_SHA256_FIXED_SIGNING as ES256, EcdsaKeyPair, KeyPair as _};
use serde_json::{Value, json};

use super::Secured;
use crate::support::refused;

struct SigningKey(EcdsaKeyPair, &'static str);

impl SigningKey {
    fn new(kid: &'static str) -> Self {
        let random = SystemRandom::new();
        let pkcs8 = EcdsaKeyPair::generate_pkcs8(&ES256, &random).unwrap();
        Self(EcdsaKeyPair::from_pkcs8(&ES256, pkcs8.as_ref(), &random).unwrap(), kid)
    }

    fn jwks(&self) -> String {
        let (x, y) = self.0.public_key().as_ref()[1..].split_at(32);
        let (x, y) = (BASE64.encode(x), BASE64.encode(y));
        json!({"keys": [{"kty": "EC", "crv": "P-256", "kid": self.1, "x": x, "y": y}]}).to_string()
    }

    /// Signs a valid JWT of `al`, in which `changes` replace claims and fields of the header. Null removes one.
    fn sign(&self, changes: &Value) -> String {
        let header = json!({"alg": "ES256", "kid": self.1});
        let claims = json!({"iss": "idp", "aud": "tombolo", "sub": "al", "scope": "read write",
            "nbf": 1, "exp": 1_u64 << 40});
        let parts = [header, claims].map(|mut part| {
            part.as_object_mut().unwrap().retain(|name, value| {
                *value = changes.get(name).unwrap_or(value).clone();
                !value.is_null()
            });
            BASE64.encode(part.to_string())
        });
        let signature = self.0.sign(&SystemRandom::new(), parts.join(".").as_bytes()).unwrap();
        format!("{}.{}", parts.join("."), BASE64.encode(signature))
    }
}

/// Starts a region and a provider that answers with the returned text.
async fn start(published: String) -> (Secured, Arc<Mutex<String>>) {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let url = format!("http://{}/jwks", listener.local_addr().unwrap());
    let published = Arc::new(Mutex::new(published));
    let served = Arc::clone(&published);
    thread::spawn(move || {
        for mut stream in listener.incoming().flatten() {
            BufReader::new(&stream).lines().map_while(Result::ok).find(String::is_empty);
            write!(
                stream,
                "HTTP/1.1 200 OK\r\nConnection: close\r\n\r\n{}",
                served.lock().unwrap()
            )
            .ok();
        }
    });
    let secured = Secured::start_with(|settings| {
        settings.jwt.jwks = url.parse().unwrap();
        (settings.jwt.issuer, settings.jwt.audience) = ("idp".to_owned(), "tombolo".to_owned());
        settings.jwt.key_prefix = "{sub}:".parse().unwrap();
    });
    (secured.await, published)
}

#[actix_rt::test]
async fn claims_decide_what_a_jwt_may_do() {
    let key = SigningKey::new("one");
    let (secured, _) = start(key.jwks()).await;
    for (changes, path, status) in [
        (json!({}), "/v1/tables/reg/items/al:1", 201),
        (json!({"aud": ["other", "tombolo"], "kid": null}), "/v1/tables/reg/items/al:2", 201),
        (json!({"sub": "bo"}), "/v1/tables/reg/items/al:1", 403),
        (json!({"scope": "read"}), "/v1/tables/reg/items/al:1", 403),
        (json!({"scope": "administer"}), "/v1/tables/new", 403),
    ] {
        let reply = secured.anonymous().bearing(&key.sign(&changes)).send("PUT", path, "1").await;
        assert_eq!(reply.status, status, "{changes}: {}", reply.text());
    }
    secured.stop().await;
}

#[actix_rt::test]
async fn a_jwt_is_refused_with_its_fault() {
    let key = SigningKey::new("one");
    let (secured, _) = start(key.jwks()).await;
    let faults = [
        (json!({"alg": "none"}), "unsigned"),
        (json!({"alg": "HS256"}), "algorithm"),
        (json!({"aud": "other"}), "another audience"),
        (json!({"iss": "other"}), "another issuer"),
        (json!({"exp": 2}), "expired"),
        (json!({"nbf": 1_u64 << 39}), "not valid yet"),
        (json!({"exp": null}), "lacks"),
        (json!({"aud": null}), "lacks"),
        (json!({"scope": "s".repeat(16 << 10)}), "malformed"),
    ];
    let forged = (SigningKey::new("one").sign(&json!({})), "wrong signature");
    for (jwt, fault) in
        faults.map(|(changes, fault)| (key.sign(&changes), fault)).into_iter().chain([forged])
    {
        let reply = secured.anonymous().bearing(&jwt).get("/v1/tables").await;
        assert_eq!(reply.refusal(), refused(401, "unauthenticated"), "{fault}");
        assert!(reply.text().contains(fault), "{fault}: {}", reply.text());
    }
    secured.stop().await;
}

#[actix_rt::test]
async fn a_provider_may_come_up_late_and_rotate_its_keys() {
    let (secured, published) = start("down".to_owned()).await;
    let list = async |key: &SigningKey| {
        secured.anonymous().bearing(&key.sign(&json!({}))).get("/v1/tables").await
    };
    let old = SigningKey::new("old");
    let new = SigningKey::new("new");
    assert_eq!(list(&old).await.refusal(), refused(503, "jwks_unavailable"));
    for key in [&old, &new] {
        *published.lock().unwrap() = key.jwks();
        // A reading that began earlier may answer the first request.
        assert!(list(key).await.status == 200 || list(key).await.status == 200);
    }
    assert_eq!(list(&old).await.status, 401);
    secured.stop().await;
}
