//! This module parses a table's definition strictly, and gives a reason for every refusal.
//!
//! It checks syntax and vocabulary (400), then fit (422), then support (422 `not_supported_yet`).

pub(crate) mod alteration;
pub(crate) mod original;
mod schema;
pub(crate) mod strategy;

use std::sync::Arc;

use serde_json::{Map, Value};
use tombolo_causality::RegionId;
use tombolo_datatypes::{DataType, JsonText};
use tombolo_replication::{Consistency, Schema, Strategy, TableShape};
use tombolo_resolvers::ResolverKind;

use self::schema::SchemaChange;
use crate::http::vocabulary::{self, DataTypeWords, StrategyMember};
use crate::problem::{Problem, excerpt};

/// The remedy for a table that names its own `regions`.
const USE_A_SPACE: &str = "to keep a table in chosen regions, create a space with `tombolo spaces create` or \
                           PUT /v1/spaces/NAME, and define the table below /spaces/NAME";

const NAME_A_TYPE: &str = r#"Name the data type of the items, as in {"type":"register"}."#;
const WRITE_A_STRATEGY: &str =
    r#"Write it as in {"strategy":{"mode":"leader_follower","home":"REGION"}}."#;

/// A definition whose words are all in the contract.
struct RequestedDefinition<'a> {
    data_type: &'static DataTypeWords,
    resolver: &'a str,
    mode: &'a str,
    strategy: Option<&'a Map<String, Value>>,
    regions: Option<Vec<&'a str>>,
    fields: Option<&'a Map<String, Value>>,
    schema: SchemaChange,
    consistency: Option<Consistency>,
}

/// Reads the definition in `text` for a cluster of `regions`.
pub(crate) fn parse(text: &JsonText, regions: &[RegionId]) -> Result<TableShape, Problem> {
    let value = serde_json::from_str(text.as_str());
    let value: Value = value.map_err(|error| bad(format!("{error}")))?;
    let members = value.as_object().ok_or_else(|| bad("expected a JSON object"))?;
    let requested = RequestedDefinition::read(members)?;
    // `tombolo tables apply` of 0.4.0 sends the `declared_home` of a printed table back.
    let unknown = |name: &&String| {
        *name != "declared_home" && !vocabulary::DEFINITION_MEMBERS.contains(&name.as_str())
    };
    if let Some(name) = members.keys().find(unknown) {
        return Err(unknown_member(name, &vocabulary::DEFINITION_MEMBERS));
    }
    requested.check_fit(regions)?;
    requested.shape(regions)
}

impl<'a> RequestedDefinition<'a> {
    fn read(members: &'a Map<String, Value>) -> Result<Self, Problem> {
        let name = text_of(members, "type")?
            .ok_or_else(|| bad("`type` is missing").advised(NAME_A_TYPE))?;
        let data_type = vocabulary::data_type(name);
        let data_type = data_type.ok_or_else(|| {
            let known: Vec<_> = vocabulary::DATA_TYPES.iter().map(|words| words.name).collect();
            unknown_word("type", name, &known)
        })?;
        let resolver = text_of(members, "resolver")?.unwrap_or(data_type.resolvers[0]);
        if !vocabulary::is_resolver(resolver) {
            return Err(unknown_word("resolver", resolver, &data_type.resolvers));
        }
        let strategy = strategy_of(members)?;
        let mode = strategy.map_or(Ok(vocabulary::STRATEGY_MODES[0]), mode_of)?;
        strategy.map_or(Ok(()), |strategy| check_words(strategy, mode))?;
        let consistency = consistency_of(members)?;
        let regions = regions_of(members)?;
        let fields = object_of(members, "fields")?.filter(|fields| !fields.is_empty());
        let schema = SchemaChange::read(members)?;
        Ok(Self { data_type, resolver, mode, strategy, regions, fields, schema, consistency })
    }

    /// Checks that the parts fit each other and the cluster.
    fn check_fit(&self, cluster: &[RegionId]) -> Result<(), Problem> {
        if !self.data_type.resolvers.contains(&self.resolver) {
            return Err(Problem::ResolverMismatch {
                data_type: self.data_type.name,
                resolver: excerpt(self.resolver),
                fitting: &self.data_type.resolvers,
            });
        }
        if self.fields.is_some() && self.data_type.name != "document" {
            return Err(Problem::FieldsMismatch { data_type: self.data_type.name });
        }
        self.strategy.map_or(Ok(()), |strategy| check_members(strategy, self.mode))?;
        let region_names = self.regions.as_deref().unwrap_or_default();
        if self.regions.is_some() && region_names.is_empty() {
            return Err(Problem::RegionsMismatch { detail: "`regions` is empty".to_owned() });
        }
        for (at, name) in region_names.iter().enumerate() {
            if !cluster.iter().any(|region| region.as_str() == *name) {
                let detail =
                    format!("region {:?} is not a member here; {USE_A_SPACE}", excerpt(name));
                return Err(Problem::RegionsMismatch { detail });
            }
            if region_names[..at].contains(name) {
                let detail = format!("`regions` lists {name:?} twice");
                return Err(Problem::RegionsMismatch { detail });
            }
        }
        Ok(())
    }

    /// Builds the table's shape. Refuses features that this version lacks.
    fn shape(&self, cluster: &[RegionId]) -> Result<TableShape, Problem> {
        let name = self.data_type.name;
        let data_type = name.parse::<DataType>().map_err(|()| not_yet(format!("type {name:?}")))?;
        let resolver = self.resolver.parse::<ResolverKind>();
        let resolver = resolver.map_err(|_| not_yet(format!("resolver {:?}", self.resolver)))?;
        let strategy =
            self.strategy.map(|requested| strategy::parse(requested, Strategy::default(), cluster));
        let strategy = strategy.transpose()?.unwrap_or_default();
        check_strategy(data_type, strategy)?;
        let consistency = self.consistency.unwrap_or(Consistency::default_of(strategy));
        if !consistency.fits(strategy) {
            return Err(Problem::StrongNeedsHome);
        }
        if self.regions.as_ref().is_some_and(|region_names| region_names.len() < cluster.len()) {
            return Err(not_yet(format!("limiting a table to some regions; {USE_A_SPACE}")));
        }
        let fields = self.fields.map(schema::fields).transpose()?.unwrap_or_default();
        let schema = Arc::new(Schema { fields, ..Schema::default() });
        let shape = TableShape { data_type, resolver, strategy, consistency, schema };
        Ok(TableShape { schema: Arc::new(self.schema.applied_to(&shape)?), ..shape })
    }
}

fn check_strategy(data_type: DataType, strategy: Strategy) -> Result<(), Problem> {
    if data_type.is_redis() && matches!(strategy, Strategy::Quorum(_)) {
        let detail = "a redis table does not support quorum; use multi_leader or leader_follower";
        return Err(Problem::StrategyMismatch { detail: detail.to_owned() });
    }
    Ok(())
}

fn mode_of(strategy: &Map<String, Value>) -> Result<&str, Problem> {
    let mode = text_of(strategy, "mode")?.ok_or_else(|| bad("`strategy.mode` is missing"))?;
    if vocabulary::STRATEGY_MODES.contains(&mode) {
        return Ok(mode);
    }
    Err(unknown_word("mode", mode, &vocabulary::STRATEGY_MODES))
}

fn consistency_of(members: &Map<String, Value>) -> Result<Option<Consistency>, Problem> {
    let Some(word) = text_of(members, "consistency")? else { return Ok(None) };
    word.parse()
        .map(Some)
        .map_err(|_| unknown_word("consistency", word, &vocabulary::CONSISTENCIES))
}

/// Returns the other members of a strategy of `mode`.
fn strategy_members(mode: &str) -> &'static [StrategyMember] {
    let members = vocabulary::STRATEGY_MEMBERS.into_iter().find(|(of, _)| *of == mode);
    members.map_or(&[], |(_, members)| members)
}

/// Checks that each enumerated member of a strategy has an allowed value.
fn check_words(strategy: &Map<String, Value>, mode: &str) -> Result<(), Problem> {
    for (name, words) in strategy_members(mode).iter().filter(|(_, words)| !words.is_empty()) {
        match text_of(strategy, name)? {
            Some(word) if !words.contains(&word) => return Err(unknown_word(name, word, words)),
            _ => {}
        }
    }
    Ok(())
}

fn check_members(strategy: &Map<String, Value>, mode: &str) -> Result<(), Problem> {
    let members = strategy_members(mode);
    let is_unknown = |name: &&String| *name != "mode" && members.iter().all(|(m, _)| m != name);
    match strategy.keys().find(is_unknown) {
        Some(name) => Err(Problem::UnknownMember { name: format!("strategy.{}", excerpt(name)) }),
        None => Ok(()),
    }
}

fn text_of<'a>(members: &'a Map<String, Value>, name: &str) -> Result<Option<&'a str>, Problem> {
    let Some(value) = members.get(name) else { return Ok(None) };
    value.as_str().map(Some).ok_or_else(|| bad(format!("`{name}` must be a string")))
}

fn object_of<'a>(
    members: &'a Map<String, Value>,
    name: &str,
) -> Result<Option<&'a Map<String, Value>>, Problem> {
    let Some(value) = members.get(name) else { return Ok(None) };
    value.as_object().map(Some).ok_or_else(|| bad(format!("`{name}` must be an object")))
}

fn strategy_of(members: &Map<String, Value>) -> Result<Option<&Map<String, Value>>, Problem> {
    object_of(members, "strategy").map_err(|problem| problem.advised(WRITE_A_STRATEGY))
}

fn regions_of(members: &Map<String, Value>) -> Result<Option<Vec<&str>>, Problem> {
    let Some(value) = members.get("regions") else { return Ok(None) };
    let names = value.as_array().and_then(|names| names.iter().map(Value::as_str).collect());
    names.map(Some).ok_or_else(|| bad("`regions` must be an array of region names"))
}

fn bad(detail: impl Into<String>) -> Problem {
    Problem::BadDefinition { detail: detail.into() }
}

fn not_yet(what: impl Into<String>) -> Problem {
    Problem::NotSupportedYet { what: what.into() }
}

fn unknown_member(name: &str, known: &[&str]) -> Problem {
    let remedy = format!("Use only these fields: {}.", known.join(", "));
    Problem::UnknownMember { name: excerpt(name) }.advised(remedy)
}

fn unknown_word(member: &'static str, word: &str, known: &[&str]) -> Problem {
    bad(format!("unknown `{member}` {:?}; expected one of {}", excerpt(word), known.join(", ")))
}

#[cfg(test)]
mod tests;
