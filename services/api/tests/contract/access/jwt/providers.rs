//! The manual's settings for each identity provider meet tokens and keys of the shape that the provider documents.

use std::path::Path;

use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use ring::rand::SystemRandom;
use ring::signature::{RSA_PKCS1_SHA256, RsaKeyPair};
use serde_json::{Value, json};
use tombolo_settings::{Jwt, Settings};

use super::{BASE64, Secured, SigningKey, publish};
use crate::access::explain::{explain, is_allowed};

const PAGE: &str = include_str!("../../../../../../docs/use-with/identity-providers.md");
const RULES_PAGE: &str = include_str!("../../../../../../docs/build/users.md");
const USER: &str = "7d1c0a52-3f4e-4b6a-9c1d-2e8f5a6b7c90";

// The statuses of a read and a write of the user's own item.
const WRITES: [u16; 2] = [200, 200];
const READS: [u16; 2] = [200, 403];
const NOTHING: [u16; 2] = [403, 403];
const REFUSED: [u16; 2] = [401, 401];

/// Returns the first settings below `heading`.
fn documented(heading: &str) -> Jwt {
    documented_in(PAGE, heading)
}

fn documented_in(page: &str, heading: &str) -> Jwt {
    let (_, section) = page.split_once(&format!("\n## {heading}\n")).unwrap();
    let block = section.split("```").nth(1).unwrap().strip_prefix("toml").unwrap();
    let file = format!("region = {{ name = 'a', data_dir = '/a' }}\nsecurity.tokens = true{block}");
    Settings::parse(&file, Path::new(heading), []).unwrap().jwt
}

/// Replaces members of `object`. Null removes one.
fn changed(object: &Value, changes: &Value) -> Value {
    let mut members = object.as_object().unwrap().clone();
    members.extend(changes.as_object().unwrap().clone());
    members.retain(|_, value| !value.is_null());
    members.into()
}

fn rsa_jwk(changes: &Value) -> Value {
    let set: Value = serde_json::from_str(include_str!("../../../keys/spellings.json")).unwrap();
    let usual = json!({"kid": "k", "use": "sig", "alg": "RS256", "x5c": set["keys"][1]["x5c"]});
    changed(&changed(&set["keys"][0], &usual), changes)
}

fn message(algorithm: &str, claims: &Value) -> String {
    let header = json!({"alg": algorithm, "typ": "JWT", "kid": "k"});
    let claims = changed(claims, &json!({"iat": 1, "exp": 1_u64 << 40}));
    [header, claims].map(|part| BASE64.encode(part.to_string())).join(".")
}

fn rs256(claims: &Value) -> String {
    let pkcs8 = include_str!("../../../keys/rsa.pkcs8.base64").replace('\n', "");
    let key = RsaKeyPair::from_pkcs8(&BASE64_STANDARD.decode(pkcs8).unwrap()).unwrap();
    let message = message("RS256", claims);
    let mut signature = [0; 256];
    key.sign(&RSA_PKCS1_SHA256, &SystemRandom::new(), message.as_bytes(), &mut signature).unwrap();
    format!("{message}.{}", BASE64.encode(signature))
}

/// Checks what each JWT may do with a key below `prefix`, and that none reaches other keys or tables.
async fn check(jwt: Jwt, keys: &Value, prefix: &str, cases: &[(String, [u16; 2])]) {
    let (jwks, _) = publish(keys.to_string());
    let secured =
        Box::pin(Secured::start_with(|settings| settings.jwt = Jwt { jwks, ..jwt })).await;
    secured.root.define("carts", r#"{"type":"register"}"#).await;
    let own = format!("/v1/tables/carts/items/{}1", utf8_percent_encode(prefix, NON_ALPHANUMERIC));
    assert_eq!(secured.root.send("PUT", &own, "1").await.status, 201);
    for (index, (token, statuses)) in cases.iter().enumerate() {
        let user = secured.anonymous().at(secured.running.api).bearing(token);
        let read = user.get(&own).await;
        let write = user.send("PUT", &own, "2").await;
        assert_eq!([read.status, write.status], *statuses, "case {index}: {}", write.text());
        if *statuses != REFUSED {
            assert_eq!(user.get("/v1/tables/carts/items/other:1").await.status, 403);
            assert_eq!(user.get(&own.replace("carts", "reg")).await.status, 403);
        }
    }
    secured.stop().await;
}

#[actix_rt::test]
async fn keycloak_grants_by_the_roles_of_one_client() {
    let sealing = rsa_jwk(&json!({"kid": "e", "use": "enc", "alg": "RSA-OAEP"}));
    let keys = json!({"keys": [sealing, rsa_jwk(&json!({}))]});
    let claims = json!({"iss": "https://id.example/realms/shop", "aud": ["tombolo", "account"],
        "sub": "f:ldap:ann", "typ": "Bearer", "azp": "web", "scope": "openid profile email",
        "realm_access": {"roles": ["offline_access", "editor"]},
        "resource_access": {"tombolo": {"roles": ["editor"]}, "account": {"roles": ["view-profile"]}}});
    let token = |changes| rs256(&changed(&claims, &changes));
    let cases = [
        (rs256(&claims), WRITES),
        (token(json!({"resource_access": {"tombolo": {"roles": ["viewer"]}}})), READS),
        (token(json!({"resource_access": {"wiki": {"roles": ["editor"]}}})), NOTHING),
        (token(json!({"aud": "account"})), REFUSED),
        (token(json!({"typ": "ID"})), REFUSED),
    ];
    check(documented("Keycloak"), &keys, "f:ldap:ann/", &cases).await;
}

#[actix_rt::test]
async fn auth0_grants_by_permissions() {
    let keys = json!({"keys": [rsa_jwk(&json!({}))]});
    let claims = json!({"iss": "https://shop.eu.auth0.com/", "sub": "auth0|65f1", "azp": "web",
        "aud": ["https://api.shop.example", "https://shop.eu.auth0.com/userinfo"],
        "scope": "openid write:carts", "permissions": ["read:carts", "write:carts"],
        "https://shop.example/team": "acme"});
    let token = |changes| rs256(&changed(&claims, &changes));
    let cases = [
        (rs256(&claims), WRITES),
        (token(json!({"permissions": ["read:carts"]})), READS),
        (token(json!({"permissions": []})), NOTHING),
        (token(json!({"aud": "web"})), REFUSED),
    ];
    check(documented("Auth0"), &keys, "auth0|65f1:", &cases).await;
    let key_prefix = "{https://shop.example/team}:".parse().unwrap();
    check(Jwt { key_prefix, ..documented("Auth0") }, &keys, "acme:", &cases).await;
}

#[actix_rt::test]
async fn cognito_names_its_audience_in_client_id() {
    let keys = json!({"keys": [rsa_jwk(&json!({"x5c": null}))]});
    let claims = json!({"iss": "https://cognito-idp.eu-west-1.amazonaws.com/POOL_ID", "sub": USER,
        "client_id": "WEB_CLIENT_ID", "token_use": "access", "version": 2, "username": "ann",
        "scope": "openid shop/read shop/write"});
    let token = |changes| rs256(&changed(&claims, &changes));
    let member =
        |group| token(json!({"scope": "aws.cognito.signin.user.admin", "cognito:groups": [group]}));
    let cases = [
        (rs256(&claims), WRITES),
        (token(json!({"client_id": "MOBILE_CLIENT_ID", "scope": "shop/read wiki/write"})), READS),
        (member("Editors"), WRITES),
        (member("write"), NOTHING),
        (token(json!({"client_id": "other"})), REFUSED),
        (token(json!({"aud": "https://wiki.example"})), REFUSED),
        (token(json!({"aud": []})), REFUSED),
        (token(json!({"aud": 7})), REFUSED),
        (token(json!({"aud": "WEB_CLIENT_ID", "client_id": null, "token_use": "id"})), REFUSED),
    ];
    check(documented("Amazon Cognito"), &keys, &format!("{USER}:"), &cases).await;
}

#[actix_rt::test]
async fn entra_id_grants_by_scopes_and_roles_in_both_versions() {
    let issuer = "https://login.microsoftonline.com/TENANT_ID/v2.0";
    let keys = json!({"keys": [rsa_jwk(&json!({"alg": null, "x5t": "k", "issuer": issuer}))]});
    let claims = json!({"iss": issuer, "aud": "API_CLIENT_ID", "sub": "Hk_p-Z3", "oid": USER, "nbf": 1,
        "tid": "TENANT_ID", "ver": "2.0", "azp": "web", "aio": "A".repeat(500), "scp": "Carts.ReadWrite"});
    let token = |changes| rs256(&changed(&claims, &changes));
    let version_1 = json!({"iss": "https://sts.windows.net/TENANT_ID/", "aud": "api://API_CLIENT_ID",
        "ver": "1.0", "azp": null, "appid": "web"});
    let cases = [
        (rs256(&claims), WRITES),
        (token(version_1), WRITES),
        (token(json!({"groups": vec![USER; 200]})), WRITES),
        (token(json!({"scp": "Orders.Read Carts.Read"})), READS),
        (token(json!({"scp": null, "roles": ["Carts.Service"]})), WRITES),
        (token(json!({"scp": null})), NOTHING),
        (token(json!({"iss": "https://login.microsoftonline.com/OTHER/v2.0"})), REFUSED),
        (token(json!({"aud": "https://graph.microsoft.com"})), REFUSED),
    ];
    check(documented("Microsoft Entra ID"), &keys, &format!("{USER}:"), &cases).await;
}

#[actix_rt::test]
async fn firebase_needs_no_scopes_and_has_two_formats_of_keys() {
    let claims = json!({"iss": "https://securetoken.google.com/PROJECT_ID", "aud": "PROJECT_ID",
        "sub": "kZ3x", "user_id": "kZ3x", "auth_time": 1,
        "firebase": {"identities": {"email": ["ann@shop.example"]}, "sign_in_provider": "password"}});
    let token = |changes| rs256(&changed(&claims, &changes));
    let cases = [
        (rs256(&claims), WRITES),
        (token(json!({"firebase": {"identities": {}, "sign_in_provider": "anonymous"}})), REFUSED),
        (token(json!({"iss": "https://securetoken.google.com/other", "aud": "other"})), REFUSED),
    ];
    let jwk = rsa_jwk(&json!({}));
    let (line, rest) = jwk["x5c"][0].as_str().unwrap().split_at(64);
    let pem = format!("-----BEGIN CERTIFICATE-----\n{line}\n{rest}\n-----END CERTIFICATE-----\n");
    for keys in [json!({"keys": [rsa_jwk(&json!({"x5c": null}))]}), json!({"k": pem})] {
        check(documented("Firebase"), &keys, "kZ3x:", &cases).await;
    }
}

#[actix_rt::test]
async fn supabase_lets_in_neither_guests_nor_its_shared_secret() {
    let key = SigningKey::new("k");
    let usual = json!({"alg": "ES256", "use": "sig", "key_ops": ["verify"], "ext": true});
    let keys = json!({"keys": [changed(&key.jwk(), &usual)]});
    let claims = json!({"iss": "https://project-ref.supabase.co/auth/v1", "aud": "authenticated",
        "sub": USER, "role": "authenticated", "aal": "aal1", "is_anonymous": false,
        "app_metadata": {"provider": "email"}, "user_metadata": {"role": "authenticated"}});
    let token = |changes| key.sign_message(&message("ES256", &changed(&claims, &changes)));
    let cases = [
        (token(json!({})), WRITES),
        (token(json!({"role": "anon"})), NOTHING),
        (token(json!({"is_anonymous": true})), REFUSED),
        (token(json!({"is_anonymous": null})), REFUSED),
        (
            token(json!({"iss": "supabase", "aud": null, "sub": null, "role": "service_role"})),
            REFUSED,
        ),
        (key.sign_message(&message("HS256", &claims)), REFUSED),
    ];
    check(documented("Supabase"), &keys, &format!("{USER}:"), &cases).await;
}

#[actix_rt::test]
async fn under_the_manuals_rules_members_read_their_organization_and_write_their_own_keys() {
    let (jwks, _) = publish(json!({"keys": [rsa_jwk(&json!({}))]}).to_string());
    let jwt = Jwt { jwks, ..documented_in(RULES_PAGE, "Members and admins") };
    let secured = Secured::start_with(|settings| settings.jwt = jwt).await;
    secured.root.define("issues", r#"{"type":"document"}"#).await;
    let claims = json!({"iss": "https://id.example/", "aud": "tombolo", "sub": "alice", "org": "acme", "role": "member"});
    let user = |changes: &Value| {
        secured.anonymous().at(secured.running.api).bearing(&rs256(&changed(&claims, changes)))
    };
    for (changes, method, key, expected) in [
        (json!({}), "GET", "acme/bob/1", true),
        (json!({}), "PUT", "acme/alice/1", true),
        (json!({}), "PUT", "acme/bob/1", false),
        (json!({}), "GET", "globex/alice/1", false),
        (json!({"role": "admin"}), "PUT", "acme/bob/1", true),
        (json!({"role": "admin"}), "PUT", "globex/bob/1", false),
        (json!({"org": ["acme", "globex"]}), "PUT", "globex/alice/1", true),
        (json!({"org": "acme/bob", "role": "admin"}), "PUT", "acme/bob/1", false),
        (json!({"org": null}), "GET", "acme/alice/1", false),
        (json!({"scope": "read"}), "PUT", "acme/alice/1", false),
    ] {
        let path = format!("/v1/tables/issues/items/{key}");
        assert_eq!(
            is_allowed(&user(&changes), method, &path, "{}").await,
            expected,
            "{changes} {key}"
        );
    }
    let answer = explain(&user(&json!({})), json!({})).await.json();
    assert!(RULES_PAGE.contains(answer["rules"][2]["reasons"][0].as_str().unwrap()), "{answer}");
    secured.stop().await;
}
