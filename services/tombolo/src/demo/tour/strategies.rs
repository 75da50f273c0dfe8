//! The chapters on the strategies: their write latency, and their writes during a partition.

use tombolo_replication::request::ErrorCode;

use super::full::SummaryRow;
use super::runner::Runner;
use super::step::City::{self, Dublin, Singapore, Virginia};
use super::step::Expected::{self, EventualOutput, Output, Refusal, Success};

/// The write was not applied, because it could not reach the leader or a quorum.
const NO_LEADER: Expected = Refusal(ErrorCode::HomeUnavailable);
const NO_QUORUM: Expected = Refusal(ErrorCode::QuorumUnavailable);
/// The leader has applied the write, but too few followers have confirmed it.
const UNCONFIRMED: Expected = Refusal(ErrorCode::WriteConcernUnmet);

#[derive(Debug)]
struct Strategy {
    term: &'static str,
    table: &'static str,
    /// The options of `tables define`.
    setting: &'static str,
    explanation: &'static str,
    /// The results while Singapore, a follower, is cut off.
    follower_cut: Cut,
    /// The results while Virginia, the leader, is cut off.
    leader_cut: Cut,
    in_a_cut: &'static str,
}

/// The expected result of a write on each side of a cut.
#[derive(Debug)]
struct Cut {
    explanation: &'static str,
    in_majority: Expected,
    in_minority: Expected,
}

const MULTI_LEADER: Strategy = Strategy {
    term: "multi-leader",
    table: "multi",
    setting: "",
    explanation: "Multi-leader (active-active) is the default. Each region answers once a write is on its own disk,\n\
        or with -w 2 (?w=2 in REST) on two disks. It checks conditions only against its own copy, so two\n\
        regions can spend the same money.",
    follower_cut: Cut {
        explanation: "Multi-leader: both sides write. Chapter 4 shows how such writes merge.",
        in_majority: Success,
        in_minority: Success,
    },
    leader_cut: Cut {
        explanation: "Multi-leader has no single leader to lose, so both sides write.",
        in_majority: Success,
        in_minority: Success,
    },
    in_a_cut: "both sides write",
};

const ASYNCHRONOUS: Strategy = Strategy {
    term: "leader-follower, async",
    table: "async",
    setting: "--home us-east --acks async",
    explanation: "Leader-follower: one region, the table's home, is the leader. The others forward their writes to it,\n\
        and it puts them in one order. With asynchronous replication, it waits for no follower.",
    follower_cut: Cut {
        explanation: "Leader-follower, async: only the leader's side writes. A write that fails with home_unavailable or\n\
        quorum_unavailable has no effect.",
        in_majority: Success,
        in_minority: NO_LEADER,
    },
    leader_cut: Cut {
        explanation: "The async table keeps its leader, which acknowledges writes that nobody else has. The majority cannot\n\
        write until the links return. If an operator fails over before that, such writes can conflict.",
        in_majority: NO_LEADER,
        in_minority: Success,
    },
    in_a_cut: "the leader's side writes; manual failover",
};

const SEMI_SYNCHRONOUS: Strategy = Strategy {
    term: "leader-follower, semi_sync",
    table: "semi_sync",
    setting: "--home us-east --acks semi_sync",
    explanation: "With semi-synchronous replication, the leader waits for its fastest follower, here Dublin.",
    follower_cut: Cut {
        explanation: "Leader-follower, semi_sync: the leader's side writes, because it still has a follower.",
        in_majority: Success,
        in_minority: NO_LEADER,
    },
    leader_cut: Cut {
        explanation: "The new leader of semi_sync writes. The old one can get no write confirmed.",
        in_majority: Success,
        in_minority: UNCONFIRMED,
    },
    in_a_cut: "the majority writes",
};

const SYNCHRONOUS: Strategy = Strategy {
    term: "leader-follower, sync",
    table: "sync",
    setting: "--home us-east --acks sync",
    explanation: "With synchronous replication, the leader waits for all followers.",
    follower_cut: Cut {
        explanation: "Leader-follower, sync: nobody gets a write confirmed. The leader has applied this one, so it will\n\
        count, unless a failover undoes it. So retry it until it is confirmed, with an --idempotency-key.",
        in_majority: UNCONFIRMED,
        in_minority: NO_LEADER,
    },
    leader_cut: Cut {
        explanation: "The sync table has failed over too. Its old leader is deposed: until it returns, writes do not wait for it.",
        in_majority: Success,
        in_minority: UNCONFIRMED,
    },
    in_a_cut: "one lost follower fails every write",
};

const LEADERLESS: Strategy = Strategy {
    term: "leaderless, W=2 R=2",
    table: "quorum",
    setting: "--preset balanced",
    explanation: "Leaderless (quorum): any region writes to W of the N regions, and reads from R. With W + R > N, a read\n\
        misses no acknowledged write. A write first reads the earlier ones, so it takes two round trips.\n\
        Concurrent writes can still conflict.",
    follower_cut: Cut {
        explanation: "Leaderless: only the majority writes.",
        in_majority: Success,
        in_minority: NO_QUORUM,
    },
    leader_cut: Cut {
        explanation: "Leaderless needs no failover. Again only the majority writes.",
        in_majority: Success,
        in_minority: NO_QUORUM,
    },
    in_a_cut: "the majority writes",
};

const TABLES_WITH_FAILOVER: [&str; 2] = [SEMI_SYNCHRONOUS.table, SYNCHRONOUS.table];

pub(super) async fn show_latencies(runner: &mut Runner) -> anyhow::Result<Vec<SummaryRow>> {
    runner.transcript.chapter("Three strategies and their write latency").await?;
    runner.transcript.say(
        "Each table chooses a strategy. A round trip from Virginia takes 71 ms to Dublin, and 236 ms to\n\
         Singapore. Each time below is the median of three such writes over HTTP.",
    )?;
    let mut rows = Vec::new();
    for strategy in [MULTI_LEADER, ASYNCHRONOUS, SEMI_SYNCHRONOUS, SYNCHRONOUS, LEADERLESS] {
        let Strategy { term, table, setting, explanation, in_a_cut, .. } = strategy;
        runner.transcript.say(explanation)?;
        let define = format!("tables define {table} --type register {setting}");
        runner.show(&Virginia.runs(define)).await?;
        runner.show(&Virginia.runs(format!("put {table} a 1"))).await?;
        let near_ms = runner.show_write_time(Virginia, table).await?;
        runner.show(&Singapore.runs(format!("put {table} b 1"))).await?;
        let far_ms = runner.show_write_time(Singapore, table).await?;
        rows.push(SummaryRow {
            term,
            setting: if setting.is_empty() { "the default" } else { setting },
            write_latencies: format!("{near_ms:3.0}, {far_ms:3.0}"),
            in_a_cut,
        });
    }

    runner.transcript.say(
        "With a leader, conditions hold in all regions: --if-absent, compare-and-set with --if-match, and\n\
         transactions. A balance or a lock needs that. Here only one of two customers gets the seat.",
    )?;
    let take_seat =
        |name| format!("put semi_sync seat --string {name} --if-absent --idempotency-key {name}");
    runner.show(&Dublin.runs(take_seat("ann"))).await?;
    runner
        .show(&Singapore.runs(take_seat("bob")).expecting(Refusal(ErrorCode::VersionMismatch)))
        .await?;
    Ok(rows)
}

/// Leaves Singapore cut off.
pub(super) async fn cut_off_a_follower(runner: &mut Runner) -> anyhow::Result<SummaryRow> {
    runner.transcript.chapter("Writes during a network partition").await?;
    runner.restore_leader(&TABLES_WITH_FAILOVER).await?;
    runner.transcript.say(
        "First cut only the link between Singapore and Virginia. Requests to the leader and replication both take\n\
         a detour through Dublin, so these writes only take longer.",
    )?;
    runner.cut(Singapore, Virginia).await?;
    runner.show(&Singapore.runs("put semi_sync c 1")).await?;
    runner.show(&Singapore.runs("put multi c 1")).await?;
    runner.show(&Virginia.runs("get multi c").expecting(EventualOutput("… 1"))).await?;

    runner.transcript.say("Now cut Singapore off from Dublin too.")?;
    runner.cut(Singapore, Dublin).await?;

    runner.transcript.say(
        "Virginia has opened its circuit breakers for Singapore, as it does for a peer that is silent for a\n\
        second. An open breaker lets no request through to that peer.",
    )?;
    let open = EventualOutput("…ap-southeast  replication  open…");
    runner.show(&Virginia.runs("links breakers").expecting(open)).await?;

    for strategy in [MULTI_LEADER, ASYNCHRONOUS, SEMI_SYNCHRONOUS, SYNCHRONOUS, LEADERLESS] {
        write_on_both_sides(runner, strategy.table, &strategy.follower_cut, Virginia, Singapore)
            .await?;
    }
    Ok(SummaryRow::new("circuit breaker", "always on", "opens, and stops requests to that region"))
}

pub(super) async fn cut_off_the_leader(runner: &mut Runner) -> anyhow::Result<SummaryRow> {
    runner.transcript.chapter("Automatic failover").await?;
    runner.restore_leader(&TABLES_WITH_FAILOVER).await?;
    runner.transcript.say("Write to the semi_sync table, and cut off its leader, Virginia.")?;
    runner.show(&Virginia.runs("put semi_sync balance 100")).await?;
    runner.cut_off(Virginia).await?;

    runner.transcript.say(
        "Dublin and Singapore are a majority, and agree on a new leader by themselves. It has every\n\
        acknowledged write. The next command only shows the leader.",
    )?;
    let moved = EventualOutput("…semi_sync  eu-west…serving  us-east…");
    runner.show(&Dublin.runs("failover semi_sync").expecting(moved)).await?;
    let read = Dublin.runs("get semi_sync balance --consistency strong");
    runner.show(&read.expecting(Output("… 100"))).await?;

    for strategy in [SEMI_SYNCHRONOUS, SYNCHRONOUS, ASYNCHRONOUS, MULTI_LEADER, LEADERLESS] {
        write_on_both_sides(runner, strategy.table, &strategy.leader_cut, Dublin, Virginia).await?;
    }
    reconnect_the_old_leader(runner).await?;
    Ok(SummaryRow::new(
        "automatic failover",
        "--acks semi_sync, or sync",
        "a new leader has all acknowledged writes",
    ))
}

async fn reconnect_the_old_leader(runner: &mut Runner) -> anyhow::Result<()> {
    runner.transcript.say(
        "Virginia's eventual reads still show its unconfirmed write to semi_sync. A strong read never does.",
    )?;
    runner.show(&Virginia.runs("get semi_sync b").expecting(Output("… 2"))).await?;
    let strong = Virginia.runs("get semi_sync b --consistency strong");
    runner.show(&strong.expecting(NO_LEADER)).await?;

    runner.transcript.say(
        "Reconnect Virginia. It becomes a follower, and undoes that write. The write is listed as stranded\n\
         and void, so that an operator can still see and restore it.",
    )?;
    runner.reconnect(Virginia).await?;
    runner.show(&Virginia.runs("get semi_sync b").expecting(EventualOutput("… 1"))).await?;
    let listed = EventualOutput("…semi_sync  eu-west…\nb …void…");
    runner.show(&Dublin.runs("failover semi_sync").expecting(listed)).await
}

async fn write_on_both_sides(
    runner: &Runner,
    table: &str,
    cut: &Cut,
    majority: City,
    minority: City,
) -> anyhow::Result<()> {
    runner.transcript.say(cut.explanation)?;
    for (city, key, expected) in
        [(majority, "a", cut.in_majority), (minority, "b", cut.in_minority)]
    {
        // A write would wait five seconds for its confirmation.
        let timeout = if matches!(expected, Success) { "" } else { "--timeout-ms 1000" };
        runner
            .show(&city.runs(format!("put {table} {key} 2 {timeout}")).expecting(expected))
            .await?;
    }
    Ok(())
}
