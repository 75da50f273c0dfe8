//! Asks the running regions of a test cluster whether they are ready, linked and equal, in every space.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::time::Duration;

use anyhow::{Context as _, ensure};
use serde_json::Value;
use tombolo_bodies::spaces::{SpaceBody, SpacesBody};
use tombolo_causality::RegionId;
use tombolo_replication::space::SpaceName;
use ureq::{Agent, RequestBuilder};

pub(super) const POLL_INTERVAL: Duration = Duration::from_millis(20);
const ANSWER_TIMEOUT: Duration = Duration::from_secs(10);
const PUT_TIMEOUT: Duration = Duration::from_mins(1);

/// A state that a command waits for.
#[derive(Clone, Copy, Debug)]
pub(super) enum Condition {
    /// The regions serve requests, and the links that are not cut are up.
    Linked,
    /// They also know a leader of the agreement, so a table can be defined. Every space is active.
    Elected,
    /// They have the same changes, data and access tokens.
    Converged,
}

/// A region that runs.
#[derive(Clone, Debug)]
pub(super) struct RunningRegion {
    pub(super) name: RegionId,
    pub(super) admin_url: String,
    /// The running regions to which its link is not cut.
    pub(super) peers: Vec<RegionId>,
}

/// A client of the admin listeners. It has no `Debug`, because it holds a secret.
#[derive(Clone)]
pub(super) struct Observer {
    agent: Agent,
    token: Option<String>,
}

impl Observer {
    pub(super) fn new(ca_file: Option<&Path>, token: Option<String>) -> anyhow::Result<Self> {
        let config =
            Agent::config_builder().proxy(None).timeout_global(Some(ANSWER_TIMEOUT)).build();
        let agent = match ca_file {
            Some(_) => tombolo_tls::https_agent(config, ca_file)?,
            None => config.into(),
        };
        Ok(Self { agent, token })
    }

    /// Fails with the reason why `condition` does not hold. It blocks.
    pub(super) fn check(
        &self,
        condition: Condition,
        regions: &[RunningRegion],
    ) -> anyhow::Result<()> {
        self.check_space(condition, regions)?;
        let mut members = BTreeMap::<_, Vec<_>>::new();
        for region in regions {
            let SpacesBody { spaces } = serde_json::from_str(&self.text(region, "/v1/spaces")?)?;
            for space in spaces {
                let is_settled = space.is_settled();
                let SpaceBody { name, state, regions: listed, .. } = space;
                if name == SpaceName::DEFAULT || state == "dropping" {
                    continue;
                }
                let may_change = !matches!(condition, Condition::Elected);
                ensure!(may_change || is_settled, "the space {name} is {state}");
                if listed.contains(&region.name.to_string()) {
                    let admin_url = format!("{}/spaces/{name}", region.admin_url);
                    members
                        .entry(name)
                        .or_default()
                        .push(RunningRegion { admin_url, ..region.clone() });
                }
            }
        }
        for (name, regions) in members {
            self.check_space(condition, &regions)
                .with_context(|| format!("in the space {name}"))?;
        }
        Ok(())
    }

    /// Creates or changes a space through `region`. It blocks.
    pub(super) fn put_space(
        &self,
        region: &RunningRegion,
        name: SpaceName,
        goal: &Value,
    ) -> anyhow::Result<()> {
        let request = self.agent.put(format!("{}/v1/spaces/{name}", region.admin_url));
        let config = self.authorized(request).config().http_status_as_error(false);
        let request = config.timeout_global(Some(PUT_TIMEOUT)).build();
        let mut response = request.content_type("application/json").send(goal.to_string())?;
        let body: Value = serde_json::from_str(&response.body_mut().read_to_string()?)?;
        let detail = body["detail"].as_str().unwrap_or_default();
        ensure!(body["outcome"] != "not_applied", "the space {name} was refused: {detail}");
        ensure!(body["outcome"] != "unknown", "the space {name} was not agreed: {detail}");
        Ok(())
    }

    fn check_space(&self, condition: Condition, regions: &[RunningRegion]) -> anyhow::Result<()> {
        for region in regions {
            self.check_links(region)?;
            match condition {
                Condition::Linked => {}
                Condition::Elected => {
                    let members = self.get(region, "/v1/members")?;
                    let leader = &members["agreement"]["leader"];
                    ensure!(!leader.is_null(), "{} knows no leader of the agreement", region.name);
                }
                Condition::Converged => self.compare(&regions[0], region)?,
            }
        }
        Ok(())
    }

    fn check_links(&self, region: &RunningRegion) -> anyhow::Result<()> {
        self.text(region, "/readyz")?;
        let links = self.get(region, "/v1/links")?;
        for link in elements(&links["links"]) {
            let Some(peer) = region.peers.iter().find(|peer| link["peer"] == peer.as_str()) else {
                continue;
            };
            let is_closed = elements(&link["breakers"]).all(|breaker| breaker["state"] == "closed");
            let is_settled = link["state"] == "paused" || link["state"] == "up" && is_closed;
            ensure!(is_settled, "the link from {} to {peer} is not up", region.name);
        }
        Ok(())
    }

    fn compare(&self, first: &RunningRegion, second: &RunningRegion) -> anyhow::Result<()> {
        if first.name == second.name {
            return Ok(());
        }
        let both = format!("{} and {}", first.name, second.name);
        // A digest reads all data, so it comes after the vector.
        for (path, member, noun) in
            [("/v1/region", "version_vector", "changes"), ("/v1/digests", "digest", "data")]
        {
            let is_equal = self.get(first, path)?[member] == self.get(second, path)?[member];
            ensure!(is_equal, "{both} have different {noun}");
        }
        if self.token.is_some() {
            ensure!(
                self.token_ids(first)? == self.token_ids(second)?,
                "{both} have different tokens"
            );
        }
        Ok(())
    }

    fn token_ids(&self, region: &RunningRegion) -> anyhow::Result<BTreeSet<String>> {
        let list = self.get(region, "/v1/tokens")?;
        Ok(elements(&list["tokens"]).map(|token| token["id"].to_string()).collect())
    }

    fn get(&self, region: &RunningRegion, path: &str) -> anyhow::Result<Value> {
        Ok(serde_json::from_str(&self.text(region, path)?)?)
    }

    fn authorized<B>(&self, request: RequestBuilder<B>) -> RequestBuilder<B> {
        match &self.token {
            Some(token) => request.header("authorization", format!("Bearer {token}")),
            None => request,
        }
    }

    fn text(&self, region: &RunningRegion, path: &str) -> anyhow::Result<String> {
        let request = self.authorized(self.agent.get(format!("{}{path}", region.admin_url)));
        let text = request.call().and_then(|mut response| response.body_mut().read_to_string());
        text.with_context(|| format!("cannot read {path} of {}", region.name))
    }
}

fn elements(array: &Value) -> impl Iterator<Item = &Value> {
    array.as_array().into_iter().flatten()
}
