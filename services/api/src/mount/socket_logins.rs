//! Hocuspocus's provider opens its WebSocket without a credential, and then sends one for each document.
//!
//! So such a socket admits its callers later, by the rules of REST. Its guard watches every credential that is still
//! in use, and ends the whole socket with the first of them.

use core::cell::RefCell;
use core::fmt;
use core::net::SocketAddr;
use std::rc::{Rc, Weak};
use std::sync::Arc;

use actix_web::http::StatusCode;
use tombolo_region::{Region, RequestError};
use tombolo_replication::access::Principal;

use super::{Caller, MountRequest, Refusal};
use crate::access::Access;
use crate::access::credential::Credential;
use crate::http::connections::{ClientConnection, OpenConnection};
use crate::http::verified::VerifiedCredential;
use crate::problem::{BadCredential, Problem};
use crate::telemetry::metrics::RequestMetrics;

/// The most different credentials of one socket. All are checked for each message.
const SOCKET_CREDENTIALS_MAX: usize = 128;

/// The access of a WebSocket whose client sends its credentials in messages.
pub struct SocketLogins {
    region: Region,
    access: Arc<Access>,
    requests: Arc<RequestMetrics>,
    prefix: &'static str,
    from: Option<SocketAddr>,
    anonymous: Caller,
    held: Rc<HeldLogins>,
}

/// A valid credential. The socket's guard watches it until it is dropped.
#[derive(Debug)]
pub struct SocketLogin {
    credential: Rc<VerifiedCredential>,
    principal: Arc<Principal>,
    /// Counts the socket once for the principal, if that has a limit.
    connection: Rc<Option<OpenConnection>>,
}

/// The logins of one socket.
#[derive(Default)]
struct HeldLogins(RefCell<Vec<Weak<SocketLogin>>>);

impl HeldLogins {
    fn credentials(&self) -> Vec<Rc<VerifiedCredential>> {
        let held = self.0.borrow();
        held.iter().filter_map(Weak::upgrade).map(|login| Rc::clone(&login.credential)).collect()
    }

    fn find(&self, is_wanted: impl Fn(&Rc<SocketLogin>) -> bool) -> Option<Rc<SocketLogin>> {
        self.0.borrow().iter().filter_map(Weak::upgrade).find(is_wanted)
    }
}

impl MountRequest<'_> {
    /// Takes the place of [`Self::admit`] before an upgrade. The mount must limit a socket that does not log in.
    pub fn admit_later(&mut self) -> Result<SocketLogins, Refusal> {
        let region = &self.cx.region;
        if let Err(error) = region.health().check_data() {
            return Err(self.refuse(error.into()));
        }
        let held = Rc::new(HeldLogins::default());
        if self.access.is_on {
            let watched = Rc::clone(&held);
            let credential = Credential::Socket(Box::new(move || watched.credentials()));
            self.access.watch(region, &self.inner, credential);
        }
        Ok(SocketLogins {
            region: region.clone(),
            access: Arc::clone(self.access),
            requests: Arc::clone(self.requests),
            prefix: self.prefix,
            from: self.inner.connection().and_then(ClientConnection::from),
            anonymous: Caller {
                region: region.restricted(),
                context: self.inner.context.clone(),
                is_stopping: self.streams.stop_signal(),
            },
            held,
        })
    }
}

impl SocketLogins {
    /// Returns true if a client needs a credential.
    pub fn are_required(&self) -> bool {
        self.access.is_on
    }

    /// Waits until the server stops.
    pub fn stopped(&self) -> impl Future<Output = Refusal> + use<> {
        let caller = self.anonymous.clone();
        async move { caller.stopped().await }
    }

    /// Admits a caller, who may be used only while its login is held. Without tokens it needs none.
    ///
    /// It counts as a request, and waits for the principal's rate, because such clients repeat no login.
    pub async fn log_in(
        &self,
        credential: &str,
    ) -> Result<(Caller, Option<Rc<SocketLogin>>), Refusal> {
        let mut caller = self.anonymous.clone();
        if !self.access.is_on {
            return Ok((caller, None));
        }
        if credential.is_empty() {
            let detail = "The client has sent no token".to_owned();
            return Err(Refusal { detail, ..self.refuse(None, BadCredential::Missing.into()) });
        }
        let verified = self.access.socket_client(&self.region, self.from, credential).await;
        let (principal, verified) = verified.map_err(|problem| self.refuse(None, problem))?;
        let login = match self.held.find(|login| login.credential.is(credential)) {
            Some(login) => login,
            None => self.hold(verified, &principal)?,
        };
        if let Some(usage) = self.access.limits.usage(&principal) {
            while let Err(Problem::Limited { retry_after, .. }) = usage.admit_request() {
                tokio::time::sleep(retry_after).await;
            }
        }
        caller.context.principal = Some(principal);
        Ok((caller, Some(login)))
    }

    fn hold(
        &self,
        credential: Rc<VerifiedCredential>,
        principal: &Arc<Principal>,
    ) -> Result<Rc<SocketLogin>, Refusal> {
        let connection = match self.held.find(|login| login.principal.id == principal.id) {
            Some(login) => Rc::clone(&login.connection),
            None => Rc::new(self.count_connection(principal)?),
        };
        let mut held = self.held.0.borrow_mut();
        held.retain(|login| login.strong_count() > 0);
        if held.len() == SOCKET_CREDENTIALS_MAX {
            let detail =
                format!("A socket takes at most {SOCKET_CREDENTIALS_MAX} different tokens");
            return Err(Refusal { status: StatusCode::FORBIDDEN, code: "forbidden", detail });
        }
        let principal = Arc::clone(principal);
        let login = Rc::new(SocketLogin { credential, principal, connection });
        held.push(Rc::downgrade(&login));
        Ok(login)
    }

    fn count_connection(&self, principal: &Principal) -> Result<Option<OpenConnection>, Refusal> {
        let mut counted = None;
        if let Some(usage) = self.access.limits.usage(principal) {
            usage
                .admit_connection(&mut counted)
                .map_err(|problem| self.refuse(Some(principal), problem))?;
        }
        Ok(counted)
    }

    /// Counts and logs `error` if the grant of `caller` is its cause.
    pub fn deny(&self, caller: &Caller, error: RequestError) -> Refusal {
        self.refuse(caller.context.principal.as_deref(), error.into())
    }

    fn refuse(&self, principal: Option<&Principal>, problem: Problem) -> Refusal {
        if let Some(kind) = problem.refusal() {
            self.requests.record_refusal(self.from, principal, Some(self.prefix), kind, &problem);
        }
        problem.into()
    }
}

impl fmt::Debug for SocketLogins {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("SocketLogins").field("from", &self.from).finish_non_exhaustive()
    }
}
