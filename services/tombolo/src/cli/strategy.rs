//! The options that choose a table's replication strategy, and those of a failover.

use clap::Args;
use serde_json::Value;
use tombolo_replication::Preset;

use super::choice::Choice;

const HEADING: &str = "Replication strategy";

const LEADER_FOLLOWER: [&str; 5] = ["home", "group", "acks", "followers", "failover_after_ms"];

/// A strategy. The options imply the mode, and the region checks their values.
#[derive(Debug, Default, Args)]
pub(crate) struct StrategyArgs {
    /// The strategy: `multi_leader`, `leader_follower`, `quorum`, or a JSON object. The options below imply
    /// it.
    #[arg(long = "strategy", value_name = "MODE|JSON", help_heading = HEADING)]
    pub(crate) mode: Option<String>,
    /// Leader-follower: the region that accepts the writes. It becomes the declared home too.
    #[arg(long, value_name = "REGION", help_heading = HEADING)]
    pub(crate) home: Option<String>,
    /// Leader-follower: a group of tables that move together, so that one transaction can write them all.
    /// An empty name leaves the group.
    #[arg(long, value_name = "NAME", help_heading = HEADING)]
    pub(crate) group: Option<String>,
    /// Leader-follower: a write waits for no follower (`async`), some (`semi_sync`) or all (`sync`).
    #[arg(long, value_name = "ACKS", help_heading = HEADING)]
    #[arg(value_parser = Choice::of(["async", "semi_sync", "sync"]))]
    pub(crate) acks: Option<String>,
    /// Leader-follower: the number of followers that a `semi_sync` write waits for.
    #[arg(long, value_name = "N", help_heading = HEADING)]
    pub(crate) followers: Option<u64>,
    /// Leader-follower: how long the home may be unreachable before another region takes over.
    #[arg(long, value_name = "MS|off", value_parser = delay_or_off, help_heading = HEADING)]
    pub(crate) failover_after_ms: Option<Value>,
    /// Quorum: a preset for N, W and R.
    #[arg(long, value_name = "NAME", conflicts_with_all = LEADER_FOLLOWER, help_heading = HEADING)]
    #[arg(conflicts_with_all = ["n", "w", "r"], value_parser = Choice::of(Preset::ALL.map(Preset::name)))]
    pub(crate) preset: Option<String>,
    /// Quorum: the number of regions that hold the table.
    #[arg(short, long, conflicts_with_all = LEADER_FOLLOWER, help_heading = HEADING)]
    pub(crate) n: Option<u64>,
    /// Quorum: the number of regions that a write waits for.
    #[arg(short, long, conflicts_with_all = LEADER_FOLLOWER, help_heading = HEADING)]
    pub(crate) w: Option<u64>,
    /// Quorum: the number of regions that a read waits for.
    #[arg(short, long, conflicts_with_all = LEADER_FOLLOWER, help_heading = HEADING)]
    pub(crate) r: Option<u64>,
    /// Quorum: whether a write first reads from N - W + 1 regions, so that it wins over all earlier writes.
    #[arg(long, value_name = "BOOL", conflicts_with_all = LEADER_FOLLOWER, help_heading = HEADING)]
    pub(crate) ordered: Option<bool>,
}

fn delay_or_off(text: &str) -> Result<Value, &'static str> {
    if text == "off" {
        return Ok(Value::Null);
    }
    text.parse::<u64>().map(Value::from).map_err(|_| "expected milliseconds, or off")
}

/// The tables whose home to show or move.
#[derive(Debug, Args)]
#[expect(clippy::struct_excessive_bools, reason = "each is a flag of the command line")]
pub(crate) struct Failover {
    /// A leader-follower table.
    #[arg(required_unless_present_any = ["from", "back"])]
    pub(crate) table: Option<String>,
    /// Move all tables whose home is this region: in all spaces, unless --space names one.
    #[arg(long, value_name = "REGION", conflicts_with = "table", requires = "to")]
    pub(crate) from: Option<String>,
    /// The region that becomes the new home.
    #[arg(long, value_name = "REGION", group = "destination")]
    pub(crate) to: Option<String>,
    /// Move the table, or all tables, back to their declared homes: in all spaces, unless --space names one.
    #[arg(long, group = "destination", conflicts_with_all = ["from", "unplanned", "force", "restore"])]
    pub(crate) back: bool,
    /// Show what would happen, and change nothing.
    #[arg(long, requires = "destination")]
    pub(crate) dry_run: bool,
    /// Fail over without the current home. Its unreplicated writes are stranded: missing until it returns.
    #[arg(long, requires = "to")]
    pub(crate) unplanned: bool,
    /// Fail over with only the reachable regions, even if acknowledged writes may be missing. Implies
    /// --unplanned.
    #[arg(long, requires = "to")]
    pub(crate) force: bool,
    /// Repeat a write that a failover discarded (EFFECT void). `tombolo failover TABLE` lists its CHANGE.
    #[arg(long, value_name = "CHANGE", conflicts_with_all = ["to", "from", "dry_run"])]
    pub(crate) restore: Option<String>,
}
