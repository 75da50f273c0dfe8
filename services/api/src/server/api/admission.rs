//! Every request with a route is admitted here before its handler runs, and every refusal is reported here.

use core::fmt::Display;

use actix_web::HttpResponse;
use actix_web::http::header;
use tombolo_settings::HostName;

use super::peer_calls::CONSOLE_HEADER;
use super::{Api, RoutedCall};
use crate::http::connections::{ClientConnection, Via};
use crate::http::route::{ListenerKind, Property, Route, Rule};
use crate::problem::{AccessRefusal, Problem};
use crate::request::audit::AuditTrail;
use crate::request::{ApiRequest, Source};
use crate::server::host_check;
use crate::server::origin::{self, Listed};

impl Api {
    /// Checks the request's host, origin, credential, limits and grant. Begins the audit trail of an operator's action.
    pub(super) async fn admit(
        &self,
        request: &mut ApiRequest<'_>,
        RoutedCall { route, verb, rule }: RoutedCall,
    ) -> Result<(), Problem> {
        let region = &self.cx().region;
        let access = &self.0.access;
        // The dispatcher gives these to `default`, but the console's calls pass no dispatcher.
        if matches!(route, Route::Tokens | Route::Token) && region.settings().space.is_some() {
            return Err(Problem::NoSuchRoute { escaped: None });
        }
        let is_action = route.is_audited(verb);
        let is_from_peer = matches!(request.source, Source::Peer);
        let is_remote_action = is_from_peer && route.has(Property::PeersAct);
        // Reading tokens or the audit log is no action, but an attempt without the right is recorded.
        if (is_action || matches!(rule, Rule::Cluster(_) | Rule::AllSpaces(_))) && !is_from_peer
            || is_remote_action
        {
            let action = format!("{} {}", verb.name(), route.template());
            request.audit = Some(Box::new(AuditTrail::begin(
                region.access().audit(),
                action,
                request.uri.path(),
            )));
        }
        if is_remote_action && let Some(console) = request.headers.get(CONSOLE_HEADER) {
            request.note("console", &String::from_utf8_lossy(console.as_bytes()));
        }
        let is_checked = !verb.is_safe() || access.is_on && rule != Rule::Open;
        if let Some(connection) = request.connection()
            && connection.listener == ListenerKind::Admin
            && is_checked
        {
            host_check::check(request.headers, connection, &self.admin_hosts(request))?;
        }
        self.check_origin(request)?;
        if !route.has(Property::Console) {
            access.admit(region, request, rule).await?;
        }
        if is_remote_action {
            self.check_remote_action(request)?;
        }
        match &mut request.audit {
            // Any writer can settle conflicts, so these entries must not push out the operators' actions.
            Some(_) if rule == Rule::Settle => {}
            Some(audit) if is_action => audit.allow(),
            Some(audit) => audit.dismiss(),
            None => {}
        }
        Ok(())
    }

    /// Without tokens, refuses a web page that may not call the request's listener.
    pub(super) fn check_origin(&self, request: &ApiRequest<'_>) -> Result<(), Problem> {
        if self.0.access.is_on || !request.headers.contains_key(header::ORIGIN) {
            return Ok(());
        }
        match request.connection().map(|connection| connection.listener) {
            Some(ListenerKind::Api) => {
                origin::check(request.headers, Listed::Origins(&self.0.cors))
            }
            Some(ListenerKind::Admin) => {
                origin::check(request.headers, Listed::Hosts(&self.admin_hosts(request)))
            }
            None => Ok(()),
        }
    }

    /// Returns the names under which the admin listener that the client has called answers.
    fn admin_hosts(&self, request: &ApiRequest<'_>) -> Vec<HostName> {
        if let Some(ClientConnection { via: Via::Outsider { hosts }, .. }) = request.connection() {
            return hosts.clone();
        }
        let mut hosts = self.cx().region.settings().admin.hosts_allowed.clone();
        hosts.extend(self.admin_url().and_then(|url| url.host_name()));
        hosts
    }

    /// Lets another region's console do no more than this region's own.
    fn check_remote_action(&self, request: &ApiRequest<'_>) -> Result<(), Problem> {
        let region = &self.cx().region;
        let reason = if region.settings().admin.console_read_only {
            "its admin.console_read_only is set"
        } else if self.0.access.is_on && request.context.principal.is_none() {
            "it needs a token, and this console asks for none"
        } else {
            return Ok(());
        };
        Err(Problem::RemoteAction { region: region.name(), reason })
    }

    /// Answers with `problem`. Counts and logs it if it refuses access.
    pub(super) fn refuse(&self, request: &ApiRequest<'_>, problem: &Problem) -> HttpResponse {
        let route = request.route();
        if let Some(kind) = problem.refusal() {
            self.record_refusal(request, route.map(Route::template), kind, problem);
        }
        let reply = request.refuse(problem, self.cx());
        if route.is_some_and(|route| route.has(Property::Console)) {
            return self.0.console.login_page(self.cx(), request, problem, reply);
        }
        reply
    }

    pub(super) fn record_refusal(
        &self,
        request: &ApiRequest<'_>,
        route: Option<&str>,
        kind: AccessRefusal,
        error: &dyn Display,
    ) {
        let from = request.connection().and_then(ClientConnection::from);
        let principal = request.context.principal.as_deref();
        self.0.requests.record_refusal(from, principal, route, kind, error);
    }
}
