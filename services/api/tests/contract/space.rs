//! The contract runs in `default`, or below `/spaces/eu` if `TOMBOLO_TEST_SPACE` is `member` or `outsider`.
//!
//! The region under test is then the copy of that space. A second one stands for `default`, and keeps the tokens.

use std::net::{SocketAddr, TcpListener};
use std::sync::Arc;

use serde_json::{Value, json};
use tempfile::TempDir;
use tokio::task::JoinSet;
use tombolo_api::{Listeners, ServedRegion, Servers, SpaceDispatcher};
use tombolo_causality::RegionId;
use tombolo_functions::QuickJs;
use tombolo_region::{Process, Region, SpacesStatus};
use tombolo_replication::space::{CopyState, Outside, Space, SpaceCopy, SpaceId, Spaces};
use tombolo_settings::{Jwt, Settings, SpaceIdentity, Telemetry};

const NAME: &str = "eu";
const ID: SpaceId = SpaceId(1);
const OUTSIDER: &str = "outside";

/// The place at which the tests call.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Place {
    Default,
    Member,
    Outsider,
}

pub(crate) fn place() -> Place {
    let Ok(name) = std::env::var("TOMBOLO_TEST_SPACE") else { return Place::Default };
    assert!(name == "member" || name == "outsider", "TOMBOLO_TEST_SPACE is {name}");
    if name == "member" { Place::Member } else { Place::Outsider }
}

pub(crate) fn is_relayed() -> bool {
    place() == Place::Outsider
}

pub(crate) fn name() -> &'static str {
    if place() == Place::Default { "default" } else { NAME }
}

/// Returns the region that receives a call. The outsider shares the member's `default`.
pub(crate) fn receiver(path: &str) -> &'static str {
    let of_default =
        ["/v1/tokens", "/v1/spaces", "/spaces/default", "/console/login", "/console/logout"];
    let is_default = of_default.iter().any(|part| path.contains(part));
    if is_relayed() && !is_default { OUTSIDER } else { "us-east" }
}

/// Puts the prefix before a path that has none.
pub(crate) fn below(path: &str) -> String {
    if place() == Place::Default || path.starts_with("/spaces/") {
        return path.to_owned();
    }
    format!("/spaces/{NAME}{path}")
}

/// Returns the path that reaches `default`.
pub(crate) fn in_default(path: &str) -> String {
    if place() == Place::Default { path.to_owned() } else { format!("/spaces/default{path}") }
}

/// Puts the prefix into the first line of a request.
pub(crate) fn addressed(request: impl AsRef<[u8]>) -> Vec<u8> {
    let request = request.as_ref();
    let start = request.iter().position(|byte| *byte == b' ').map_or(0, |blank| blank + 1);
    let (method, rest) = request.split_at(start);
    if !rest.starts_with(b"/") || rest.starts_with(b"/spaces/") {
        return request.to_vec();
    }
    [method, below("").as_bytes(), rest].concat()
}

/// Removes the space's label from a page of metrics.
pub(crate) fn unlabelled(page: &str) -> String {
    page.replace(&format!("{{space=\"{NAME}\"}}"), "").replace(&format!("space=\"{NAME}\","), "")
}

/// Lets the grants in a request for a token cover the space too.
pub(crate) fn widen(request: &mut Value) {
    let names_spaces = request.get("spaces").is_some();
    match request.get_mut("grants").and_then(Value::as_array_mut) {
        _ if place() == Place::Default => {}
        Some(grants) => grants.iter_mut().for_each(widen),
        None if !names_spaces => request["spaces"] = json!(["*"]),
        None => {}
    }
}

/// Turns the settings into those of the space.
pub(crate) fn select(settings: &mut Settings) {
    if place() == Place::Default {
        return;
    }
    let space = SpaceIdentity { name: NAME.parse().unwrap(), id: ID };
    settings.cluster.id = settings.for_stored_space(space).cluster.id;
    settings.space = Some(space);
    let all = vec!["*".parse().unwrap()];
    for rule in &mut settings.jwt.rules.0 {
        rule.spaces.clone_from(&all);
    }
    settings.jwt.spaces = all;
}

pub(crate) fn cluster_id() -> String {
    if place() == Place::Default { "tombolo".to_owned() } else { format!("tombolo+{ID}") }
}

/// The servers in front of a region.
#[derive(Default)]
pub(crate) struct Front {
    /// The API listener and the admin listener of the member, and then those of an outsider.
    pub(crate) addresses: Vec<[SocketAddr; 2]>,
    pub(crate) default: Option<(Region, TempDir)>,
    servers: Vec<Servers>,
    dispatchers: Vec<(ServedRegion, SpaceDispatcher)>,
    statistics: JoinSet<()>,
}

impl Front {
    /// Serves `region`. The `settings` are those from before [`select`].
    pub(crate) async fn start(region: &Region, mut settings: Settings) -> Self {
        let mut front = Self::default();
        settings.jwt = region.settings().jwt.clone();
        front.listen(region.process(), &settings);
        front.serve(region);
        front.statistics.spawn(front.dispatchers[0].0.gather_statistics());
        if place() == Place::Default {
            return front;
        }
        list(region.process(), region);
        let (default, directory) = start_default(region.process(), &settings).await;
        front.serve(&default);
        if is_relayed() {
            settings.region.name = OUTSIDER.parse().unwrap();
            settings.jwt = Jwt::default();
            settings.telemetry = Telemetry::default();
            let mut process = Process::new(&settings, region.access().tls().clone());
            // The tests fill and watch one budget.
            process.memory = region.memory().clone();
            list(&process, region);
            front.listen(&process, &settings);
            front.serve(&default);
        }
        front.default = Some((default, directory));
        front
    }

    /// Lets an outsider stop before its member.
    pub(crate) fn stop_receiver_first(&mut self) {
        self.servers.reverse();
    }

    pub(crate) async fn stop(mut self) {
        self.statistics.abort_all();
        for servers in &self.servers {
            servers.stop().await.unwrap();
        }
        if let Some((default, _)) = &self.default {
            default.stop().await;
        }
    }

    fn listen(&mut self, process: &Process, settings: &Settings) {
        let [api, admin] = [(); 2].map(|()| TcpListener::bind("127.0.0.1:0").unwrap());
        self.addresses.push([&api, &admin].map(|listener| listener.local_addr().unwrap()));
        let listeners = Listeners { api, admin, redis: Vec::new() };
        self.servers.push(Servers::open(process, settings, listeners).unwrap());
    }

    fn serve(&mut self, region: &Region) {
        let dispatcher = self.servers.last().unwrap().dispatcher(region.settings(), None);
        self.dispatchers.push((dispatcher.serve(region.clone(), Vec::new(), None), dispatcher));
    }
}

async fn start_default(process: &Process, given: &Settings) -> (Region, TempDir) {
    let directory = tempfile::tempdir().unwrap();
    let mut settings = Settings::for_region(given.region.name, directory.path());
    settings.listen.replication = given.listen.replication;
    settings.cluster.regions = vec![crate::support::absent(given.region.name.as_str())];
    settings.journal.segment_bytes = 1 << 20;
    settings.security = given.security.clone();
    settings.http = given.http.clone();
    // It must not replace the list below, whose other members never run.
    let mut process = process.clone();
    process.spaces = SpacesStatus::default();
    (Region::start(process, settings, Arc::new(QuickJs)).await.unwrap(), directory)
}

/// Lists the space with the regions in the settings of `region`.
fn list(process: &Process, region: &Region) {
    let cluster = &region.settings().cluster;
    let founders: Vec<RegionId> = cluster.regions.iter().map(|member| member.name).collect();
    let copy = |&region| SpaceCopy { region, state: CopyState::Member, since: 1 };
    let space = Space {
        id: ID,
        name: NAME.parse().unwrap(),
        copies: founders.iter().map(copy).collect(),
        founders,
        witness: cluster.witnesses.first().map(|witness| witness.name),
        outside: Outside::Relay,
        is_dropped: false,
    };
    process.spaces.update(|known| {
        // Only this member is reachable for the outsider.
        for name in
            space.founders.iter().chain(&space.witness).map(RegionId::as_str).chain([OUTSIDER])
        {
            let absent = crate::support::absent(name);
            known.addresses.insert(absent.name, absent.replication);
        }
        known.addresses.insert(region.name(), region.cluster().replication_address().into());
        known.list = Some(Arc::new(Spaces { version: 1, all: vec![space] }));
    });
}

/// Lists `name` as joining, because a space admits only listed members.
pub(crate) fn invite(region: &Region, name: &str) {
    if place() == Place::Default {
        return;
    }
    let copy = SpaceCopy { region: name.parse().unwrap(), state: CopyState::Joining, since: 1 };
    region.process().spaces.update(|known| {
        Arc::make_mut(known.list.as_mut().unwrap()).all[0].copies.push(copy);
    });
}
