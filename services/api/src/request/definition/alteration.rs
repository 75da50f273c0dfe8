//! This module parses a table's PATCH, as strictly as a definition and in the same order.

use std::sync::Arc;

use serde_json::Value;
use tombolo_causality::RegionId;
use tombolo_datatypes::JsonText;
use tombolo_replication::leader::TableOperation;
use tombolo_replication::request::ErrorCode;
use tombolo_replication::{Reconfiguration, Strategy, TableShape};
use tombolo_resolvers::ResolverKind;

use super::schema::{SchemaChange, added_fields};
use super::{
    bad, check_members, check_strategy, check_words, consistency_of, mode_of, not_yet, strategy,
    strategy_of, unknown_member,
};
use crate::http::vocabulary;
use crate::problem::Problem;

/// Reads the alteration of a table that has the shape `present`, if it exists.
pub(crate) fn parse(
    text: &JsonText,
    present: Option<&TableShape>,
    cluster: &[RegionId],
) -> Result<TableOperation, Problem> {
    let value = serde_json::from_str(text.as_str());
    let value: Value = value.map_err(|error| bad(format!("{error}")))?;
    let members = value.as_object().ok_or_else(|| bad("expected a JSON object"))?;
    if members.is_empty() {
        return Err(bad("no field to change"));
    }
    let strategy = strategy_of(members)?;
    let mode = strategy.map(mode_of).transpose()?;
    let consistency = consistency_of(members)?;
    let schema = SchemaChange::read(members)?;

    if members.contains_key("regions") {
        let detail = format!("a table's regions cannot be changed; {}", super::USE_A_SPACE);
        return Err(Problem::coded(ErrorCode::FixedMember, detail));
    }
    let moves = members.get("resolver").is_some_and(|it| it == ResolverKind::Custom.name())
        && present.is_none_or(|shape| shape.resolver.takes_function());
    let is_fixed = |name: &str| members.contains_key(name) && !(moves && name == "resolver");
    if let Some(name) = vocabulary::FIXED_MEMBERS.iter().find(|name| is_fixed(name)) {
        return Err(Problem::FixedMember { name });
    }
    let unknown = |name: &&String| !vocabulary::ALTERATION_MEMBERS.contains(&name.as_str());
    if let Some(name) = members.keys().find(unknown) {
        return Err(unknown_member(name, &vocabulary::ALTERATION_MEMBERS));
    }
    if let (Some(strategy), Some(mode)) = (strategy, mode) {
        check_words(strategy, mode)?;
        check_members(strategy, mode)?;
    }
    if members.contains_key("resolver_version") {
        return Err(not_yet("`resolver_version`"));
    }
    let current = present.map(|shape| shape.strategy).unwrap_or_default();
    let strategy =
        strategy.map(|requested| strategy::parse(requested, current, cluster)).transpose()?;
    if let (Some(shape), Some(strategy)) = (present, strategy) {
        check_strategy(shape.data_type, strategy)?;
    }
    if consistency.is_some_and(|level| !level.fits(strategy.unwrap_or(current))) {
        return Err(Problem::StrongNeedsHome);
    }
    let fields = members.get("fields");
    if moves || fields.is_some() || schema != SchemaChange::default() {
        // Without a table, the caller's condition fails before the schema matters.
        let schema = present.map(|present| {
            let resolver = if moves { ResolverKind::Custom } else { present.resolver };
            let mut next = TableShape { resolver, ..present.clone() };
            if let Some(fields) = fields {
                Arc::make_mut(&mut next.schema).fields = added_fields(present, fields)?;
            }
            schema.applied_to(&next)
        });
        let schema = schema.transpose()?;
        let schema = Arc::new(schema.unwrap_or_default());
        let change = Reconfiguration::Schema { schema, strategy, consistency };
        return Ok(TableOperation::Reconfigure(Box::new(change)));
    }
    // A table that stays multi-leader needs no format that earlier releases lack.
    Ok(match strategy.filter(|requested| [*requested, current] != [Strategy::MultiLeader; 2]) {
        Some(strategy) => {
            TableOperation::Reconfigure(Box::new(Reconfiguration::Strategy(strategy, consistency)))
        }
        None => TableOperation::Alter(consistency),
    })
}

#[cfg(test)]
mod tests {
    use tombolo_replication::Consistency;

    use super::*;

    fn parsed(text: &str) -> Result<TableOperation, &'static str> {
        let alteration = parse(
            &JsonText::parse(text.as_bytes()).unwrap(),
            None,
            &[RegionId::new("us-east").unwrap()],
        );
        alteration.map_err(|problem| problem.entry().code)
    }

    #[test]
    fn every_consistency_that_is_built_can_be_set() {
        for consistency in Consistency::ALL.into_iter().filter(|it| *it != Consistency::Strong) {
            let text = format!(r#"{{"consistency":"{}"}}"#, consistency.name());
            assert_eq!(parsed(&text), Ok(TableOperation::Alter(Some(consistency))));
        }
        let both = r#"{"strategy":{"mode":"multi_leader"},"consistency":"session"}"#;
        assert_eq!(parsed(both), Ok(TableOperation::Alter(Some(Consistency::Session))));
        assert_eq!(
            parsed(r#"{"strategy":{"mode":"multi_leader"}}"#),
            Ok(TableOperation::Alter(None))
        );
    }

    #[test]
    fn each_bad_alteration_gets_its_code() {
        for (text, code) in [
            ("[]", "bad_definition"),
            ("null", "bad_definition"),
            ("{}", "bad_definition"),
            (r#"{"consistency":"best"}"#, "bad_definition"),
            (r#"{"consistency":null}"#, "bad_definition"),
            (r#"{"strategy":"multi_leader"}"#, "bad_definition"),
            (r#"{"strategy":{"mode":"none"}}"#, "bad_definition"),
            (r#"{"strategy":{}}"#, "bad_definition"),
            (r#"{"type":"register"}"#, "fixed_member"),
            (r#"{"resolver":"max","consistency":"session"}"#, "fixed_member"),
            (r#"{"regions":["us-east"]}"#, "fixed_member"),
            (r#"{"ttl":5,"consistency":"session"}"#, "unknown_member"),
            (r#"{"strategy":{"mode":"multi_leader","n":3}}"#, "unknown_member"),
            (r#"{"strategy":{"mode":"quorum","n":3}}"#, "strategy_mismatch"),
            (r#"{"strategy":{"mode":"leader_follower","home":"a"}}"#, "regions_mismatch"),
            (r#"{"resolver_version":2}"#, "not_supported_yet"),
            (r#"{"consistency":"strong"}"#, "strong_needs_home"),
        ] {
            assert_eq!(parsed(text), Err(code), "{text}");
        }
    }
}
