//! The rules turn a JWT's claims into grants: `{org}/{teams}/` gives `acme/red/` and `acme/blue/`.
//!
//! Users often choose the names in their claims. The organization `acme/red` must not get that team's keys, so a value
//! that holds a separator gives no prefix. Escaping the value would make every client repeat that escaping in its keys.
//! A rule that does not fit grants nothing, and the others still apply.

use std::collections::BTreeMap;

use serde_json::Value;
use tombolo_datatypes::{JsonText, SelectorTemplate};
use tombolo_replication::Key;
use tombolo_replication::access::{Grant, Grants, Scope, Scopes};
use tombolo_settings::{Jwt, JwtRule};

use super::claims::{Claims, claim, has_scope, is_among, picked_spaces, picked_tables};
use crate::problem::{BadCredential, excerpt};

pub(super) const TOO_MANY_GRANTS: BadCredential =
    BadCredential::Jwt("gets too many key prefixes from jwt.rules; its arrays must be shorter");

/// The result of one rule for one JWT.
#[derive(Debug)]
pub(crate) struct RuleResult {
    pub(crate) grants: Vec<Grant>,
    /// The reasons why it grants less than it could. The holder may read them, so they name no value of `when`.
    pub(crate) reasons: Vec<String>,
}

/// One rule while it is applied.
struct Evaluation<'a> {
    settings: &'a Jwt,
    rule: &'a JwtRule,
    claims: &'a Claims,
    reasons: Vec<String>,
}

/// A claim, or one of its elements.
struct ClaimValue {
    /// Its form in a prefix.
    text: String,
    /// Its form in a selector.
    json: JsonText,
}

/// Returns the result of each rule.
pub(super) fn apply(settings: &Jwt, claims: &Claims) -> Result<Vec<RuleResult>, BadCredential> {
    let claimed = claimed_scopes(settings, claims);
    let mut results = Vec::new();
    let mut room = Grants::MAX;
    for rule in &settings.rules.0 {
        let mut evaluation = Evaluation { settings, rule, claims, reasons: Vec::new() };
        let grants = evaluation.grants(claimed)?;
        room = room.checked_sub(grants.len()).ok_or(TOO_MANY_GRANTS)?;
        results.push(RuleResult { grants, reasons: evaluation.reasons });
    }
    Ok(results)
}

/// Returns the scopes to which the JWT confines itself.
fn claimed_scopes(settings: &Jwt, claims: &Claims) -> Scopes {
    let named: Scopes =
        Scope::ALL.into_iter().filter(|scope| has_scope(settings, claims, *scope)).collect();
    // Most providers send no `scope`, or one such as `openid email`, which says nothing about this store.
    let is_silent = named == Scopes::default() && !settings.has_custom_scopes();
    if is_silent { Scopes::of(Scope::Administer) } else { named }
}

impl<'a> Evaluation<'a> {
    fn grants(&mut self, claimed: Scopes) -> Result<Vec<Grant>, BadCredential> {
        if !self.meets_conditions() {
            return Ok(Vec::new());
        }
        let spaces = picked_spaces(self.settings, self.claims, &self.rule.spaces)?;
        if spaces.as_ref().is_some_and(Vec::is_empty) {
            let name = &self.settings.spaces_claim;
            self.reasons.push(format!("the claim {name:?} names no space of the rule"));
            return Ok(Vec::new());
        }
        let scopes = self.scopes(claimed);
        let tables = picked_tables(self.settings, self.claims, &self.rule.tables)?;
        if !self.rule.tables.iter().all(|table| tables.contains(table)) {
            let name = &self.settings.tables_claim;
            self.reasons.push(format!("the claim {name:?} leaves out tables of the rule"));
        }
        if scopes == Scopes::default() || tables.is_empty() {
            return Ok(Vec::new());
        }
        let conditions = self.rule.conditions.clone().filter(|_| scopes.allows(Scope::Write));
        self.combine(&Grant {
            scopes,
            spaces,
            tables: Some(tables),
            key_prefix: String::new(),
            conditions,
        })
    }

    fn meets_conditions(&mut self) -> bool {
        for (name, accepted) in &self.rule.when.0 {
            let Some(value) = self.claim(name) else { return false };
            if !is_among(value, accepted) {
                let value = excerpt(&value.to_string());
                self.reasons.push(format!("`when` does not accept {value} for the claim {name:?}"));
                return false;
            }
        }
        true
    }

    fn scopes(&mut self, claimed: Scopes) -> Scopes {
        let granted: Scopes = self.rule.scopes.iter().copied().collect();
        let mut lacking = granted.iter().filter(|scope| !claimed.allows(*scope));
        let Some(scope) = lacking.next() else { return granted };
        let name = self.settings.scopes_claim.0.join("\" or \"");
        self.reasons.push(format!("the claim \"{name}\" does not give the scope {scope}"));
        claimed.iter().filter(|scope| granted.allows(*scope)).collect()
    }

    /// Returns one grant like `model` for each combination of the claims' values.
    fn combine(&mut self, model: &Grant) -> Result<Vec<Grant>, BadCredential> {
        let template = &self.rule.key_prefix;
        let selector = model.conditions.as_ref().and_then(|it| it.value.as_ref());
        let variables = selector.map_or(&[][..], SelectorTemplate::variables);
        // A claim of both the prefix and the selector has the same element in both.
        let mut names: Vec<&str> = template.claims.iter().map(|(name, _)| name.as_str()).collect();
        let mut place_of = |variable| {
            names.iter().position(|name| *name == variable).unwrap_or_else(|| {
                names.push(variable);
                names.len() - 1
            })
        };
        let places: Vec<usize> = variables.iter().map(|name| place_of(name.as_str())).collect();
        let choices: Vec<_> =
            names.iter().enumerate().map(|(place, name)| self.values(name, place)).collect();
        let count = choices.iter().map(Vec::len).fold(1, usize::saturating_mul);
        if count > Grants::MAX {
            return Err(TOO_MANY_GRANTS);
        }

        let mut grants = Vec::with_capacity(count);
        for number in 0..count {
            let chosen = nth_combination(&choices, number);
            let mut grant = Grant { key_prefix: template.start.clone(), ..model.clone() };
            for ((_, end), claim) in template.claims.iter().zip(&chosen) {
                grant.key_prefix.extend([&claim.text, end].map(String::as_str));
            }
            if let Some(conditions) = &mut grant.conditions {
                conditions.claims =
                    places.iter().map(|place| chosen[*place].json.clone()).collect();
            }
            if grant.key_prefix.len() <= Key::BYTES_MAX {
                grants.push(grant);
            }
        }
        if grants.len() < count {
            self.reasons.push("the claims make a prefix longer than any key".to_owned());
        }
        Ok(grants)
    }

    /// Returns the values that may stand for the claim `name`. Places after those of the prefix are the selector's.
    fn values(&mut self, name: &str, place: usize) -> Vec<ClaimValue> {
        let Some(value) = self.claim(name) else { return Vec::new() };
        let elements = value.as_array().map_or(std::slice::from_ref(value), Vec::as_slice);
        let is_in_prefix = place < self.rule.key_prefix.claims.len();
        let separators = if is_in_prefix { self.separators(name, place) } else { Vec::new() };
        let mut values = BTreeMap::new();
        let mut unfit = elements.is_empty().then_some((value, "is empty"));
        for element in elements {
            let text = match element {
                Value::Bool(flag) if !is_in_prefix => Ok(flag.to_string()),
                _ => prefix_part(element, &separators),
            };
            match text {
                Ok(text) => drop(values.insert(text, JsonText::from_checked(&element.to_string()))),
                Err(fault) => unfit = unfit.or(Some((element, fault))),
            }
        }
        if let Some((value, fault)) = unfit {
            let value = excerpt(&value.to_string());
            self.reasons.push(format!("the value {value} of the claim {name:?} {fault}"));
        }
        values.into_iter().map(|(text, json)| ClaimValue { text, json }).collect()
    }

    /// Returns the characters that follow the claim, or its place, in any rule for these tables. Beside `{org}/`, the
    /// rules `{org}:` and `{guest}:` must not take `acme/x` either.
    fn separators(&self, name: &str, place: usize) -> Vec<char> {
        let shares_table = |other: &JwtRule| {
            other
                .tables
                .iter()
                .any(|theirs| self.rule.tables.iter().any(|own| own.meet(theirs).is_some()))
        };
        let mut separators = Vec::new();
        for other in &self.settings.rules.0 {
            let starts_alike = other.key_prefix.start == self.rule.key_prefix.start;
            let claims = other.key_prefix.claims.iter().enumerate();
            let uses =
                claims.filter(|(at, (used, _))| used == name || starts_alike && *at == place);
            for separator in uses.filter_map(|(_, (_, end))| end.chars().next()) {
                if !separators.contains(&separator) && shares_table(other) {
                    separators.push(separator);
                }
            }
        }
        separators
    }

    fn claim(&mut self, name: &str) -> Option<&'a Value> {
        let value = claim(self.claims, name);
        if value.is_none() {
            self.reasons.push(format!("the JWT has no claim {name:?}"));
        }
        value
    }
}

/// Picks one of each of `choices`. As `number` counts up, the last choice changes first.
fn nth_combination<T>(choices: &[Vec<T>], mut number: usize) -> Vec<&T> {
    let mut chosen = Vec::with_capacity(choices.len());
    for values in choices.iter().rev() {
        chosen.push(&values[number % values.len()]);
        number /= values.len();
    }
    chosen.reverse();
    chosen
}

fn prefix_part(value: &Value, separators: &[char]) -> Result<String, &'static str> {
    let part = match value {
        Value::String(text) if text.is_empty() => return Err("is empty"),
        Value::String(text) => text.clone(),
        // A larger number is rounded, so that two tenants could get the same one.
        Value::Number(number) if number.is_i64() || number.is_u64() => number.to_string(),
        _ => return Err("is neither a string nor a whole number"),
    };
    if part.contains(separators) { Err("holds a separator") } else { Ok(part) }
}

#[cfg(test)]
mod tests;
