//! A mount serves another protocol below one prefix of the API listener.
//!
//! It shares REST's connections, TLS, credentials, limits and memory. It does its own routing, and words its own
//! errors. It reaches items only through a [`Caller`], which checks the grant. Its bodies and answers
//! end with their credential, without its help.
//!
//! A protocol without HTTP is a [`SocketService`], which gets whole connections from the Redis listener.

mod admission;
mod caller;
mod request;
mod socket_logins;
mod tables;
mod upgrade;

use core::fmt::Debug;
use std::sync::Arc;

use actix_web::HttpResponse;
use actix_web::http::{StatusCode, header};
use actix_web::web::Bytes;
use futures_util::future::LocalBoxFuture;
use serde::Deserialize;
use serde_json::json;
use tombolo_bodies::region::RedisContestBody;
use tombolo_region::RequestError;
use tombolo_region::metrics::{IntCounter, Page};
use tombolo_replication::access::{Grants, Principal};
use tombolo_replication::request::Failure;

pub use self::admission::Admission;
pub use self::caller::Caller;
pub use self::request::MountRequest;
pub use self::socket_logins::{SocketLogin, SocketLogins};
pub use self::upgrade::ClientBytes;
pub use crate::http::upstream::Socket;
pub use crate::problem::Shortage;
use crate::problem::{Problem, Subject};
use crate::request::guard;
pub use crate::telemetry::capacity::resident_bytes;
pub use crate::telemetry::capacity::{Fills, Resource};

/// The server of one protocol. All HTTP workers share it.
pub trait Mount: Debug + Send + Sync {
    /// Returns the first segment of its paths, such as `/couch`. It is also the route in metrics.
    fn prefix(&self) -> &'static str;

    /// Answers a request on an HTTP worker. The request has no principal before [`MountRequest::admit`].
    fn answer<'a>(&'a self, request: &'a mut MountRequest<'_>) -> LocalBoxFuture<'a, HttpResponse>;

    /// Words a refusal, also one of the server: a foreign origin, or a credential that has ended meanwhile.
    fn refuse(&self, Refusal { status, code, detail }: Refusal) -> HttpResponse {
        let mut response = HttpResponse::build(status);
        if status == StatusCode::UNAUTHORIZED {
            response.insert_header((header::WWW_AUTHENTICATE, "Bearer"));
        }
        let problem = json!({"status": status.as_u16(), "code": code, "detail": detail});
        let mut response =
            response.content_type("application/problem+json").body(problem.to_string());
        Shortage::mark(&mut response, Shortage::of_code(code));
        response
    }

    /// Adds its metrics to a scrape.
    fn report_metrics(&self, _page: &mut Page) {}

    /// Returns the present use of each of its limits that can fill up.
    fn resources(&self) -> Vec<Resource> {
        Vec::new()
    }
}

/// Lets a stream end in order when its credential ends. Any other answer breaks off.
///
/// `words` returns the bytes that replace the stream's next chunk and all later ones. It returns `None` if that chunk
/// must still be sent, because it continues a message.
pub fn set_farewell(
    response: &mut HttpResponse,
    words: impl Fn(Refusal) -> Option<Bytes> + 'static,
) {
    guard::set_farewell(response, move |problem| words(problem.into()));
}

/// The server of a protocol with its own listener. All HTTP workers share it.
pub trait SocketService: Debug + Send + Sync {
    /// Serves one connection on an HTTP worker. It must return soon after [`Admission::ended`] does.
    fn serve(self: Arc<Self>, socket: Socket, admission: Admission) -> LocalBoxFuture<'static, ()>;

    /// Lists the databases of `grants` that need a home.
    fn contests(&self, _grants: &Grants) -> Vec<RedisContestBody> {
        Vec::new()
    }

    /// Changes one key for `principal`. Returns `None` if `table` is none of its databases.
    fn edit_key(
        &self,
        _principal: Option<Arc<Principal>>,
        _table: &str,
        _key: &[u8],
        _edit: &RedisEdit,
    ) -> Option<LocalBoxFuture<'static, Result<(), Failure>>> {
        None
    }

    /// Returns the counter of its clients' commands. They count as requests of applications.
    fn command_counter(&self) -> Option<IntCounter> {
        None
    }

    /// Adds its metrics to a scrape.
    fn report_metrics(&self, _page: &mut Page) {}

    /// Returns the present use of each of its limits that can fill up.
    fn resources(&self) -> Vec<Resource> {
        Vec::new()
    }
}

/// An error as REST would report it.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{detail}")]
pub struct Refusal {
    /// The status.
    pub status: StatusCode,
    /// The stable code, in snake case.
    pub code: &'static str,
    /// The explanation for people.
    pub detail: String,
}

impl From<Problem> for Refusal {
    fn from(problem: Problem) -> Self {
        let entry = problem.entry();
        Self { status: entry.status, code: entry.code, detail: problem.detail(Subject::Other) }
    }
}

impl From<RequestError> for Refusal {
    fn from(error: RequestError) -> Self {
        Problem::from(error).into()
    }
}

/// One change of a Redis key. It keeps the other elements.
#[derive(Debug, Deserialize)]
#[cfg_attr(all(test, feature = "openapi"), derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct RedisEdit {
    /// `create` a key with its first element; `add`, `prepend`, `set` or `remove` an element; or `expire` the key.
    pub action: String,
    /// The type that the key must have, or gets: `hash`, `list`, `set` or `zset`. `expire` takes any type.
    pub r#type: String,
    /// The field, the member, or the index in a list.
    #[serde(default)]
    pub name: String,
    /// The new value or score.
    #[serde(default)]
    pub value: String,
    /// The value or score that `set` and `remove` must find.
    #[serde(default)]
    pub expected: String,
    /// The key's new deadline, in ms since 1970. Without it `expire` removes the deadline, and the others keep it.
    pub expires_at_ms: Option<u64>,
}
