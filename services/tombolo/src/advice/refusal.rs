//! This module words the remedy of a region's refusal in terms of the command that was refused.
//!
//! A suggested command quotes the user's names, and stays in the user's space.

use tombolo_bodies::problem::ProblemBody;
use tombolo_replication::request::ErrorCode as Code;

use crate::cli::{CliCommand, ClientArgs, StrategyArgs, TablesSubcommand};
use crate::output::{plain, quoted};

const SEE_STATUS: &str = "`tombolo status` shows which regions are missing.";

/// Returns the command line's own advice, or else the region's remedy.
pub(super) fn advice(
    options: &ClientArgs,
    command: &CliCommand,
    problem: &ProblemBody,
) -> Option<String> {
    let space = options.space_option();
    on_outage(command, problem)
        .or_else(|| on_table(command, problem, &space))
        .or_else(|| on_item(command, problem, &space))
        .or_else(|| problem.remedy.as_deref().map(str::to_owned))
        .map(|advice| plain(&advice))
}

/// Advises on a call that lacks other regions.
fn on_outage(command: &CliCommand, problem: &ProblemBody) -> Option<String> {
    let is_write = is_one_write(command);
    let is_read = matches!(command, CliCommand::Get(_) | CliCommand::Scan(_));
    let is_by_prefix = matches!(command, CliCommand::Delete(delete) if delete.prefix.is_some());
    Some(match Code::named(&problem.code) {
        Code::WriteConcernUnmet | Code::ForwardUnanswered if is_by_prefix => {
            format!("Repeat the command; it deletes the items that are left. {SEE_STATUS}")
        }
        Code::HomeUnavailable if matches!(command, CliCommand::Failover(_)) => {
            format!("Retry. {SEE_STATUS}")
        }
        Code::HomeUnavailable => {
            let is_unwritten = is_write && problem.outcome == "not_applied";
            let effect = if is_unwritten { "Nothing was written. " } else { "" };
            format!("{effect}Retry; if it lasts, `tombolo status` shows how to fail over.")
        }
        Code::WriteConcernUnmet if is_write && problem.retryable => {
            format!("Retry with the same --idempotency-key to wait again. {SEE_STATUS}")
        }
        Code::WriteConcernUnmet | Code::ForwardUnanswered if is_write => format!(
            "A plain retry can apply it twice. Send such writes with --idempotency-key. {SEE_STATUS}"
        ),
        Code::QuorumUnavailable if is_read => {
            format!("Retry, or read from fewer regions with -r. {SEE_STATUS}")
        }
        Code::QuorumUnavailable => format!("Retry. {SEE_STATUS}"),
        Code::StaleReplica if is_read => format!(
            "Retry with a longer --wait-ms, or accept older data with --consistency eventual. {SEE_STATUS}"
        ),
        Code::DefinitionPending
            if problem.outcome == "applied_locally"
                && matches!(table_action(command)?, TablesSubcommand::Define(_)) =>
        {
            match problem.regions.as_deref()? {
                [region] => format!("The table exists. {region} gets it when it returns."),
                _ => "The table exists. The missing regions get it when they return.".to_owned(),
            }
        }
        _ => return None,
    })
}

/// Advises on a table that is missing, or does not fit the call.
fn on_table(command: &CliCommand, problem: &ProblemBody, space: &str) -> Option<String> {
    let table = table_of(command).map_or_else(|| "TABLE".to_owned(), quoted);
    Some(match Code::named(&problem.code) {
        Code::NoSuchTable => match table_action(command) {
            Some(_) => format!("`tombolo tables{space}` lists the tables."),
            None => format!(
                "`tombolo tables{space}` lists the tables, and \
                 `tombolo tables define {table} --type TYPE{space}` creates it."
            ),
        },
        Code::NoSuchIndex => format!(
            "`tombolo tables indexes {table}{space}` lists the indexes, and \
             `tombolo tables alter {table} --index NAME=/FIELD{space}` adds one."
        ),
        Code::BadDefinition if problem.detail.contains("`strategy.home` is missing") => {
            let option = match strategy_of(command)? {
                StrategyArgs { acks: Some(_), .. } => "--acks",
                _ => "A leader-follower table",
            };
            format!("{option} needs --home REGION.")
        }
        Code::StrongNeedsHome | Code::StrategyMismatch
            if matches!(command, CliCommand::Failover(_)) =>
        {
            format!(
                "`tombolo tables{space}` shows each table's strategy. A table without a home needs no failover."
            )
        }
        Code::StrongNeedsHome if !is_one_write(command) => format!(
            "Read with --consistency quorum, or give the table a home with \
             `tombolo tables alter {table} --home REGION{space}`."
        ),
        _ => return None,
    })
}

/// Advises on a write that does not fit its item.
fn on_item(command: &CliCommand, problem: &ProblemBody, space: &str) -> Option<String> {
    use CliCommand::{Patch, Put};
    // Only the region knows the table's type.
    let remedy = problem.remedy.as_deref().unwrap_or_default();
    Some(match (Code::named(&problem.code), command) {
        (Code::WrongTypeOperation, Put(_)) if remedy.contains("takes a patch") => {
            format!("Use `tombolo patch`. {remedy}")
        }
        (Code::WrongTypeOperation, Patch(_)) if remedy.contains("takes no patch") => {
            "Write the whole value with `tombolo put`.".to_owned()
        }
        (Code::BadPatch, Patch(patch)) if !patch.merge => {
            r#"A patch is an object of operations, such as '{"increment":1}'."#.to_owned()
        }
        (Code::NoSuchItem, Patch(_)) => "Create the item with `tombolo put` first.".to_owned(),
        (Code::VersionMismatch, _) => {
            let key = quoted(key_with_version(command)?);
            let table = quoted(table_of(command)?);
            if key.trim_start_matches('\'').starts_with('-') {
                format!("`tombolo get -o json{space} -- {table} {key}` shows its version.")
            } else {
                format!("`tombolo get {table} {key} -o json{space}` shows its version.")
            }
        }
        (Code::NoSuchConflict, _) => {
            format!("`tombolo conflicts{space}` lists the conflicts with their ids.")
        }
        _ => return None,
    })
}

/// Returns true if the command sends one write, which can have an idempotency key.
fn is_one_write(command: &CliCommand) -> bool {
    match command {
        CliCommand::Put(put) => put.from.is_none(),
        CliCommand::Delete(delete) => delete.prefix.is_none(),
        CliCommand::Patch(_) | CliCommand::Transact(_) => true,
        _ => false,
    }
}

/// Returns the table whose items the command names.
fn table_of(command: &CliCommand) -> Option<&str> {
    match command {
        CliCommand::Get(get) => Some(&get.table),
        CliCommand::Put(put) => Some(&put.table),
        CliCommand::Patch(patch) => Some(&patch.table),
        CliCommand::Delete(delete) => Some(&delete.table),
        CliCommand::Scan(scan) => Some(&scan.items.table),
        CliCommand::Export(export) => Some(&export.items.table),
        _ => None,
    }
}

/// Returns the key of a write that has `--if-match`.
fn key_with_version(command: &CliCommand) -> Option<&str> {
    match command {
        CliCommand::Put(put) if put.writing.if_match.is_some() => put.key.as_deref(),
        CliCommand::Patch(patch) if patch.writing.if_match.is_some() => Some(&patch.key),
        CliCommand::Delete(delete) if delete.writing.if_match.is_some() => delete.key.as_deref(),
        _ => None,
    }
}

fn table_action(command: &CliCommand) -> Option<&TablesSubcommand> {
    if let CliCommand::Tables(tables) = command { tables.action.as_ref() } else { None }
}

fn strategy_of(command: &CliCommand) -> Option<&StrategyArgs> {
    match table_action(command)? {
        TablesSubcommand::Define(define) => Some(&define.strategy),
        TablesSubcommand::Alter(alter) => Some(&alter.strategy),
        _ => None,
    }
}
