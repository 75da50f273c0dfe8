//! All attempts of a keyed write in one region reach one decider, whichever comes first and whatever fails between them.

use core::time::Duration;
use std::sync::Arc;

use tombolo_causality::{Dot, Session, VersionVector};
use tombolo_datatypes::Operation;
use tombolo_region::{Client, ClientContext, Region, RequestError};
use tombolo_replication::idempotency::{IdempotencyKeyHash, IdempotentRequest, RequestHash};
use tombolo_replication::read_router::Hop;
use tombolo_replication::request::{ErrorCode, ItemWrite, Ttl, WriteOptions};
use tombolo_replication::{Acks, Key, MemberCommand, Strategy};

use crate::WorldPlan;
use crate::network::RegionIndex;
use crate::test_cluster::{Cluster, TABLE};
use crate::write_pipeline::{make_first_region_the_home, set_strategy};

/// The region that gets the first attempt from the one that is asked.
const PEER: RegionIndex = 0;
const ASKED: RegionIndex = 1;
/// The time in which the remaining regions notice a cut, and elect a leader.
const NOTICE_MS: u64 = 20_000;

/// The version that a request has written, which is the same for all attempts if it counts once.
type Answer = Result<VersionVector, ErrorCode>;

#[derive(Clone, Copy)]
enum Request {
    Write(u8),
    Batch(u8),
}

impl Request {
    async fn send(self, region: Region, session: Session) -> Answer {
        let (Self::Write(nth) | Self::Batch(nth)) = self;
        let request =
            IdempotentRequest { key: IdempotencyKeyHash([nth; _]), hash: RequestHash([0; _]) };
        let mut options =
            WriteOptions { identity: Some(request.into()), ..WriteOptions::default() };
        options.guarantees.wait = Duration::ZERO;
        let writes = [ItemWrite {
            table: TABLE.to_owned(),
            key: Key::new(&nth.to_string()).unwrap(),
            operation: Operation::Put(1.into()),
            condition: None,
            ttl: Ttl::Unnamed,
        }];
        let mut context = ClientContext::new(Hop::First, session);
        let mut client = Client::new(&region, &mut context);
        let code = |error: RequestError| error.failure().code;
        let result = match self {
            Self::Write(_) => {
                Ok(client.write(&writes, &options).await.map_err(code)?.items.remove(0))
            }
            Self::Batch(_) => client.batch(&writes, &options).await.map_err(code)?.remove(0),
        };
        result.map(|written| written.item.version).map_err(|failure| failure.code)
    }

    fn ask(self, cluster: &Cluster, session: Session) -> Answer {
        cluster.run_all([(ASKED, self.send(cluster.regions[ASKED].clone(), session))]).remove(0)
    }

    fn retry(self, cluster: &Cluster) -> Answer {
        self.ask(cluster, Session::new())
    }
}

/// Starts `count` regions, and lets them agree on their voters and their protocol.
fn start(count: usize) -> Cluster {
    let mut cluster = Cluster::start(count, 1);
    cluster.answer_forwarded_calls(PEER);
    cluster.wait(NOTICE_MS);
    cluster
}

/// Writes in the peer, and returns a session that the asked region does not have yet.
fn session_ahead(cluster: &mut Cluster) -> Session {
    cluster.put([PEER], 1);
    let peer = &cluster.regions[PEER];
    let mut session = Session::new();
    session
        .record_write(Dot::new(peer.replica(), peer.data().view().vector().get(&peer.replica())));
    session
}

fn cut_peer_off(cluster: &Cluster) {
    cluster.set_cuts(|from, to| from == PEER && to != PEER);
}

/// Lets the asked region pass `request` on to the peer, which is cut off at that moment.
fn pass_on_into_a_cut(cluster: &mut Cluster, request: Request) {
    // This opens the connection for forwarding.
    let session = session_ahead(cluster);
    Request::Write(0).ask(cluster, session).unwrap();
    cut_peer_off(cluster);
    let session = session_ahead(cluster);
    assert_eq!(request.ask(cluster, session), Err(ErrorCode::ForwardUnanswered));
}

/// Repairs all links, and checks that the peer has decided `request`.
fn assert_decided_by_peer(cluster: &Cluster, request: Request) {
    cluster.set_cuts(|_, _| false);
    cluster.wait(NOTICE_MS);
    let version = request.retry(cluster).unwrap();
    let authors: Vec<_> = version.iter().map(|(replica, _)| replica.region).collect();
    assert_eq!(authors, [cluster.regions[PEER].name()]);
}

#[test]
fn a_retry_follows_a_first_attempt_that_still_waits_for_its_peer() {
    let mut cluster = start(2);
    for request in [Request::Write(1), Request::Batch(2)] {
        let sessions = [session_ahead(&mut cluster), Session::new()];
        let attempts = sessions.into_iter().zip([0, 5]).map(|(session, pause_ms)| {
            let region = cluster.regions[ASKED].clone();
            (ASKED, async move {
                tokio::time::sleep(Duration::from_millis(pause_ms)).await;
                request.send(region, session).await.unwrap()
            })
        });
        let versions = cluster.run_all(attempts);
        assert_eq!(versions[0], versions[1]);
        cluster.wait(1_000);
    }
}

#[test]
fn a_region_that_has_decided_a_key_does_not_pass_its_retry_on() {
    for request in [Request::Write(1), Request::Batch(1)] {
        let mut cluster = start(2);
        cut_peer_off(&cluster);
        let first = request.retry(&cluster).unwrap();
        let session = session_ahead(&mut cluster);
        assert_eq!(request.ask(&cluster, session), Ok(first));
    }
}

#[test]
fn a_note_survives_a_power_cut_and_blocks_no_other_key() {
    let mut cluster = start(2);
    let request = Request::Batch(1);
    pass_on_into_a_cut(&mut cluster, request);
    let settings = cluster.regions[ASKED].settings().clone();
    cluster.crash(ASKED, &WorldPlan::single(1, 1));
    let started = Region::start_on(Arc::new(cluster.disks[ASKED].for_this_process()), settings);
    cluster.regions[ASKED] = cluster.run_all([(ASKED, started)]).remove(0).unwrap();

    assert_eq!(request.retry(&cluster), Err(ErrorCode::ForwardUnanswered));
    Request::Write(2).retry(&cluster).unwrap();
    assert_decided_by_peer(&cluster, request);
}

#[test]
fn a_retry_follows_its_first_attempt_after_the_table_has_lost_its_home() {
    let mut cluster = start(3);
    make_first_region_the_home(&cluster, Acks::Async);
    let request = Request::Write(1);
    pass_on_into_a_cut(&mut cluster, request);
    cluster.wait(NOTICE_MS);
    // This attempt never leaves the region.
    assert_eq!(Request::Write(2).retry(&cluster), Err(ErrorCode::HomeUnavailable));
    cluster.run_all([(ASKED, set_strategy(cluster.regions[ASKED].clone(), Strategy::MultiLeader))]);

    assert_eq!(request.retry(&cluster), Err(ErrorCode::ForwardUnanswered));
    Request::Write(2).retry(&cluster).unwrap();
    assert_decided_by_peer(&cluster, request);
}

#[test]
fn a_region_decides_a_key_itself_once_the_noted_peer_is_removed() {
    let mut cluster = start(3);
    let request = Request::Write(1);
    pass_on_into_a_cut(&mut cluster, request);
    cluster.wait(NOTICE_MS);
    assert_eq!(request.retry(&cluster), Err(ErrorCode::ForwardUnanswered));

    let removal = MemberCommand::Remove { region: cluster.regions[PEER].name(), is_lost: true };
    let region = cluster.regions[ASKED].clone();
    cluster
        .run_all([(ASKED, async move { region.cluster().call_members(removal).await.unwrap() })]);
    request.retry(&cluster).unwrap();
}
