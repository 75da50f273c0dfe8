//! The fields of a table's form, as a REST body and as a command. The region checks their meaning.

use std::collections::BTreeMap;

use serde_json::{Value, json};
use tombolo_bodies::tables::StrategyBody;
use tombolo_causality::CollectFew as _;
use tombolo_datatypes::DataType;
use tombolo_resolvers::ResolverKind;

use crate::command::ShellCommand;
use crate::context::Context;
use crate::data::model::Table;
use crate::data::{Choice, choices};
use crate::error::Error;
use crate::time::field::duration;

const DEFINITION: [&str; 5] = ["type", "resolver", "function", "consistency", "eviction"];
const LEADER_FOLLOWER: [&str; 5] = ["home", "group", "acks", "followers", "failover_after_ms"];
const QUORUM: [&str; 4] = ["preset", "w", "r", "ordered"];

/// `former_group` names the group that the table had, so that an empty field can leave it. `acting_home` is set
/// while the table is away, so that an untouched field does not declare that home.
const OTHERS: [&str; 9] = [
    "table",
    "name",
    "mode",
    "fields",
    "ttl_ms",
    "conflict_retention_s",
    "bytes_max",
    "former_group",
    "acting_home",
];

/// The filled fields. `table` names a table to change, and `name` a new one.
pub(super) struct TableForm(BTreeMap<&'static str, String>);

impl TableForm {
    pub(super) fn submitted(cx: &Context) -> Self {
        let names = OTHERS.into_iter().chain(DEFINITION).chain(LEADER_FOLLOWER).chain(QUORUM);
        let filled = names.filter_map(|name| Some((name, cx.filled(name)?.trim().to_owned())));
        Self(filled.collect_few())
    }

    /// The form of `table`. Settings whose defaults follow the strategy stay empty.
    pub(super) fn of(table: &Table) -> Result<Self, Error> {
        let fields = match &table.strategy {
            StrategyBody::MultiLeader => Vec::new(),
            // The form would replace a strategy that it cannot show.
            StrategyBody::Unknown(_) => {
                let detail = "The table's strategy needs the console of a later release.";
                return Err(Error::Input(detail.to_owned()));
            }
            StrategyBody::LeaderFollower { home, group, acks, followers, .. } => vec![
                ("mode", "leader_follower".to_owned()),
                ("home", home.clone()),
                ("acting_home", table.away_from().map(|_| home.clone()).unwrap_or_default()),
                ("group", group.clone().unwrap_or_default()),
                ("acks", acks.clone()),
                ("followers", followers.map(|count| count.to_string()).unwrap_or_default()),
            ],
            StrategyBody::Quorum { preset: Some(preset), ordered, .. } => vec![
                ("mode", "quorum".to_owned()),
                ("preset", preset.clone()),
                ("ordered", ordered.to_string()),
            ],
            StrategyBody::Quorum { w, r, ordered, .. } => vec![
                ("mode", "quorum".to_owned()),
                ("w", w.to_string()),
                ("r", r.to_string()),
                ("ordered", ordered.to_string()),
            ],
        };
        Ok(Self(fields.into_iter().chain([("table", table.name.clone())]).collect_few()))
    }

    pub(super) fn get(&self, name: &str) -> &str {
        match (self.0.get(name), name) {
            (Some(value), _) => value,
            (None, "mode") => "multi_leader",
            (None, "type") if !self.0.contains_key("table") => "register",
            (None, "resolver") if self.0.contains_key("function") => "custom",
            (None, _) => "",
        }
    }

    /// The words that the field `name` takes.
    pub(super) fn words(&self, name: &str) -> Vec<Choice> {
        let words = match name {
            "type" => return choices(DataType::ALL.map(DataType::name), self.get(name)),
            "acks" => "async semi_sync sync",
            "preset" => "balanced write_heavy read_heavy",
            "ordered" => "true false",
            "eviction" => "allkeys-lru volatile-lru",
            _ => "eventual read_your_writes monotonic_reads session bounded quorum strong",
        };
        choices(words.split(' '), self.get(name))
    }

    /// The resolvers of each type, its default first.
    pub(super) fn resolvers(&self) -> [(&'static str, Vec<Choice>); DataType::ALL.len()] {
        DataType::ALL.map(|data_type| {
            let names = ResolverKind::for_type(data_type).iter().map(|kind| kind.name());
            (data_type.name(), choices(names, self.get("resolver")))
        })
    }

    pub(super) fn homes(&self, members: &[String]) -> Vec<Choice> {
        choices(members, self.get("home"))
    }

    pub(super) fn body(&self) -> Result<Value, Error> {
        let mut body = json!({"strategy": {"mode": self.get("mode")}});
        for (name, text) in self.filled(&DEFINITION) {
            body[name] = text.into();
        }
        for (name, text) in self.strategy() {
            let refused = |_| Error::Input(format!("“{name}” must be a whole number."));
            body["strategy"][name] = match (name, text) {
                ("ordered", "true" | "false") => (text == "true").into(),
                ("home" | "group" | "acks" | "ordered" | "preset", _) => text.into(),
                ("failover_after_ms", _) => duration(name, text)?.into(),
                _ => text.parse::<u64>().map_err(refused)?.into(),
            };
        }
        if self.leaves_group() {
            body["strategy"]["group"] = Value::Null;
        }
        if let Some(text) = self.0.get("ttl_ms") {
            body["ttl_ms"] = duration("ttl_ms", text)?.into();
        }
        if let Some(text) = self.0.get("conflict_retention_s") {
            body["conflict_retention_s"] = retention_s(text)?.into();
        }
        if let Some(text) = self.0.get("bytes_max") {
            body["bytes_max"] = parse_optional(text, "size of a cache", "none")?;
        }
        if let Some(text) = self.0.get("fields").filter(|text| !text.is_empty()) {
            let refused = |error| Error::Input(format!("The fields are not JSON: {error}."));
            body["fields"] = serde_json::from_str(text).map_err(refused)?;
        }
        Ok(body)
    }

    pub(super) fn command(&self, cx: &Context) -> ShellCommand {
        self.with_options(match self.0.get("table") {
            Some(name) => cx.command(&["tables", "alter"]).arg(name),
            None => cx
                .command(&["tables", "define"])
                .arg(self.0.get("name").map_or("NAME", String::as_str)),
        })
    }

    fn with_options(&self, command: ShellCommand) -> ShellCommand {
        let options =
            self.filled(&DEFINITION).chain([("strategy", self.get("mode"))]).chain(self.strategy());
        let options = options
            .chain(self.leaves_group().then_some(("group", "")))
            .chain(self.filled(&["fields", "bytes_max"]));
        let options = self.filled(&["conflict_retention_s", "ttl_ms"]).chain(options);
        options.fold(command, |command, (name, text)| {
            let time = |unit: &str, never: &str| match duration(name, text) {
                Ok(Some(number)) => format!("{number}{unit}"),
                Ok(None) => never.to_owned(),
                Err(_) => text.to_owned(),
            };
            match name {
                "conflict_retention_s" => command.option("--conflict-retention", time("s", text)),
                "ttl_ms" => command.option("--ttl", time("ms", "none")),
                "failover_after_ms" => command.option("--failover-after-ms", time("", "off")),
                _ => command.option(&format!("--{}", name.replace('_', "-")), text),
            }
        })
    }

    fn leaves_group(&self) -> bool {
        self.get("mode") == "leader_follower"
            && self.get("group").is_empty()
            && self.0.contains_key("former_group")
    }

    /// The fields of the chosen mode. A browser also sends the hidden ones of the other modes.
    fn strategy(&self) -> impl Iterator<Item = (&'static str, &str)> {
        let names: &[&str] = match self.get("mode") {
            "leader_follower" => &LEADER_FOLLOWER,
            "quorum" => &QUORUM,
            _ => &[],
        };
        self.filled(names)
            .filter(|(name, text)| *name != "home" || *text != self.get("acting_home"))
            .filter(|(name, _)| *name != "followers" || self.get("acks") == "semi_sync")
            .filter(|(name, _)| *name != "preset" || self.filled(&["w", "r"]).next().is_none())
    }

    fn filled(&self, names: &'static [&'static str]) -> impl Iterator<Item = (&'static str, &str)> {
        names.iter().map(|&name| (name, self.get(name))).filter(|(_, text)| !text.is_empty())
    }
}

/// Reads the retention of conflicts, or `None` for the region's default.
fn retention_s(text: &str) -> Result<Option<u64>, Error> {
    if text == "default" {
        return Ok(None);
    }
    let endless = || Error::Input("Conflicts are kept for a duration, or by “default”.".to_owned());
    duration("conflict_retention_s", text)?.ok_or_else(endless).map(Some)
}

/// Reads a positive number, or null for the word `absent`.
fn parse_optional(text: &str, what: &str, absent: &str) -> Result<Value, Error> {
    match text.parse::<u64>() {
        Ok(number @ 1..) => Ok(number.into()),
        _ if text == absent => Ok(Value::Null),
        _ => {
            Err(Error::Input(format!("The {what} must be a positive whole number, or “{absent}”.")))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn form(fields: &'static str) -> TableForm {
        let pairs = fields.split(' ').filter_map(|pair| pair.split_once('='));
        TableForm(pairs.map(|(name, text)| (name, text.to_owned())).collect())
    }

    #[test]
    fn numbers_take_the_place_of_a_preset() {
        let strategy = |fields| form(fields).body().unwrap()["strategy"].take();
        assert_eq!(
            strategy("mode=quorum preset=read_heavy"),
            json!({"mode": "quorum", "preset": "read_heavy"})
        );
        assert_eq!(
            strategy("mode=quorum preset=read_heavy w=2"),
            json!({"mode": "quorum", "w": 2})
        );
    }

    #[test]
    fn body_and_command_hold_only_the_fields_of_the_chosen_mode() {
        let form =
            form("mode=leader_follower home=a acks=sync followers=2 failover_after_ms=off w=x");
        let strategy = json!({"mode": "leader_follower", "home": "a", "acks": "sync", "failover_after_ms": null});
        assert_eq!(form.body().unwrap(), json!({"type": "register", "strategy": strategy}));
        let command = form.with_options(ShellCommand::new("u", &[])).to_string();
        let options = "--strategy leader_follower --home a --acks sync --failover-after-ms off";
        assert!(command.starts_with(&format!("tombolo --type register {options} --")), "{command}");
    }

    #[test]
    fn an_untouched_form_asks_for_the_present_strategy() {
        let table = json!({
            "name": "t", "type": "set", "resolver": "add_wins", "consistency": "quorum", "id": "", "fields": {},
            "regions": [], "strategy": {"mode": "quorum", "n": 3, "w": 3, "r": 1, "ordered": false},
        });
        let table = Table { body: serde_json::from_value(table).unwrap(), etag: String::new() };
        let body = TableForm::of(&table).unwrap().body().unwrap();
        assert_eq!(body, json!({"strategy": {"mode": "quorum", "w": 3, "r": 1, "ordered": false}}));
    }

    #[test]
    fn the_acting_home_of_a_table_that_is_away_is_not_sent() {
        let home = |fields| form(fields).body().unwrap()["strategy"]["home"].take();
        assert_eq!(home("table=t mode=leader_follower home=b acting_home=b"), Value::Null);
        assert_eq!(home("table=t mode=leader_follower home=c acting_home=b"), "c");
    }

    #[test]
    fn fields_time_to_live_and_group_reach_body_and_command() {
        let new = form(r#"type=document fields={"/n":{}} ttl_ms=5 mode=leader_follower group=g"#);
        let strategy = json!({"mode": "leader_follower", "group": "g"});
        let body =
            json!({"type": "document", "fields": {"/n": {}}, "ttl_ms": 5, "strategy": strategy});
        assert_eq!(new.body().unwrap(), body);
        let options = r#"--ttl 5ms --type document --strategy leader_follower --group g --fields '{"/n":{}}'"#;
        assert_eq!(
            new.with_options(ShellCommand::new("u", &[])).to_string(),
            format!("tombolo {options} --url u")
        );
        let changed = form("table=t ttl_ms=none mode=leader_follower former_group=g");
        let strategy = json!({"mode": "leader_follower", "group": null});
        assert_eq!(changed.body().unwrap(), json!({"ttl_ms": null, "strategy": strategy}));
    }

    #[test]
    fn the_retention_of_conflicts_reaches_body_and_command() {
        for (fields, member, option) in [
            ("table=t conflict_retention_s=60", json!(60), "--conflict-retention 60s"),
            ("table=t conflict_retention_s=1h30m", json!(5_400), "--conflict-retention 5400s"),
            ("table=t conflict_retention_s=default", Value::Null, "--conflict-retention default"),
        ] {
            assert_eq!(form(fields).body().unwrap().get("conflict_retention_s"), Some(&member));
            let command = form(fields).with_options(ShellCommand::new("u", &[])).to_string();
            assert!(command.contains(option), "{command}");
        }
        assert!(form("conflict_retention_s=0").body().is_err());
    }

    #[test]
    fn a_function_implies_the_custom_resolver() {
        let strategy = json!({"mode": "multi_leader"});
        let body = json!({"resolver": "custom", "function": "f", "strategy": strategy});
        assert_eq!(form("table=t function=f").body().unwrap(), body);
    }

    #[test]
    fn a_bad_number_is_refused_by_its_name() {
        let error = form("mode=quorum w=1.5").body().unwrap_err();
        assert_eq!(error.to_string(), "“w” must be a whole number.");
    }
}
