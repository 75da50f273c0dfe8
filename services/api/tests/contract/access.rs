//! These tests cover a region that needs tokens.

mod confinement;
mod definitions;
mod ending;
mod explain;
mod jwt;
mod kept;
mod limits;
mod login;
mod pages;
mod walk;

use std::net::SocketAddr;

use serde_json::{Value, json};
use tombolo_region::NewToken;
use tombolo_replication::access::{Grants, RequestLimits};
use tombolo_settings::Settings;

use crate::space;
use crate::support::{Reply, Running, call, refused};

/// A region that needs tokens, with the register table `reg`.
struct Secured {
    running: Running,
    root: Caller,
}

/// A client of one listener that sends the same header lines with each request.
#[derive(Clone)]
struct Caller {
    address: SocketAddr,
    headers: String,
}

impl Secured {
    async fn start() -> Self {
        Self::start_with(|_| {}).await
    }

    async fn start_with(set: impl FnOnce(&mut Settings)) -> Self {
        let running = Box::pin(Running::start_with(|settings| {
            settings.security.tokens = true;
            set(settings);
        }))
        .await;
        let name = "root".to_owned();
        let limits = RequestLimits::default();
        let token = NewToken { name, grants: Grants::ALL, limits, lifetime: None };
        let secret = running.default_region().access().create_token(token).await.unwrap();
        let root = Caller::anonymous(running.admin).bearing(&secret.reveal());
        root.define("reg", r#"{"type":"register"}"#).await;
        Self { running, root }
    }

    /// Issues a token, and returns its id and its secret.
    async fn issue(&self, mut request: Value) -> (String, String) {
        request.as_object_mut().unwrap().entry("name").or_insert(json!("holder"));
        space::widen(&mut request);
        let reply = self.root.send("POST", "/v1/tokens", &request.to_string()).await;
        assert_eq!((reply.status, reply.header("cache-control")), (201, Some("no-store")));
        let member = |name| reply.json()[name].as_str().unwrap().to_owned();
        (member("id"), member("token"))
    }

    async fn revoke(&self, id: &str) {
        assert_eq!(self.root.send("DELETE", &format!("/v1/tokens/{id}"), "").await.status, 204);
    }

    /// Returns a client of the admin listener with a new token.
    async fn holder(&self, request: Value) -> Caller {
        self.anonymous().bearing(&self.issue(request).await.1)
    }

    fn anonymous(&self) -> Caller {
        Caller::anonymous(self.running.admin)
    }

    async fn stop(self) {
        self.running.stop().await;
    }
}

impl Caller {
    fn anonymous(address: SocketAddr) -> Self {
        Self { address, headers: String::new() }
    }

    fn with(&self, header: &str) -> Self {
        Self { headers: format!("{}{header}\r\n", self.headers), ..*self }
    }

    fn bearing(&self, credential: &str) -> Self {
        self.with(&format!("Authorization: Bearer {credential}"))
    }

    fn at(&self, address: SocketAddr) -> Self {
        Self { address, ..self.clone() }
    }

    async fn get(&self, path: &str) -> Reply {
        self.send("GET", path, "").await
    }

    async fn send(&self, method: &str, path: &str, body: &str) -> Reply {
        call(self.address, method, path, &self.headers, body).await
    }

    async fn define(&self, table: &str, definition: &str) {
        let reply = self.send("PUT", &format!("/v1/tables/{table}"), definition).await;
        assert_eq!(reply.status, 201, "{}", reply.text());
    }
}

/// Returns the member `name` of each element of `list`.
fn column<'a>(list: &'a Value, name: &str) -> Vec<&'a str> {
    list.as_array().unwrap().iter().map(|element| element[name].as_str().unwrap()).collect()
}

#[actix_rt::test]
async fn without_the_setting_credentials_are_ignored() {
    let running = Running::with_tables().await;
    for header in ["Authorization: Bearer nonsense", "Authorization: Basic YTpi"] {
        let caller = Caller::anonymous(running.admin).with(header);
        assert!(caller.send("PUT", "/v1/tables/reg/items/k", "1").await.status < 300);
        assert_eq!(caller.get("/console").await.status, 200);
    }
    running.stop().await;
}

#[actix_rt::test]
async fn a_client_cannot_name_its_own_principal() {
    let secured = Secured::start().await;
    let id = "root".to_owned();
    let name = "root".to_owned();
    let limits = RequestLimits::default();
    let root = tombolo_replication::access::Principal { id, name, grants: Grants::ALL, limits };
    let header =
        format!("tombolo-principal: {}", tombolo_protocol::encode_principal(&root).unwrap());
    let reader = secured.holder(json!({"scopes": ["read"]})).await;
    for (caller, status) in [(secured.anonymous(), 401), (reader, 403)] {
        let reply = caller.with(&header).send("PUT", "/v1/tables/reg/items/k", "1").await;
        assert_eq!(reply.status, status);
    }
    secured.stop().await;
}

#[actix_rt::test]
async fn a_token_is_listed_without_its_secret_until_it_is_revoked() {
    let secured = Secured::start().await;
    let (id, secret) = secured.issue(json!({"scopes": ["read"], "tables": ["re*"]})).await;
    let holder = secured.anonymous().bearing(&secret);
    assert_eq!(holder.get("/v1/tables/reg/items").await.status, 200);
    let listed = secured.root.get("/v1/tokens").await;
    assert!(column(&listed.json()["tokens"], "id").contains(&id.as_str()));
    assert!(!listed.text().contains(secret.rsplit('_').next().unwrap()));
    for _ in 0..2 {
        assert_eq!(secured.root.send("DELETE", &format!("/v1/tokens/{id}"), "").await.status, 204);
    }
    assert_eq!(holder.get("/v1/tables/reg/items").await.refusal(), refused(401, "unauthenticated"));
    assert_eq!(column(&secured.root.get("/v1/tokens").await.json()["tokens"], "name"), ["root"]);
    secured.stop().await;
}

#[actix_rt::test]
async fn an_idempotency_key_belongs_to_its_principal() {
    let secured = Secured::start().await;
    secured.root.define("cnt", r#"{"type":"counter"}"#).await;
    let mut values = Vec::new();
    for _ in 0..2 {
        let holder = secured.holder(json!({"scopes": ["administer"]})).await;
        let holder = holder.with("Idempotency-Key: same").with("Content-Type: application/json");
        for _ in 0..2 {
            let reply = holder.send("PATCH", "/v1/tables/cnt/items/k", r#"{"increment":1}"#).await;
            values.push(reply.json()["value"].clone());
        }
    }
    assert_eq!(values, [1, 1, 2, 2]);
    secured.stop().await;
}

#[actix_rt::test]
async fn with_a_token_rest_answers_a_page_of_any_origin() {
    let secured = Secured::start().await;
    let page = secured.root.at(secured.running.api).with("Origin: https://shop.example");
    assert_eq!(page.send("PUT", "/v1/tables/reg/items/k", "1").await.status, 201);
    secured.stop().await;
}
