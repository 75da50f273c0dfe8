//! These tests cover JWTs of an identity provider that publishes its keys at a URL.

mod providers;

use std::io::{BufRead as _, BufReader, Write as _};
use std::net::TcpListener;
use std::sync::Arc;
use std::thread;
use std::time::{Duration, UNIX_EPOCH};

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD as BASE64;
use futures_util::future::join_all;
use parking_lot::Mutex;
use ring::rand::SystemRandom;
use ring::signature::{ECDSA_P256_SHA256_FIXED_SIGNING as ES256, EcdsaKeyPair, KeyPair as _};
use serde_json::{Value, json};
use tombolo_settings::{KeySource, Settings};

use super::Secured;
use super::kept::sleep_past;
use crate::http2::offer_tls;
use crate::support::refused;

struct SigningKey(EcdsaKeyPair, &'static str);

impl SigningKey {
    fn new(kid: &'static str) -> Self {
        let random = SystemRandom::new();
        let pkcs8 = EcdsaKeyPair::generate_pkcs8(&ES256, &random).unwrap();
        Self(EcdsaKeyPair::from_pkcs8(&ES256, pkcs8.as_ref(), &random).unwrap(), kid)
    }

    fn jwks(&self) -> String {
        json!({"keys": [self.jwk()]}).to_string()
    }

    fn jwk(&self) -> Value {
        let (x, y) = self.0.public_key().as_ref()[1..].split_at(32);
        let (x, y) = (BASE64.encode(x), BASE64.encode(y));
        json!({"kty": "EC", "crv": "P-256", "kid": self.1, "x": x, "y": y})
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
        self.sign_message(&parts.join("."))
    }

    fn sign_message(&self, message: &str) -> String {
        let signature = self.0.sign(&SystemRandom::new(), message.as_bytes()).unwrap();
        format!("{message}.{}", BASE64.encode(signature))
    }
}

/// Starts a provider that answers with the returned text. One that begins with `HTTP` has its own head.
fn publish(published: String) -> (KeySource, Arc<Mutex<String>>) {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let url = format!("http://{}/jwks", listener.local_addr().unwrap());
    let published = Arc::new(Mutex::new(published));
    let served = Arc::clone(&published);
    thread::spawn(move || {
        for mut stream in listener.incoming().flatten() {
            BufReader::new(&stream).lines().map_while(Result::ok).find(String::is_empty);
            let text = served.lock().clone();
            let head = if text.starts_with("HTTP") {
                ""
            } else {
                "HTTP/1.1 200 OK\r\nConnection: close\r\n\r\n"
            };
            write!(stream, "{head}{text}").ok();
        }
    });
    (url.parse().unwrap(), published)
}

/// Starts a region and its provider.
async fn start(published: String) -> (Secured, Arc<Mutex<String>>) {
    start_with(published, |_| {}).await
}

async fn start_with(
    published: String,
    set: impl FnOnce(&mut Settings),
) -> (Secured, Arc<Mutex<String>>) {
    let (source, published) = publish(published);
    let secured = Secured::start_with(|settings| {
        settings.jwt.jwks = source;
        settings.jwt.issuer = "idp".into();
        settings.jwt.audience = "tombolo".into();
        settings.jwt.key_prefix = "{sub}:".parse().unwrap();
        set(settings);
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
        (json!({"scope": "s".repeat(16 << 10)}), "too long"),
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
        *published.lock() = key.jwks();
        // A reading that began earlier may fail the first request.
        assert!(list(key).await.status == 200 || list(key).await.status == 200);
    }
    assert_eq!(list(&old).await.status, 401);
    secured.stop().await;
}

#[actix_rt::test]
async fn a_jwt_of_a_withdrawn_key_does_nothing_more_on_its_connections() {
    let [old, new] = ["old", "new"].map(SigningKey::new);
    let authority = tempfile::tempdir().unwrap();
    let (secured, published) = start_with(old.jwks(), |it| offer_tls(it, &authority)).await;
    let jwt = old.sign(&json!({}));
    let sets = secured.use_on_connections(&authority, &jwt).await.unwrap();
    *published.lock() = new.jwks();
    // A JWT of the new key makes the region read the keys again.
    let other = secured.anonymous().bearing(&new.sign(&json!({})));
    assert_eq!(other.get("/v1/tables").await.status, 200);
    secured.assert_ended(sets, &jwt).await;
    secured.stop().await;
}

#[actix_rt::test]
async fn an_expired_jwt_does_nothing_more_on_its_connections() {
    let key = SigningKey::new("one");
    let authority = tempfile::tempdir().unwrap();
    let (secured, _) = start_with(key.jwks(), |it| offer_tls(it, &authority)).await;
    // On a slow machine a JWT may expire before it is used. The next one lasts longer.
    for lifetime_s in (1..).map(|nth| 1 << nth) {
        let end_s = UNIX_EPOCH.elapsed().unwrap().as_secs() + lifetime_s;
        let jwt = key.sign(&json!({"exp": end_s}));
        if let Some(sets) = secured.use_on_connections(&authority, &jwt).await {
            sleep_past(UNIX_EPOCH + Duration::from_secs(end_s)).await;
            secured.assert_ended(sets, &jwt).await;
            break;
        }
        assert!(lifetime_s < 30, "a valid JWT was refused");
    }
    secured.stop().await;
}

#[actix_rt::test]
async fn keys_may_share_a_kid_or_have_none() {
    let keys = ["same", "same", "unpublished"].map(SigningKey::new);
    let mut published = keys.each_ref().map(SigningKey::jwk);
    published[2]["kid"].take();
    let (secured, _) = start(json!({"keys": published}).to_string()).await;
    for key in keys {
        let reply = secured.anonymous().bearing(&key.sign(&json!({}))).get("/v1/tables").await;
        assert_eq!(reply.status, 200, "{}", reply.text());
    }
    secured.stop().await;
}

#[actix_rt::test]
async fn a_jwt_of_a_new_key_gets_503_while_the_set_cannot_be_read() {
    let outages = [
        ("HTTP/1.1 503 Down\r\nContent-Length: 0\r\n\r\n", "503"),
        ("HTTP/1.1 302 Found\r\nLocation: /new\r\nContent-Length: 0\r\n\r\n", "redirects"),
        (r#"{"keys":[]}"#, "no usable key"),
    ];
    let trials = outages.map(|(answer, cause)| async move {
        let old = SigningKey::new("old");
        let (secured, published) = start(old.jwks()).await;
        let list = async |jwt: &str| secured.anonymous().bearing(jwt).get("/v1/tables").await;
        assert_eq!(list(&old.sign(&json!({}))).await.status, 200);

        answer.clone_into(&mut published.lock());
        let new =
            [json!({}), json!({"kid": null})].map(|changes| SigningKey::new("new").sign(&changes));
        for reply in join_all(new.iter().map(|jwt| list(jwt))).await {
            assert_eq!(reply.refusal(), refused(503, "jwks_unavailable"), "{cause}");
            assert!(reply.header("retry-after").is_some());
        }
        assert_eq!(list(&old.sign(&json!({}))).await.status, 200);
        assert_eq!(list(&SigningKey::new("old").sign(&json!({}))).await.status, 401);
        let region = secured.root.get("/v1/region").await.json();
        assert!(
            region["security"]["jwks"]["failure"].as_str().unwrap().contains(cause),
            "{region}"
        );
        secured.stop().await;
    });
    join_all(trials).await;
}
