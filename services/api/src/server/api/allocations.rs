//! This test bounds the allocations of a worker for the usual requests, from their admission to their answer.

use std::sync::Weak;

use actix_http::h1;
use actix_rt::System;
use actix_web::http::header::{HeaderName, HeaderValue};
use tombolo_causality::RegionId;
use tombolo_region::NewToken;
use tombolo_replication::access::{Grants, RequestLimits};
use tombolo_settings::Settings;
use tombolo_storage::disk::RealDisk;

use super::*;
use crate::http::connections::Via;

const ITEM: &str = "/v1/tables/orders/items/k";
const DOCUMENT: &str = r#"{"customer":"ann","state":"paid","total":12,"note":"by the door"}"#;

/// An application with a token, on one connection.
struct Application {
    api: Api,
    connection: ClientConnection,
    headers: HeaderMap,
}

impl Application {
    async fn start(directory: &std::path::Path) -> Self {
        let mut settings = Settings::for_region(RegionId::new("a").unwrap(), directory);
        let address = "127.0.0.1:0".parse().unwrap();
        settings.listen.replication = address;
        settings.security.tokens = true;
        let connections = [Connections::new(1), Connections::new(1)];
        let open = connections[0].open();
        let shared = SharedParts {
            dispatchers: Weak::new(),
            access: Arc::new(Access::new(&settings).unwrap()),
            connections,
            admin_address: address,
            traces: Arc::default(),
        };
        let disk = Arc::new(RealDisk::open(directory).unwrap());
        let region = Box::pin(Region::start_on(disk, settings)).await.unwrap();
        let name = "shop".to_owned();
        let limits = RequestLimits::default();
        let new = NewToken { name, grants: Grants::ALL, limits, lifetime: None };
        let token = region.access().create_token(new).await.unwrap().reveal();
        let mut application = Self {
            api: Api::new(region, None, shared, Vec::new(), None),
            connection: ClientConnection::new(
                Via::Listener,
                ListenerKind::Api,
                address.ip(),
                None,
                false,
                open,
            ),
            headers: HeaderMap::new(),
        };
        application.set("authorization", &format!("Bearer {token}"));
        application.set("content-type", "application/json");
        application
    }

    fn set(&mut self, name: &'static str, value: &str) {
        self.headers.insert(HeaderName::from_static(name), HeaderValue::try_from(value).unwrap());
    }

    /// Sends a request in the session of the earlier ones. Returns the allocations that its answer has taken.
    fn send(&mut self, system: &actix_rt::SystemRunner, line: &str, body: &'static str) -> u64 {
        let (method, uri) = line.split_once(' ').unwrap();
        let method = &method.parse().unwrap();
        let uri = &uri.parse().unwrap();
        self.set("content-length", &body.len().to_string());
        let (_, mut payload) = h1::Payload::create(true);
        payload.unread_data(body.into());
        let Self { api, connection, headers } = &*self;
        let head = RequestHead { connection, method, uri, sent_uri: uri, headers };
        let mut answer = Box::pin(api.answer(head, payload.into()));
        let mut reply = None;
        let counted = allocation_counter::measure(|| reply = Some(system.block_on(&mut answer)));
        drop(answer);
        let reply = reply.unwrap();
        assert!(reply.status().is_success(), "{line}: {reply:?}");
        self.set(
            "tombolo-session",
            reply.headers().get("tombolo-session").unwrap().to_str().unwrap(),
        );
        counted.count_total
    }
}

#[test]
fn a_keyed_write_and_a_read_in_a_session_allocate_little() {
    let directory = tempfile::tempdir().unwrap();
    let system = System::new();
    let mut application = system.block_on(Application::start(directory.path()));
    application.send(&system, "PUT /v1/tables/orders", r#"{"type":"document"}"#);
    // The first requests fill pools and caches, so the least counts.
    let writes = (0..5).map(|nth| {
        application.set("idempotency-key", &nth.to_string());
        application.send(&system, &format!("PUT {ITEM}"), DOCUMENT)
    });
    let write = writes.min().unwrap();
    let read = (0..5).map(|_| application.send(&system, &format!("GET {ITEM}"), "")).min().unwrap();
    system.block_on(application.api.cx().region.stop());
    assert!(write <= 31 && read <= 26, "{write} for a write, {read} for a read");
}
