//! The short tour tells one story in about 40 lines: three tables live through one network partition.
//!
//! It gives the result of a write in one word, and checks it as the full tour does. Its commands omit `--url`, because
//! their prompts name the region.

use std::time::{Duration, Instant};

use tombolo_replication::request::ErrorCode;

use super::runner::Runner;
use super::step::City::{self, Dublin, Singapore, Virginia};
use super::step::Expected::{EventualOutput, Refusal};
use super::step::Step;
use super::transcript::{Transcript, print, render};
use crate::demo::hints;
use crate::output::Grid;

/// The results of writes begin in this column.
const RESULT_COLUMN: usize = 56;
/// A write that took this long is printed with its time.
const NOTABLE_WAIT: Duration = Duration::from_secs(1);

#[derive(Debug)]
struct Table {
    name: &'static str,
    strategy: &'static str,
    /// The options of `tables define`.
    setting: &'static str,
}

const TABLES: [Table; 3] = [
    Table { name: "users", strategy: "multi-leader", setting: "" },
    Table {
        name: "orders",
        strategy: "leader-follower",
        setting: "--home us-east --acks semi_sync",
    },
    Table { name: "carts", strategy: "quorum", setting: "--preset balanced" },
];

pub(super) async fn show(runner: &mut Runner) -> anyhow::Result<()> {
    print(
        "Three regions run on this machine, with the real latency between Virginia,\n\
         Dublin and Singapore. Every result below is checked.",
    )?;
    define_tables(runner).await?;
    cut_off_virginia(runner).await?;
    reconnect_virginia(runner).await?;
    let program = hints::program();
    print(&format!(
        "\nTry it yourself: {program} demo (Dublin is --url 127.0.0.1:7411)\n\
         Read levels, data types and all conflict rules: {program} demo --tour --full"
    ))
}

async fn define_tables(runner: &mut Runner) -> anyhow::Result<()> {
    runner.transcript.chapter("Each table chooses how it replicates").await?;
    print("")?;
    for Table { name, setting, .. } in TABLES {
        let define = Virginia.runs(format!("tables define {name} --type register {setting}"));
        print(&typed(&define))?;
        runner.run(&define).await?;
    }
    let mut grid = Grid::new(["TABLE", "STRATEGY", "A WRITE IN VIRGINIA", "IN SINGAPORE"]);
    for Table { name, strategy, .. } in TABLES {
        let near_ms = runner.time_write(Virginia, name).await?;
        let far_ms = runner.time_write(Singapore, name).await?;
        grid.row([
            name.to_owned(),
            strategy.to_owned(),
            format!("{near_ms:16.0} ms"),
            format!("{far_ms:9.0} ms"),
        ]);
    }
    paragraph(&render(&mut grid)?)
}

async fn cut_off_virginia(runner: &mut Runner) -> anyhow::Result<()> {
    runner.transcript.chapter("Virginia is cut off").await?;
    runner.restore_leader(&["orders"]).await?;
    control_links(runner, "pause").await?;

    paragraph("Multi-leader: both sides write.")?;
    write(runner, Virginia.runs("put users alice --string Lisbon")).await?;
    write(runner, Dublin.runs("put users alice --string Oslo")).await?;

    paragraph("Quorum: only the majority writes.")?;
    let no_quorum = Refusal(ErrorCode::QuorumUnavailable);
    write(runner, Virginia.runs("put carts a 1").expecting(no_quorum)).await?;
    write(runner, Dublin.runs("put carts a 1")).await?;

    paragraph("Leader-follower: after an automatic failover, the majority writes.")?;
    write(runner, Dublin.runs("put orders a 1")).await
}

async fn reconnect_virginia(runner: &mut Runner) -> anyhow::Result<()> {
    runner.transcript.chapter("Virginia returns").await?;
    control_links(runner, "resume").await?;
    runner.converge().await?;
    for (read, value) in
        [("get users alice", r#"… "Oslo""#), ("get carts a", "… 1"), ("get orders a", "… 1")]
    {
        for city in City::ALL {
            runner.run(&city.runs(read).expecting(EventualOutput(value))).await?;
        }
    }

    paragraph("The later write wins the conflict everywhere. The other is kept.")?;
    let loser = EventualOutput(r#"…alice  "Oslo" (eu-west)  "Lisbon" (us-east)  open…"#);
    let list = Virginia.runs("conflicts").expecting(loser);
    print(&typed(&list))?;
    Transcript::result(&runner.run(&list).await?.text)
}

/// Pauses or resumes both links of Virginia, and prints both commands on one line.
async fn control_links(runner: &Runner, action: &str) -> anyhow::Result<()> {
    let step = |peer| Virginia.runs(format!("links {action} {}", runner.region(peer).name));
    let first = step(Dublin);
    let second = step(Singapore);
    print(&format!("\n{}; {}", typed(&first), second.command_line("tombolo")))?;
    runner.run(&first).await?;
    runner.run(&second).await?;
    Ok(())
}

/// Runs a write, and prints it with its result.
async fn write(runner: &Runner, step: Step) -> anyhow::Result<()> {
    let began = Instant::now();
    let result = runner.run(&step).await?;
    let time = began.elapsed();
    let word = if result.is_success { "written" } else { "refused" };
    let wait = (time >= NOTABLE_WAIT).then(|| format!(" after {:.1} s", time.as_secs_f64()));
    print(&format!("{:RESULT_COLUMN$}{word}{}", typed(&step), wait.unwrap_or_default()))
}

/// Returns a command after its prompt.
fn typed(step: &Step) -> String {
    format!("  {:9} {}", format!("{}$", step.city), step.command_line("tombolo"))
}

/// Prints an empty line, and then `text` with the indentation of the commands.
fn paragraph(text: &str) -> anyhow::Result<()> {
    print("")?;
    text.lines().try_for_each(|line| print(&format!("  {line}")))
}
