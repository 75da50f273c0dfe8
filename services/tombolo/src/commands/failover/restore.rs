//! `tombolo failover TABLE --restore CHANGE` repeats a void write, or a void transaction as a whole.
//!
//! The request has an idempotency key of its own, so a second restore changes nothing.

use serde_json::value::RawValue;
use serde_json::{Value, json};
use tombolo_bodies::homes::HomeBody;

use crate::cli::OutputFormat;
use crate::client::{RestCall, RestTarget};
use crate::commands::CommandContext;
use crate::failure::CliError;
use crate::output::plain;

/// The part of a void change that concerns one item.
struct RepeatedWrite<'a> {
    table: &'a str,
    key: &'a str,
    method: &'static str,
    body: Option<&'a RawValue>,
    ttl_ms: Option<&'a Value>,
    if_match: Option<&'a str>,
    if_none_match: Option<&'a str>,
}

pub(super) fn run(
    cx: &mut CommandContext<'_>,
    reign: HomeBody,
    change: &str,
) -> Result<(), CliError> {
    let admin = cx.options.admin();
    let mut reigns = Vec::new();
    for other in reign.group_tables.iter().filter(|table| **table != reign.table) {
        let home = RestTarget::table(other).segment("home");
        reigns.push(cx.client.send(RestCall::new("GET", &admin, home))?.read()?);
    }
    let table = plain(&reign.table);
    reigns.insert(0, reign);
    check_whole(&reigns, change)?;
    let writes = void_writes(&reigns, change).ok_or_else(|| refusal(&reigns, change))?;
    let call = match &writes[..] {
        [] => {
            let detail = format!(
                "table {table} has no void write {} to restore in this region; `tombolo failover \
                 {table}{}` lists them",
                plain(change),
                cx.options.space_option()
            );
            return Err(CliError::Usage { detail });
        }
        [RepeatedWrite { table, key, method, body, ttl_ms, if_match, if_none_match }] => {
            let ttl = ttl_ms.map(|ttl| ("ttl_ms", ttl.to_string().replace('"', "")));
            let item = RestTarget::item(table, key).with_all(ttl.as_slice());
            let mut conditions = Vec::new();
            conditions.extend(if_match.map(|version| ("If-Match", format!("\"{version}\""))));
            conditions.extend(if_none_match.map(|any| ("If-None-Match", any.to_owned())));
            let call = RestCall::new(method, &cx.options.url, item).headers(conditions);
            body.iter().fold(call, |call, body| call.json(body.get()))
        }
        _ => RestCall::new("POST", &cx.options.url, RestTarget::at("/v1/transactions"))
            .json(transaction(&writes)),
    };
    cx.client.send(call.headers(vec![("Idempotency-Key", format!("restore-{change}"))]))?;
    for RepeatedWrite { key, .. } in writes {
        cx.printer.line(&match cx.printer.format {
            OutputFormat::Json => json!({"key": key, "restored": change}).to_string(),
            OutputFormat::Table => format!("{} restored", plain(key)),
        })?;
    }
    Ok(())
}

/// Refuses a transaction of which `reigns` list only a part.
fn check_whole(reigns: &[HomeBody], change: &str) -> Result<(), CliError> {
    let listed = || reigns.iter().flat_map(|it| &it.stranded).filter(|it| it.change == change);
    let count = listed().count();
    let total = listed().find_map(|it| it.change_writes).unwrap_or(0);
    if count >= total {
        return Ok(());
    }
    let detail = format!(
        "change {} has {total} void writes, but only {count} are listed, so nothing was restored; \
         a list is truncated, or the token may not read them all",
        plain(change)
    );
    Err(CliError::Usage { detail })
}

/// Explains why a write of `change` cannot be repeated.
fn refusal(reigns: &[HomeBody], change: &str) -> CliError {
    let writes = reigns.iter().flat_map(|reign| &reign.stranded);
    let mut writes = writes.filter(|write| write.change == change);
    let reason = writes.find_map(|write| write.refusal.as_deref());
    let detail = format!(
        "REST cannot repeat a write of change {}, so nothing was restored{}; repeat it with the \
         client that made it",
        plain(change),
        reason.map(|reason| format!(": {}", plain(reason))).unwrap_or_default()
    );
    CliError::Usage { detail }
}

/// Returns the void writes of `change`, or `None` if one of them cannot be repeated.
fn void_writes<'a>(reigns: &'a [HomeBody], change: &str) -> Option<Vec<RepeatedWrite<'a>>> {
    let all = reigns.iter().flat_map(|it| it.stranded.iter().map(|write| (&it.table, write)));
    all.filter(|(_, write)| write.void && write.change == change)
        .map(|(table, write)| {
            let listed = write.method.as_deref()?;
            Some(RepeatedWrite {
                table,
                key: &write.key,
                method: ["PUT", "PATCH", "DELETE"].into_iter().find(|method| *method == listed)?,
                body: write.value.as_deref(),
                ttl_ms: write.ttl_ms.as_ref(),
                if_match: write.if_match.as_deref(),
                if_none_match: write.if_none_match.as_deref(),
            })
        })
        .collect()
}

fn transaction(writes: &[RepeatedWrite<'_>]) -> String {
    let entry = |write: &RepeatedWrite<'_>| {
        let RepeatedWrite { table, key, method, body, ttl_ms, if_match, if_none_match } = write;
        let operation = method.to_lowercase();
        let operand = body.map_or("true", RawValue::get);
        let mut options = String::new();
        options.extend(ttl_ms.map(|ttl| format!(r#","ttl_ms":{ttl}"#)));
        options.extend(if_match.map(|version| format!(r#","if_match":{}"#, json!(version))));
        options.extend(if_none_match.map(|any| format!(r#","if_none_match":{}"#, json!(any))));
        format!(
            r#"{{"table":{},"key":{},"{operation}":{operand}{options}}}"#,
            json!(table),
            json!(key)
        )
    };
    format!(r#"{{"writes":[{}]}}"#, writes.iter().map(entry).collect::<Vec<_>>().join(","))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn reign(table: &str, writes: &[(&str, &str)]) -> HomeBody {
        let write = |(change, rest): &(&str, &str)| {
            format!(r#"{{"change":"{change}","void":true,"written_in":"","written_at":"",{rest}}}"#)
        };
        let stranded = writes.iter().map(write).collect::<Vec<_>>().join(",");
        let rest = r#""home":"","epoch":1,"state":"","deposed":[],"dry_run":false,"stranded_complete":true"#;
        serde_json::from_str(&format!(r#"{{"table":"{table}","stranded":[{stranded}],{rest}}}"#))
            .unwrap()
    }

    #[test]
    fn a_void_transaction_is_repeated_whole_or_not_at_all() {
        let put = r#""key":"x","method":"PUT","value":1.50,"ttl_ms":9,"if_none_match":"*""#;
        let delete = r#""key":"y","method":"DELETE","if_match":"v""#;
        let reigns = [
            reign("a", &[("1", put), ("2", put)]),
            reign("b", &[("1", delete), ("2", r#""key":"z""#)]),
        ];
        assert_eq!(
            transaction(&void_writes(&reigns, "1").unwrap()),
            r#"{"writes":[{"table":"a","key":"x","put":1.50,"ttl_ms":9,"if_none_match":"*"},{"table":"b","key":"y","delete":true,"if_match":"v"}]}"#
        );
        assert!(void_writes(&reigns, "2").is_none());
    }
}
