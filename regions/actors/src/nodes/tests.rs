//! These nodes take and release real leases, but start no regions.

use futures_util::future::join_all;
use tombolo_replication::space::{CopyState, Outside, Space, SpaceCopy, SpaceId, Spaces};
use tombolo_settings::SpaceIdentity;
use tombolo_storage::MetadataDisk;
use tombolo_storage::database::{Database as _, MemoryDatabase};
use tombolo_tls::Tls;

use super::*;
use crate::cluster::roster::candidacy::settling_time;

/// Returns one process's part in each schema. The first is that of `default`.
fn process(name: &str, schemas: &[Arc<MemoryDatabase>]) -> Vec<Nodes> {
    let region = "a".parse().unwrap();
    let mut settings = Settings::for_region(region, "");
    settings.storage.node = Some(name.to_owned());
    settings.storage.lease = Duration::from_millis(400);
    let process = Process::new(&settings, Tls::load(&settings).unwrap());
    let mut list = Spaces::default();
    let mut parts = Vec::new();
    for (nth, schema) in (0..).zip(schemas) {
        if nth > 0 {
            let id = SpaceId(nth);
            let name = format!("s{nth}").parse().unwrap();
            settings.space = Some(SpaceIdentity { name, id });
            list.all.push(Space {
                id,
                name,
                founders: vec![region],
                copies: vec![SpaceCopy { region, state: CopyState::Member, since: 0 }],
                witness: None,
                outside: Outside::Relay,
                is_dropped: false,
            });
        }
        let node = Node::new(schema.clone(), Arc::new(MetadataDisk::default()), &settings).unwrap();
        parts.push(Nodes::new(node, process.clone(), settings.clone()).unwrap());
    }
    process.spaces.update(|known| known.list = Some(Arc::new(list)));
    parts
}

async fn run(parts: &[Nodes]) {
    let roles = parts[1..].iter().map(async |nodes| {
        while let Ok(lease) = nodes.acquire().await {
            nodes.set_serves_reads(true);
            tokio::select! {
                () = nodes.await_better_node() => {}
                () = host::node::ended(Arc::clone(&lease)) => {}
            }
            nodes.set_serves_reads(false);
            lease.release().unwrap();
        }
    });
    let leaving = Notify::new();
    tokio::join!(parts[0].run(&leaving), join_all(roles)).0.unwrap();
}

#[test]
fn a_holder_releases_half_of_its_spaces_to_a_new_node() {
    actix::System::new().block_on(async {
        let schemas = [(); 5].map(|()| Arc::<MemoryDatabase>::default());
        let first = process("first", &schemas);
        let second = process("second", &schemas);
        let holds = async |parts: &[Nodes], count| {
            let is_held =
                |nth: &usize| schemas[*nth].lease().unwrap().holder == parts[*nth].node.id();
            while (1..5).filter(is_held).count() != count {
                sleep(POLL_INTERVAL).await;
            }
        };
        let join_late = async {
            holds(&first, 4).await;
            run(&second).await;
        };
        let is_even = async {
            holds(&second, 2).await;
            holds(&first, 2).await;
        };
        tokio::select! {
            _ = async { tokio::join!(run(&first), join_late) } => panic!("the nodes have ended"),
            waited = timeout(Duration::from_mins(2), is_even) => waited.unwrap(),
        }
    });
}

#[test]
fn a_node_whose_start_has_failed_asks_again_as_the_last() {
    actix::System::new().block_on(async {
        let parts = process("only", &[Arc::default(), Arc::default()]);
        let space = &parts[1];
        let standing = || {
            let entry = space.process.roster.complete(space.own(), &space.process.spaces.get());
            entry.spaces.unwrap().leases[0].standing
        };
        assert_eq!(standing(), Standing::Waiting);
        space.acquire().await.unwrap().release().unwrap();
        tokio::time::pause();
        assert_eq!(standing(), Standing::Absent);
        space.change_candidacy(|candidacy| candidacy.ask(1, Standing::Watching, None));
        assert_eq!(standing(), Standing::Failed);
        tokio::time::advance(settling_time(&space.settings)).await;
        assert_eq!(standing(), Standing::Watching);
    });
}
