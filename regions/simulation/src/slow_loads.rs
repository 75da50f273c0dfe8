//! The load of a huge Redis key could use up a script's time. No world has such a key, so this test builds one.

use std::collections::BTreeSet;
use std::sync::Arc;

use parking_lot::Mutex;
use tombolo_datatypes::DataType;
use tombolo_keyspace::{Abort, Script};
use tombolo_redis_executor::{
    Combiner, ExecutionObserver, Executor, Invocation, RedisClient, ScriptLimits, Unit, table_of,
};
use tombolo_region::Region;
use tombolo_replication::Strategy;
use tombolo_resp::Reply;

use crate::WorldPlan;
use crate::redis_server::BareFrontend;
use crate::test_cluster::Cluster;

const ELEMENT_BYTES: usize = 1_000_000;
/// So many elements make a key slow to load.
const ELEMENTS: i64 = 68;

/// Records the number of finished loads whenever an attempt takes its permit.
#[derive(Debug)]
struct LoadObserver {
    region: Region,
    loads: Arc<Mutex<Vec<u64>>>,
}

impl ExecutionObserver for LoadObserver {
    fn began_in_background(&self) {
        self.loads.lock().push(self.region.data().view().collection_use().loads);
    }
}

/// A script that runs its arguments as a command.
fn call_arguments(
    Script { arguments, call, .. }: Script<'_>,
    _: ScriptLimits,
) -> Result<Reply, Abort> {
    call(arguments.to_vec()).ok_or(Abort::Exhausted)
}

#[test]
fn a_script_begins_again_once_its_huge_key_is_loaded() {
    let cluster = Cluster::boot(2, &WorldPlan::single(1, 1), |_, _, settings| {
        settings.overlay.seal_bytes = 1;
        settings.overlay.recent_bytes_max = 0;
    });
    cluster.wait_until(Cluster::is_linked);
    cluster.define_as(table_of(0), DataType::Redis, Strategy::MultiLeader);
    cluster.set_cuts(|from, to| from != to);
    let region = &cluster.regions[0];
    let loads = Arc::default();
    let observer = Box::new(LoadObserver { region: region.clone(), loads: Arc::clone(&loads) });
    let executor =
        Executor::new(region.restricted(), call_arguments, Arc::new(BareFrontend), observer);
    let execute = |words: &[&str]| {
        let request = words.iter().map(|word| word.as_bytes().into()).collect();
        let unit = Unit::One(Invocation::parse(request).unwrap());
        let mut client = RedisClient::new(Arc::clone(&executor), Combiner::default(), BareFrontend);
        cluster.run_all([(0, async move { client.execute_one(0, unit).await })]).remove(0)
    };
    let element = "v".repeat(ELEMENT_BYTES);
    for length in 1..=ELEMENTS {
        assert_eq!(execute(&["RPUSH", "queue", &element]), Reply::Integer(length));
    }
    cluster.wait_until(|_| {
        region.data().view().evict_idle_items(&mut BTreeSet::new());
        region.data().view().collection_use().bytes == 0
    });
    let before = region.data().view().collection_use().loads;
    loads.lock().clear();

    // The script declares no key, so the leader cannot load it ahead.
    let length = execute(&["EVAL", "script", "0", "RPUSH", "queue", "last"]);
    assert_eq!(length, Reply::Integer(ELEMENTS + 1));
    assert_eq!(*loads.lock(), [before, before + 1]);
    assert_eq!(region.data().view().collection_use().loads, before + 1);
}
