//! Clients with sessions retry keyed increments in any region, and each total must count each key once.
//!
//! For example, us-east adds 5 and its answer is lost. The client retries in eu-west, which lacks that write and adds 5
//! again. Each region must then report that the counter is 5 too high. A retry in us-east must add nothing.
//!
//! ```text
//! define ─▶ requests and retries, through faults ─▶ every request is decided ─▶ regions agree ─▶ check the totals
//! ```

mod client;
mod request;
mod totals;

use core::time::Duration;

use futures_util::future::{join3, try_join_all};
use tokio::time::sleep;
use tombolo_datatypes::{DataType, Fields, Operation};
use tombolo_replication::request::{ErrorCode, Guarantees, WriteOptions};
use tombolo_replication::{
    Acks, LeaderFollower, Preset, Quorum, Schema, SemiSync, Strategy, TableGroupName, Takeover,
};
use tombolo_resolvers::ResolverKind;

use self::client::RetryingClient;
use super::stock::STOCK;
use super::{Application, json, write};
use crate::Random;
use crate::invariant::Violation;
use crate::request::{ClientOperation, ClusterCommand};

/// The number of items in each table.
const KEYS: u64 = 2;
/// The declared counters of each document.
const FIELDS: [&str; 2] = ["/likes", "/views"];
/// The size and the interval of the documents that push earlier changes out of a short log.
const FILL_BYTES: usize = 2_000;
const FILL_EVERY: Duration = Duration::from_millis(400);
/// The size up to which a log counts as short.
const SHORT_LOG_BYTES_MAX: u64 = 16_384;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Table {
    Counters,
    Documents,
    Stock,
    HomeCounters,
    HomeDocuments,
}

/// The settings of the tables with a home, and the ways in which that home moves.
#[derive(Clone, Copy, Debug)]
struct HomePolicy {
    acks: Acks,
    failover_after_ms: Option<u64>,
    takeovers: &'static [Takeover],
}

/// The choices of one world.
pub(super) struct Retries<'a> {
    application: Application<'a>,
    home_policy: HomePolicy,
    /// The first value of each bounded counter.
    stock: i64,
}

impl Table {
    /// The tables without a home. They are all multi-leader, or all have one quorum.
    const WITHOUT_HOME: &[Self] = &[Self::Counters, Self::Documents, Self::Stock];
    /// The tables with a home. They form one group.
    const WITH_HOME: &[Self] = &[Self::HomeCounters, Self::HomeDocuments];

    fn all() -> impl Iterator<Item = Self> {
        Self::WITH_HOME.iter().chain(Self::WITHOUT_HOME).copied()
    }

    fn name(self) -> &'static str {
        match self {
            Self::Counters => "counters",
            Self::Documents => "documents",
            Self::Stock => STOCK,
            Self::HomeCounters => "home_counters",
            Self::HomeDocuments => "home_documents",
        }
    }

    fn data_type(self) -> DataType {
        match self {
            Self::Counters | Self::HomeCounters => DataType::Counter,
            Self::Documents | Self::HomeDocuments => DataType::Document,
            Self::Stock => DataType::BoundedCounter,
        }
    }

    fn has_home(self) -> bool {
        Self::WITH_HOME.contains(&self)
    }

    /// Returns the JSON pointers of an item's counters.
    fn pointers(self) -> &'static [&'static str] {
        if self.data_type() == DataType::Document { &FIELDS } else { &[""] }
    }

    fn schema(self) -> Schema {
        if self.data_type() != DataType::Document {
            return Schema::default();
        }
        let declare = |pointer| (pointer, serde_json::json!({"type": "counter"}));
        let declared: serde_json::Value = FIELDS.into_iter().map(declare).collect();
        let Ok(fields) = Fields::parse(&declared.to_string()) else { unreachable!("a constant") };
        Schema { fields, ..Schema::default() }
    }
}

impl HomePolicy {
    fn choose(random: &mut Random) -> Self {
        let automatic = |acks| Self {
            acks,
            failover_after_ms: Some(1_000),
            takeovers: &[Takeover::Planned, Takeover::Unplanned],
        };
        let semi_sync = automatic(Acks::SemiSync(SemiSync { followers: 1 }));
        random.pick([
            semi_sync,
            automatic(Acks::Sync),
            automatic(Acks::Async),
            Self { acks: Acks::Async, failover_after_ms: None, takeovers: &[Takeover::Planned] },
            Self { takeovers: &[Takeover::Unplanned, Takeover::Forced], ..semi_sync },
        ])
    }

    /// Returns true if a new home may serve without a write that merges later.
    fn may_merge_stranded_writes(self) -> bool {
        self.takeovers.contains(&Takeover::Forced)
            || self.acks == Acks::Async && self.takeovers.contains(&Takeover::Unplanned)
    }
}

impl<'a> Retries<'a> {
    pub(super) async fn run_and_check(application: Application<'a>) -> Result<(), Violation> {
        let plan = &application.0.plan;
        let mut random = Random::new(plan.seed ^ 0x4e74_4ed0);
        let home_policy = HomePolicy::choose(&mut random);
        // With little stock, regions borrow shares and refuse some attempts.
        let stock = random.pick([200, 100_000]);
        let retries = Self { application, home_policy, stock };
        retries.define(&mut random).await?;
        try_join_all((0..KEYS).map(|key| retries.create_stock(key, random.next_u64()))).await?;

        let count = plan.regions * plan.clients_per_region;
        let client = |nth| RetryingClient::new(application, nth % plan.regions, random.next_u64());
        let clients = try_join_all((0..count).map(client).map(RetryingClient::run));
        let moves = retries.move_home(random.next_u64());
        let filling = retries.fill_logs(random.next_u64());
        let (requests, ..) = join3(clients, moves, filling).await;
        retries.check_totals(&requests?.concat()).await
    }

    async fn define(&self, random: &mut Random) -> Result<(), Violation> {
        let workload = self.application.0;
        let HomePolicy { acks, failover_after_ms, .. } = self.home_policy;
        let home = random.pick(&workload.names);
        let group = TableGroupName::new("home");
        let with_home =
            Strategy::LeaderFollower(LeaderFollower { home, acks, failover_after_ms, group });
        let quorum = Quorum::preset(random.pick(Preset::ALL), workload.plan.regions);
        let without_home = random.pick([Strategy::MultiLeader, Strategy::Quorum(quorum)]);
        workload.log(format!("the tables have {without_home:?} and {:?}", self.home_policy));
        let define = |table: Table| {
            let mut random = Random::new(random.next_u64());
            let kind = (table.data_type(), ResolverKind::for_type(table.data_type())[0]);
            let strategy = if table.has_home() { with_home } else { without_home };
            let settings = (strategy, table.schema());
            async move { self.application.define(table.name(), kind, settings, &mut random).await }
        };
        try_join_all(Table::all().map(define)).await.map(drop)
    }

    async fn create_stock(&self, key: u64, seed: u64) -> Result<(), Violation> {
        let workload = self.application.0;
        let mut random = Random::new(seed);
        let counter = json(&format!(r#"{{"floor":0,"value":{}}}"#, self.stock));
        loop {
            let region = random.index(workload.plan.regions);
            let creation = write(STOCK, key, Operation::Put(counter.clone()));
            match self.application.write_one(region, creation, WriteOptions::default()).await {
                Some(Ok(_)) => return Ok(()),
                Some(Err(failure)) if failure.code == ErrorCode::VersionMismatch => return Ok(()),
                _ => workload.wait_to_retry(STOCK, region).await?,
            }
        }
    }

    /// Moves the home now and then, until the world heals.
    async fn move_home(&self, seed: u64) {
        let workload = self.application.0;
        let mut random = Random::new(seed);
        loop {
            sleep(Duration::from_millis(random.below(4_000))).await;
            if workload.is_healed() {
                return;
            }
            let table = random.pick(Table::WITH_HOME).name();
            let to = random.pick(&workload.names);
            let takeover = random.pick(self.home_policy.takeovers);
            let command = ClusterCommand::Home { table, to, takeover };
            let region = random.index(workload.plan.regions);
            self.application.send(region, ClientOperation::ClusterCommand(command)).await;
        }
    }

    /// Fills short logs until the world heals, so that a region which is cut off needs a state transfer.
    async fn fill_logs(&self, seed: u64) {
        let workload = self.application.0;
        if workload.plan.tuning.journal_bytes_max > SHORT_LOG_BYTES_MAX {
            return;
        }
        let mut random = Random::new(seed);
        let guarantees = Guarantees { w: Some(1), timeout: FILL_EVERY, ..Guarantees::default() };
        let options = WriteOptions { guarantees, ..WriteOptions::default() };
        while !workload.is_healed() {
            let key = KEYS + workload.next_number();
            let document = json(&format!(r#"{{"text":"{key:0FILL_BYTES$}"}}"#));
            let filler = write(Table::Documents.name(), key, Operation::Put(document));
            self.application.write_one(random.index(workload.plan.regions), filler, options).await;
            sleep(FILL_EVERY).await;
        }
    }
}
