//! The chapter on conflict rules: what each one makes of two concurrent writes to one item.

use super::full::SummaryRow;
use super::runner::Runner;
use super::step::City::{Dublin, Singapore, Virginia};
use super::step::Expected::Output;

/// The source of the custom resolver.
const JOIN: &str = r#"const resolve = writes => writes.map(w => w.value).join(" or ")"#;

#[derive(Debug)]
struct ConflictRule {
    term: &'static str,
    table: &'static str,
    /// The options of `tables define`.
    setting: &'static str,
    /// The command that writes, with its arguments in Virginia and then in Singapore.
    command: &'static str,
    writes: [&'static str; 2],
    explanation: &'static str,
    /// The pattern of the item after both writes.
    merged: &'static str,
    in_a_cut: &'static str,
}

const TWO_CITIES: [&str; 2] = ["--string Lisbon", "--string Oslo"];

const RULES: [ConflictRule; 8] = [
    ConflictRule {
        term: "last write wins",
        table: "last",
        setting: "--type register",
        command: "put",
        writes: TWO_CITIES,
        explanation: "Last write wins is the default for a register, which is a value that is replaced whole.",
        merged: r#"… "Oslo""#,
        in_a_cut: "the later wins; the loser is kept",
    },
    ConflictRule {
        term: "first write wins",
        table: "first",
        setting: "--type register --resolver first_write_wins",
        command: "put",
        writes: TWO_CITIES,
        explanation: "First write wins suits values that must never change.",
        merged: r#"… "Lisbon""#,
        in_a_cut: "the earlier wins; the loser is kept",
    },
    ConflictRule {
        term: "largest value wins",
        table: "largest",
        setting: "--type register --resolver max",
        command: "put",
        writes: ["9", "4"],
        explanation: "With max the larger value wins, and with min the smaller.",
        merged: "… 9",
        in_a_cut: "the larger wins; the loser is kept",
    },
    ConflictRule {
        term: "counter (CRDT)",
        table: "counter",
        setting: "--type counter",
        command: "patch",
        writes: [r#"{"increment":1}"#, r#"{"increment":10}"#],
        explanation: "The next three types are CRDTs, which merge both writes. A counter adds them up. It cannot refuse\n\
            a write, so two withdrawals can take it below zero.",
        merged: "… 11",
        in_a_cut: "both increments count",
    },
    ConflictRule {
        term: "set (CRDT)",
        table: "set",
        setting: "--type set",
        command: "patch",
        writes: [r#"{"add":["tea"]}"#, r#"{"add":["milk"]}"#],
        explanation: "A set keeps both elements. By default, an addition beats a concurrent removal of that element.",
        merged: r#"… ["milk","tea"]"#,
        in_a_cut: "both additions hold",
    },
    ConflictRule {
        term: "document (CRDT)",
        table: "document",
        setting: "--type document",
        command: "patch",
        writes: [r#"--merge {"city":"Lisbon"}"#, r#"--merge {"name":"Alice"}"#],
        explanation: "A document merges field by field. If both sides set one field, the last write wins it, and the other\n\
            is kept as a conflict. A field can also be a counter or a set. The quantities of a cart need\n\
            --fields '{\"/lines/*/qty\":{\"type\":\"counter\"}}'.",
        merged: r#"… {"city":"Lisbon","name":"Alice"}"#,
        in_a_cut: "edits of different fields both hold",
    },
    ConflictRule {
        term: "the user decides",
        table: "siblings",
        setting: "--type register --resolver siblings",
        command: "put",
        writes: TWO_CITIES,
        explanation: "With siblings, readers get both values until somebody writes the item again.",
        merged: r#"…{"value":"Lisbon",…{"value":"Oslo",…"#,
        in_a_cut: "readers get both values",
    },
    ConflictRule {
        term: "your function decides",
        table: "custom",
        setting: "--type register --resolver custom --function join",
        command: "put",
        writes: TWO_CITIES,
        explanation: "A custom resolver is your own JavaScript function. This one joins both texts.",
        merged: r#"… "Lisbon or Oslo""#,
        in_a_cut: "the function merges both",
    },
];

pub(super) async fn show(runner: &mut Runner) -> anyhow::Result<Vec<SummaryRow>> {
    runner.transcript.chapter("Conflict rules").await?;
    runner.transcript.say(
        "Without a single leader, two regions can write one item at once. The table's type and resolver\n\
         decide what all regions then show. Define a multi-leader table for each rule.",
    )?;
    runner.show(&Virginia.runs("resolvers install join -").with_input(JOIN)).await?;
    for ConflictRule { table, setting, .. } in RULES {
        runner.show(&Virginia.runs(format!("tables define {table} {setting}"))).await?;
    }

    runner
        .transcript
        .say("Cut Singapore off. Write the item alice first in Virginia, and then in Singapore.")?;
    runner.converge().await?;
    runner.cut_off(Singapore).await?;
    for ConflictRule { table, command, writes, .. } in RULES {
        for (city, write) in [Virginia, Singapore].into_iter().zip(writes) {
            runner.show(&city.runs(format!("{command} {table} alice {write}"))).await?;
        }
    }
    runner.transcript.say("Reconnect Singapore.")?;
    runner.reconnect(Singapore).await?;

    let mut rows = Vec::new();
    for ConflictRule { term, table, setting, explanation, merged, in_a_cut, .. } in RULES {
        runner.transcript.say(explanation)?;
        runner.show(&Dublin.runs(format!("get {table} alice")).expecting(Output(merged))).await?;
        // A resolver needs the type register, which would only widen the table.
        let setting = setting.strip_prefix("--type register ").unwrap_or(setting);
        rows.push(SummaryRow::new(term, setting, in_a_cut));
    }

    runner.transcript.say(
        "A write that loses is kept as a conflict, by default for 30 days, and you can restore it.",
    )?;
    let loser = Output(r#"…"Oslo" (ap-southeast)  "Lisbon" (us-east)  open…"#);
    runner.show(&Dublin.runs("conflicts --table last").expecting(loser)).await?;
    Ok(rows)
}
