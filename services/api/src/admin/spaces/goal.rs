//! The body of `PUT /v1/spaces/{name}` states the goal of a space.

use serde_json::{Map, Value};
use tombolo_causality::RegionId;
use tombolo_replication::Membership;
use tombolo_replication::space::{Outside, SpaceGoal, WitnessGoal};

use super::bad;
use crate::problem::{Problem, excerpt};

/// Refuses unknown fields: a misspelt `outside` would let data pass through outsiders.
pub(super) fn parse(text: &str) -> Result<SpaceGoal, Problem> {
    let fields: Map<String, Value> =
        serde_json::from_str(text).map_err(|_| bad("expected a JSON object"))?;
    let mut goal = SpaceGoal::default();
    for (name, value) in &fields {
        match (name.as_str(), value) {
            ("regions", _) => goal.regions = Some(regions(value)?),
            ("witness", Value::Null) => goal.witness = WitnessGoal::Remove,
            ("witness", Value::String(name)) => goal.witness = WitnessGoal::Set(region(name)?),
            ("witness", _) => return Err(bad("`witness` must be a region's name or null")),
            ("outside", _) => goal.outside = Some(outside(value)?),
            _ => return Err(Problem::UnknownMember { name: excerpt(name) }),
        }
    }
    Ok(goal)
}

fn regions(value: &Value) -> Result<Vec<RegionId>, Problem> {
    let max = Membership::MEMBERS_MAX;
    let malformed = || bad(&format!("`regions` must be an array of at most {max} region names"));
    let names = value.as_array().filter(|names| names.len() <= max).ok_or_else(malformed)?;
    names.iter().map(|name| region(name.as_str().ok_or_else(malformed)?)).collect()
}

fn region(name: &str) -> Result<RegionId, Problem> {
    RegionId::new(name).map_err(|error| bad(&format!("{:?} is invalid: {error}", excerpt(name))))
}

fn outside(value: &Value) -> Result<Outside, Problem> {
    let found = Outside::ALL.into_iter().find(|outside| value == outside.name());
    found.ok_or_else(|| bad("`outside` must be \"relay\" or \"refuse\""))
}
