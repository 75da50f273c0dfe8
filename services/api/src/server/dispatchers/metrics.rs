//! One scrape covers all local spaces. The series of a space have the label `space`, and those of `default` have none.
//!
//! Spaces share their process and often a database. Each is reported once, so that one fault raises one alert.

use std::sync::Arc;

use tombolo_bodies::region::JwksBody;
use tombolo_region::metrics::Page;
use tombolo_replication::space::{CopyStatus, Space};
use tombolo_settings::SpaceIdentity;

use super::Dispatchers;
use crate::server::dispatcher::Dispatcher;
use crate::telemetry::metrics::catalog;

impl Dispatchers {
    /// Returns the page of the plain `/metrics`.
    pub(in crate::server) fn scrape(&self, jwks: Option<JwksBody>) -> Page {
        let default = self.default.get();
        let mut page = match default.and_then(|dispatcher| dispatcher.holder()) {
            Some(api) => api.scrape(),
            None => self.scrape_without_lease(default, jwks),
        };
        let known = self.process.spaces.get();
        let list = known.list.clone().unwrap_or_default();
        // A dropped space may still have a dispatcher, and share its name with a new one.
        for space in list.live() {
            let Some(dispatcher) = self.dispatcher(space.id) else { continue };
            let mut own = match dispatcher.holder() {
                Some(api) => api.scrape(),
                None => self.scrape_without_lease(Some(&dispatcher), None),
            };
            if !self.is_first_in_database(dispatcher.space) {
                catalog::spaces::remove_database(&mut own);
            }
            catalog::spaces::add(&mut page, space.name, own);
        }
        let is_up = |space: &Space| {
            let status = known.own.get(&space.id).map(|report| &report.status);
            matches!(status, Some(CopyStatus::Serving | CopyStatus::Standby))
        };
        catalog::spaces::report(&list, self.region, is_up, &mut page);
        self.outsider.metrics.report(&mut page);
        page
    }

    /// Only the holder reports on the region.
    fn scrape_without_lease(
        &self,
        dispatcher: Option<&Arc<Dispatcher>>,
        jwks: Option<JwksBody>,
    ) -> Page {
        let mut page = Page::default();
        catalog::security::report_jwks(jwks, &mut page);
        if let Some(nodes) = dispatcher.and_then(|dispatcher| dispatcher.nodes()) {
            catalog::nodes::report(Some(nodes), None, &mut page);
        }
        catalog::security::report_process(self.tls(), &mut page);
        page
    }

    /// Returns true for the one space that reports the resources of the process. A node may not hold `default`.
    pub(in crate::server) fn is_first_holder(&self, space: Option<SpaceIdentity>) -> bool {
        let first = self.all().into_iter().find(|dispatcher| dispatcher.holder().is_some());
        first.is_none_or(|dispatcher| dispatcher.space == space)
    }

    /// Returns false if an earlier dispatcher has the same database.
    pub(in crate::server) fn is_first_in_database(&self, space: Option<SpaceIdentity>) -> bool {
        let dispatchers = self.all();
        let url = |dispatcher: &Dispatcher| {
            dispatcher.nodes().and_then(|nodes| nodes.settings().storage.url.clone())
        };
        let Some(own) = dispatchers.iter().position(|dispatcher| dispatcher.space == space) else {
            return true;
        };
        dispatchers[..own].iter().all(|earlier| url(earlier) != url(&dispatchers[own]))
    }
}
