//! With `--space`, a demo keeps one space in some of its regions. It creates it as an operator would.

use std::net::SocketAddr;
use std::time::{Duration, Instant};

use anyhow::{Context as _, bail};
use serde_json::json;
use tombolo_causality::RegionId;
use tombolo_replication::space::SpaceName;

use super::plan::{DemoPlan, DemoRegion};
use super::security::DemoCredentials;
use crate::cli::Demo;
use crate::client::{Address, CliClient, RestCall, RestTarget, TokenSource};
use crate::failure::CliError;

/// The time in which the regions must elect their leaders and start the space.
const CREATION_TIMEOUT: Duration = Duration::from_mins(1);
const RETRY_INTERVAL: Duration = Duration::from_millis(200);

/// The space of a demo.
#[derive(Clone, Debug)]
pub(super) struct DemoSpace {
    pub(super) name: SpaceName,
    pub(super) regions: Vec<RegionId>,
    /// The first outsider, if the space has two regions.
    witness: Option<RegionId>,
}

impl DemoSpace {
    pub(super) fn new(arguments: &Demo, name: Option<SpaceName>) -> anyhow::Result<Option<Self>> {
        let all = &arguments.regions;
        let (name, regions) = match (name, &arguments.space_regions[..]) {
            (None, []) => return Ok(None),
            (None, _) => bail!("--space-regions needs --space, with another name than default"),
            (Some(name), []) => (name, &all[all.len().saturating_sub(2)..]),
            (Some(name), chosen) => (name, chosen),
        };
        if let Some(unknown) = regions.iter().find(|region| !all.contains(region)) {
            bail!("--space-regions names {unknown}, which is not one of --regions");
        }
        let (regions, outsiders): (Vec<_>, Vec<_>) =
            all.iter().copied().partition(|region| regions.contains(region));
        let witness = outsiders.first().copied().filter(|_| regions.len() == 2);
        Ok(Some(Self { name, regions, witness }))
    }

    /// Returns the space's Redis listener in `process`, if that is a member.
    pub(super) fn redis(&self, process: &DemoRegion) -> Option<SocketAddr> {
        let port = process.redis.port().checked_add(1)?;
        self.regions.contains(&process.name).then(|| SocketAddr::new(process.redis.ip(), port))
    }

    /// Creates the space, and waits until it is ready. One from an earlier start stays as the user has left it.
    pub(super) async fn create(
        &self,
        plan: &DemoPlan,
        credentials: Option<&DemoCredentials>,
    ) -> anyhow::Result<()> {
        let deadline = Instant::now() + CREATION_TIMEOUT;
        loop {
            let mut client = CliClient::trusting(credentials.map(|it| it.ca_file.clone()));
            if let Some(credentials) = credentials {
                client.use_token(&TokenSource::Text(credentials.token.clone()))?;
            }
            let listeners = plan.processes.iter().map(|process| plan.url(process.admin).parse());
            let listeners = listeners.collect::<Result<Vec<_>, _>>()?;
            let space = self.clone();
            match tokio::task::spawn_blocking(move || space.try_create(&client, &listeners)).await?
            {
                // A region that has not heard of the space yet answers 404, and 412 if it is asked to create it.
                Err(CliError::Refused(problem))
                    if (!problem.is_final() || matches!(problem.status, 404 | 412))
                        && Instant::now() < deadline => {}
                result => {
                    return result
                        .with_context(|| format!("cannot create the space {}", self.name));
                }
            }
            tokio::time::sleep(RETRY_INTERVAL).await;
        }
    }

    fn try_create(&self, client: &CliClient, listeners: &[Address]) -> Result<(), CliError> {
        let call = |method| {
            RestCall::new(
                method,
                &listeners[0],
                RestTarget::at("/v1/spaces").segment(self.name.as_str()),
            )
        };
        match client.send(call("GET")) {
            Err(CliError::Refused(problem)) if problem.status == 404 => {
                let goal = json!({"regions": self.regions, "witness": self.witness});
                let absent = vec![("If-None-Match", "*".to_owned())];
                client.send(call("PUT").headers(absent).json(goal.to_string()))?
            }
            found => found?,
        };
        for listener in listeners {
            client.send(
                RestCall::new("GET", listener, RestTarget::at("/readyz")).in_space(self.name),
            )?;
        }
        Ok(())
    }
}
