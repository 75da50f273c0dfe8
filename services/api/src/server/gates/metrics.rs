//! One scrape covers all local spaces. The series of a space have the label `space`, and those of `default` have none.
//!
//! Spaces share their process and often a database. Each is reported once, so that one fault raises one alert.

use std::sync::Arc;

use tombolo_bodies::region::JwksBody;
use tombolo_region::metrics::Page;
use tombolo_replication::space::{CopyStatus, Space};
use tombolo_settings::SpaceIdentity;

use super::Gates;
use crate::server::gate::Gate;
use crate::telemetry::metrics::catalog;

impl Gates {
    /// Returns the page of the plain `/metrics`.
    pub(in crate::server) fn scrape(&self, jwks: Option<JwksBody>) -> Page {
        let default = self.default.get();
        let mut page = match default.and_then(|gate| gate.holder()) {
            Some(api) => api.scrape(),
            None => self.scrape_without_lease(default, jwks),
        };
        let known = self.process.spaces.get();
        let list = known.list.clone().unwrap_or_default();
        // A dropped space may still have a gate, and share its name with a new one.
        for space in list.live() {
            let Some(gate) = self.gate(space.id) else { continue };
            let mut own = match gate.holder() {
                Some(api) => api.scrape(),
                None => self.scrape_without_lease(Some(&gate), None),
            };
            if !self.is_first_in_database(gate.space) {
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
    fn scrape_without_lease(&self, gate: Option<&Arc<Gate>>, jwks: Option<JwksBody>) -> Page {
        let mut page = Page::default();
        catalog::security::report_jwks(jwks, &mut page);
        if let Some(nodes) = gate.and_then(|gate| gate.nodes()) {
            catalog::nodes::report(Some(nodes), None, &mut page);
        }
        catalog::security::report_process(self.tls(), &mut page);
        page
    }

    /// Returns true for the one space that reports the resources of the process. A node may not hold `default`.
    pub(in crate::server) fn is_first_holder(&self, space: Option<SpaceIdentity>) -> bool {
        let first = self.all().into_iter().find(|gate| gate.holder().is_some());
        first.is_none_or(|gate| gate.space == space)
    }

    /// Returns false if an earlier gate has the same database.
    pub(in crate::server) fn is_first_in_database(&self, space: Option<SpaceIdentity>) -> bool {
        let gates = self.all();
        let url = |gate: &Gate| gate.nodes().and_then(|nodes| nodes.settings().storage.url.clone());
        let Some(own) = gates.iter().position(|gate| gate.space == space) else { return true };
        gates[..own].iter().all(|earlier| url(earlier) != url(&gates[own]))
    }
}
