//! The chapter on read levels: what each one answers on both sides of a cut.

use tombolo_replication::request::ErrorCode;

use super::full::SummaryRow;
use super::runner::Runner;
use super::step::City::{Dublin, Singapore, Virginia};
use super::step::Expected::{self, EventualOutput, Output, Refusal};

const STALE: Expected = Refusal(ErrorCode::StaleReplica);
const NEW_VALUE: Expected = Output("… 3");

#[derive(Debug)]
struct Level {
    term: &'static str,
    setting: &'static str,
    /// The other options of the read.
    options: &'static str,
    explanation: &'static str,
    in_dublin: Expected,
    in_singapore: Expected,
    in_a_cut: &'static str,
}

const LEVELS: [Level; 7] = [
    Level {
        term: "eventual",
        setting: "--consistency eventual",
        options: "",
        explanation: "An eventual read takes the local copy, so Singapore answers with the old value. This is the\n\
            default, except in leaderless tables.",
        in_dublin: EventualOutput("… 3"),
        in_singapore: Output("… 1"),
        in_a_cut: "answers, maybe with stale data",
    },
    Level {
        term: "read-your-writes",
        setting: "--consistency read_your_writes",
        options: "--session @writer",
        explanation: "Read-your-writes shows a session its own writes in any region, or refuses.",
        in_dublin: NEW_VALUE,
        in_singapore: STALE,
        in_a_cut: "refuses if it lacks the session's writes",
    },
    Level {
        term: "monotonic reads",
        setting: "--consistency monotonic_reads",
        options: "--session @reader",
        explanation: "Monotonic reads never go back in time. After this reader has seen 3, no region shows it 1.",
        in_dublin: NEW_VALUE,
        in_singapore: STALE,
        in_a_cut: "refuses if it lacks what the session read",
    },
    Level {
        term: "session",
        setting: "--consistency session",
        options: "--session @writer",
        explanation: "The level session gives both of these guarantees, with every strategy. A session gives up a write only\n\
            if that was lost with a disk or in a failover, and a header of the answer then says so.",
        in_dublin: NEW_VALUE,
        in_singapore: STALE,
        in_a_cut: "refuses in both of these cases",
    },
    Level {
        term: "bounded staleness",
        setting: "--max-staleness-ms 1000",
        options: "",
        explanation: "Bounded staleness accepts a copy that lags by at most the given time. This table measures the lag\n\
            behind its leader. A multi-leader table measures it behind every region, so both sides would refuse.",
        in_dublin: NEW_VALUE,
        in_singapore: STALE,
        in_a_cut: "refuses once the bound has passed",
    },
    Level {
        term: "quorum read",
        setting: "--consistency quorum",
        options: "",
        explanation: "A quorum read asks a majority, and sees every write that a majority has acknowledged.",
        in_dublin: NEW_VALUE,
        in_singapore: Refusal(ErrorCode::QuorumUnavailable),
        in_a_cut: "only the majority answers",
    },
    Level {
        term: "linearizable read",
        setting: "--consistency strong",
        options: "",
        explanation: "A strong read is linearizable: it sees every acknowledged write. The leader answers it, once a majority\n\
            has confirmed that it still leads. Only leader-follower tables offer it, and an async one can lose\n\
            writes in a failover.",
        in_dublin: NEW_VALUE,
        in_singapore: Refusal(ErrorCode::HomeUnavailable),
        in_a_cut: "only the majority answers, by its leader",
    },
];

/// Needs Singapore cut off, and the tables of the chapters before. Reconnects Singapore at its end.
pub(super) async fn show(runner: &mut Runner) -> anyhow::Result<Vec<SummaryRow>> {
    runner.transcript.chapter("Read levels").await?;
    runner.transcript.say(
        "Singapore is still cut off, and its copy of the item a is 1. Virginia writes 3 in a session. A session\n\
         is a token that a client sends with each request; here the file `writer` keeps it.",
    )?;
    runner.show(&Virginia.runs("put semi_sync a 3 --session @writer")).await?;

    let mut rows = Vec::new();
    for level in LEVELS {
        let Level { term, setting, options, in_a_cut, .. } = level;
        runner.transcript.say(level.explanation)?;
        let read = format!("get semi_sync a {setting} {options}");
        runner.show(&Dublin.runs(&read).expecting(level.in_dublin)).await?;
        runner.show(&Singapore.runs(&read).expecting(level.in_singapore)).await?;
        rows.push(SummaryRow::new(term, setting, in_a_cut));
    }

    runner.transcript.say(
        "A session is refused only if it has been on the other side. A user who stays in Singapore goes on\n\
         writing and reading a multi-leader table.",
    )?;
    runner.show(&Singapore.runs("put multi b 3 --session @local")).await?;
    let read = Singapore.runs("get multi b --consistency session --session @local");
    runner.show(&read.expecting(Output("… 3"))).await?;

    runner.transcript.say("Reconnect Singapore. It catches up by itself.")?;
    runner.reconnect(Singapore).await?;
    Ok(rows)
}
