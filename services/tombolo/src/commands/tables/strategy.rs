//! A table's strategy: from options to JSON, and from JSON to a cell of `tombolo tables`.

use serde_json::{Map, Value, json};
use tombolo_bodies::tables::StrategyBody;

use super::object;
use crate::cli::StrategyArgs;
use crate::failure::CliError;

/// The members of a strategy in the REST contract.
pub(super) type StrategyFields = Map<String, Value>;

/// The strategy that the options name, or `None` if there are no such options.
pub(super) fn from_options(options: &StrategyArgs) -> Result<Option<StrategyFields>, CliError> {
    let mut members = match &options.mode {
        Some(json) if json.trim_start().starts_with('{') => object("strategy", json)?,
        Some(mode) => StrategyFields::from_iter([("mode".to_owned(), mode.as_str().into())]),
        None => StrategyFields::new(),
    };
    let acks = options.acks.as_deref().or(options.followers.map(|_| "semi_sync"));
    let group = options.group.as_deref().map(|name| (!name.is_empty()).then_some(name).into());
    for (mode, name, value) in [
        ("leader_follower", "home", options.home.as_deref().map(Value::from)),
        ("leader_follower", "group", group),
        ("leader_follower", "followers", options.followers.map(Value::from)),
        ("leader_follower", "acks", acks.map(Value::from)),
        ("leader_follower", "failover_after_ms", options.failover_after_ms.clone()),
        ("quorum", "preset", options.preset.as_deref().map(Value::from)),
        ("quorum", "n", options.n.map(Value::from)),
        ("quorum", "w", options.w.map(Value::from)),
        ("quorum", "r", options.r.map(Value::from)),
        ("quorum", "ordered", options.ordered.map(Value::from)),
    ] {
        let Some(value) = value else { continue };
        let chosen = members.entry("mode").or_insert_with(|| mode.into());
        if chosen != mode {
            let option = name.replace('_', "-");
            let chosen = word(chosen);
            let detail = format!("--{option} applies only to the strategy {mode}, not to {chosen}");
            return Err(CliError::Usage { detail });
        }
        members.insert(name.to_owned(), value);
    }
    Ok((options.mode.is_some() || !members.is_empty()).then_some(members))
}

/// The members of a strategy in an answer.
pub(super) fn fields(strategy: &StrategyBody) -> StrategyFields {
    match strategy {
        StrategyBody::Unknown(fields) => fields.clone(),
        known => json!(known).as_object().cloned().unwrap_or_default(),
    }
}

/// The mode and its main parameters, such as `quorum(n=3,w=2,r=2)`. It has no spaces, for scripts.
pub(super) fn summary(strategy: &StrategyFields) -> String {
    let is = |name: &str, value: Value| strategy.get(name) == Some(&value);
    let is_shown = |name: &&str| match *name {
        "followers" => is("acks", "semi_sync".into()),
        "ordered" => is("ordered", false.into()),
        _ => !is(name, Value::Null),
    };
    let parameters: Vec<_> =
        ["home", "group", "acks", "followers", "failover_after_ms", "n", "w", "r", "ordered"]
            .into_iter()
            .filter(is_shown)
            .filter_map(|name| Some(format!("{name}={}", word(strategy.get(name)?))))
            .collect();
    let mode = strategy.get("mode").map(word).unwrap_or_default();
    if parameters.is_empty() { mode } else { format!("{mode}({})", parameters.join(",")) }
}

fn word(value: &Value) -> String {
    value.as_str().map_or_else(|| value.to_string(), str::to_owned)
}

#[cfg(test)]
mod tests {
    use clap::Parser;

    use super::*;

    #[derive(Parser)]
    struct Options {
        #[command(flatten)]
        strategy: StrategyArgs,
    }

    fn parse(line: &str) -> Result<StrategyFields, String> {
        let options = Options::try_parse_from(format!("tombolo {line}").split(' '));
        let options = options.map_err(|error| error.to_string())?;
        from_options(&options.strategy).map(Option::unwrap).map_err(|error| error.to_string())
    }

    #[test]
    fn options_imply_the_mode() {
        let quorum = json!({"mode": "quorum", "w": 1, "r": 3, "ordered": false});
        assert_eq!(Value::from(parse("-w 1 -r 3 --ordered false").unwrap()), quorum);
        let manual = json!({"mode": "leader_follower", "home": "a", "failover_after_ms": null});
        assert_eq!(Value::from(parse("--home a --failover-after-ms off").unwrap()), manual);
    }

    #[test]
    fn options_that_contradict_each_other_are_refused() {
        for (line, reason) in [
            ("--strategy quorum --home a", "--home applies only to the strategy leader_follower"),
            ("--home a -w 2", "cannot be used with"),
            ("--preset balanced -r 2", "cannot be used with"),
            ("--failover-after-ms soon", "expected milliseconds, or off"),
        ] {
            assert!(parse(line).unwrap_err().contains(reason), "{line}");
        }
    }

    #[test]
    fn only_the_named_options_are_sent() {
        let acks = json!({"mode": "leader_follower", "acks": "sync"});
        assert_eq!(Value::from(parse("--acks sync").unwrap()), acks);
    }

    #[test]
    fn a_summary_has_the_mode_and_its_parameters() {
        let of = |line| summary(&parse(line).unwrap());
        assert_eq!(
            of("--home a --followers 2 --failover-after-ms 900"),
            "leader_follower(home=a,acks=semi_sync,followers=2,failover_after_ms=900)"
        );
        assert_eq!(of("--strategy multi_leader"), "multi_leader");
        assert_eq!(of("-n 3 -w 3 -r 2"), "quorum(n=3,w=3,r=2)");
    }
}
