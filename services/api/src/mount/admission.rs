//! An admission applies REST's credentials and limits to a connection that logs in once.
//!
//! It checks no grant for items. The service does that with the principal.

use core::cell::RefCell;
use core::net::SocketAddr;
use std::rc::Rc;
use std::sync::Arc;

use tokio::sync::watch;
use tokio::time::timeout;
use tombolo_region::Region;
use tombolo_replication::access::Principal;
use tombolo_settings::{Listener, TlsMode};

use super::Refusal;
use super::caller::stopping;
use crate::access::{Access, Usage};
use crate::http::connections::OpenConnection;
use crate::http::verified::VerifiedCredential;
use crate::problem::{AccessRefusal, Problem, Shortage};
use crate::request::guard::CHECK_INTERVAL;
use crate::telemetry::metrics::RequestMetrics;

/// The access of one connection of a [`super::SocketService`].
#[derive(Debug)]
pub struct Admission {
    pub(crate) region: Region,
    pub(crate) access: Arc<Access>,
    pub(crate) requests: Arc<RequestMetrics>,
    pub(crate) is_stopping: watch::Receiver<bool>,
    pub(crate) listener: Listener,
    pub(crate) remote: Option<SocketAddr>,
    pub(crate) is_tls: bool,
    pub(crate) login: RefCell<Option<Login>>,
    /// Counts the connection for its principal, if that has a limit.
    pub(crate) counted: RefCell<Option<OpenConnection>>,
}

#[derive(Debug)]
pub(crate) struct Login {
    credential: Rc<VerifiedCredential>,
    principal: Arc<Principal>,
    usage: Option<Arc<Usage>>,
}

impl Admission {
    /// Returns the listener at which the connection has arrived.
    pub fn listener(&self) -> Listener {
        self.listener
    }

    /// Returns the address of the client, or of the node that relays its connection.
    pub fn remote(&self) -> Option<SocketAddr> {
        self.remote
    }

    /// Logs in with a token or a JWT, and delays the answer to a guess. A failure keeps the earlier credential.
    pub async fn authenticate(&self, credential: &str) -> Result<Arc<Principal>, Refusal> {
        let verified = self.access.socket_client(&self.region, self.remote, credential).await;
        let (principal, credential) = verified.map_err(|problem| self.refuse(problem))?;
        let usage = self.access.limits.usage(&principal);
        if let Some(usage) = &usage {
            let admitted = usage.admit_connection(&mut self.counted.borrow_mut());
            admitted.map_err(|problem| self.refuse_as(Some(&principal), problem))?;
        } else {
            self.counted.take();
        }
        let login = Login { credential, principal: Arc::clone(&principal), usage };
        self.login.replace(Some(login));
        Ok(principal)
    }

    /// Forgets the credential.
    pub fn log_out(&self) {
        self.login.take();
        self.counted.take();
    }

    /// Counts one command against the principal's rate. Without a principal it succeeds.
    pub fn admit(&self) -> Result<(), Refusal> {
        let Some(Login { usage: Some(usage), .. }) = &*self.login.borrow() else { return Ok(()) };
        usage.admit_request().map_err(|problem| self.refuse(problem))
    }

    /// Counts and logs a command that the service has refused, because the credential is missing or does not grant it.
    pub fn record_denial(&self, cause: &str) {
        let principal = self.principal();
        let route = Some(self.listener.name());
        let kind =
            if principal.is_some() { AccessRefusal::Forbidden } else { AccessRefusal::Missing };
        self.requests.record_refusal(self.remote, principal.as_deref(), route, kind, &cause);
    }

    /// Counts `commands` that the service has refused, if the error's `code` means a lack of room.
    pub fn record_shortage(&self, code: &str, commands: usize) {
        if let Some(shortage) = Shortage::of_code(code) {
            self.requests.record_refused_commands(shortage, commands as u64);
        }
    }

    /// Waits until the current credential is revoked or has expired, or the server or the region stops.
    ///
    /// It also ends a plain connection once TLS is required.
    pub async fn ended(&self) -> Refusal {
        let mut is_stopping = self.is_stopping.clone();
        while timeout(CHECK_INTERVAL, is_stopping.wait_for(|it| *it)).await.is_err() {
            if !self.is_tls && self.region.access().tls().mode(self.listener) == TlsMode::Required {
                let detail = "This port now requires TLS".to_owned();
                return Refusal { detail, ..Problem::TlsRequired.into() };
            }
            if let Some(credential) = self.credential()
                && let Err(problem) = self.access.check(&self.region, &credential)
            {
                return self.refuse(problem);
            }
        }
        stopping()
    }

    fn credential(&self) -> Option<Rc<VerifiedCredential>> {
        self.login.borrow().as_ref().map(|login| Rc::clone(&login.credential))
    }

    pub(super) fn principal(&self) -> Option<Arc<Principal>> {
        self.login.borrow().as_ref().map(|login| Arc::clone(&login.principal))
    }

    /// Counts and logs `problem` if it refuses access.
    pub(super) fn refuse(&self, problem: Problem) -> Refusal {
        self.refuse_as(self.principal().as_deref(), problem)
    }

    fn refuse_as(&self, principal: Option<&Principal>, problem: Problem) -> Refusal {
        if let Some(kind) = problem.refusal() {
            let route = Some(self.listener.name());
            self.requests.record_refusal(self.remote, principal, route, kind, &problem);
        }
        self.record_shortage(problem.entry().code, 1);
        problem.into()
    }
}
