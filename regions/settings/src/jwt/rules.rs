//! Each `[[jwt.rules]]` gives grants to the JWTs that it fits.
//!
//! A member that is left out widens its rule, so a misspelt one is refused. Errors count the rules from 1.

use std::collections::BTreeMap;
use std::fmt::Display;
use std::str::FromStr;

use tombolo_replication::Key;
use tombolo_replication::access::{Scope, SpacePattern, TablePattern};
use toml::{Table, Value};

use super::names::{one_or_more, structured};
use super::{PrefixTemplate, PrefixTemplateError, ProviderTable};
use crate::error::quoted;
use crate::field::{ELEMENTS_MAX, Field};
use crate::raw::RawSetting;
use crate::reference::Unit;

pub(crate) const RULES_KEY: &str = "jwt.rules";

/// The rules, in the order of the settings.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct JwtRules(pub Vec<JwtRule>);

/// One rule for JWTs.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct JwtRule {
    /// The scopes that it grants.
    pub scopes: Vec<Scope>,
    /// The spaces in which it grants them, if it names any.
    pub spaces: Vec<SpacePattern>,
    /// The tables in which it grants them.
    pub tables: Vec<TablePattern>,
    /// The start of the keys. Some text follows each claim.
    pub key_prefix: PrefixTemplate,
    /// The claims that a JWT must have, each with its accepted values.
    pub when: ProviderTable<String>,
}

impl Field for JwtRules {
    fn parse(raw: &RawSetting<'_>, _: Unit) -> Option<Self> {
        parse_rules(raw).ok().map(Self)
    }

    fn fault(raw: &RawSetting<'_>) -> Option<String> {
        parse_rules(raw).err()
    }

    fn value(&self, unit: Unit) -> Value {
        let rules = self.0.iter().map(|rule| {
            let mut members = Table::new();
            members.insert("scopes".into(), rule.scopes.value(unit));
            if !rule.spaces.is_empty() {
                members.insert("spaces".into(), rule.spaces.value(unit));
            }
            members.insert("tables".into(), rule.tables.value(unit));
            members.insert("key_prefix".into(), rule.key_prefix.value(unit));
            if !rule.when.0.is_empty() {
                members.insert("when".into(), rule.when.value(unit));
            }
            Value::Table(members)
        });
        Value::Array(rules.collect())
    }
}

fn parse_rules(raw: &RawSetting<'_>) -> Result<Vec<JwtRule>, String> {
    // An empty variable is refused too: it would put the wide defaults in the place of the file's rules.
    let Some(Value::Array(rules)) = structured(raw) else {
        let example = r#"[{ scopes = ["read"], key_prefix = "{org}/" }]"#;
        return Err(format!(
            "begin each rule with [[{RULES_KEY}]], or give TOML such as {example}"
        ));
    };
    if rules.len() > ELEMENTS_MAX {
        return Err(format!("it has {} rules; allowed: up to {ELEMENTS_MAX}", rules.len()));
    }
    let numbered = (1..).zip(&rules);
    numbered
        .map(|(number, rule)| parse_rule(rule).map_err(|fault| format!("rule {number}: {fault}")))
        .collect()
}

fn parse_rule(value: &Value) -> Result<JwtRule, String> {
    let mut rule = JwtRule {
        scopes: Vec::new(),
        spaces: Vec::new(),
        tables: "*".parse().into_iter().collect(),
        key_prefix: PrefixTemplate::default(),
        when: ProviderTable::default(),
    };
    for (name, value) in value.as_table().ok_or("expected a table")? {
        let in_member = |fault| format!("{name}: {fault}");
        match name.as_str() {
            "scopes" => rule.scopes = parse_list(value).map_err(in_member)?,
            "spaces" => rule.spaces = parse_list(value).map_err(in_member)?,
            "tables" => rule.tables = parse_list(value).map_err(in_member)?,
            "key_prefix" => rule.key_prefix = parse_prefix(value).map_err(in_member)?,
            "when" => add_conditions(&mut rule.when.0, "", value).map_err(in_member)?,
            _ => {
                let name = quoted(name);
                return Err(format!(
                    "unknown member {name}; use scopes, spaces, tables, key_prefix or when"
                ));
            }
        }
    }
    if rule.scopes.is_empty() {
        return Err("scopes is required".to_owned());
    }
    Ok(rule)
}

fn parse_list<T: FromStr<Err: Display>>(value: &Value) -> Result<Vec<T>, String> {
    let texts: Vec<String> =
        one_or_more(value).ok_or_else(|| format!("expected 1 to {ELEMENTS_MAX} names"))?;
    let parse = |text: &String| text.parse().map_err(|error| format!("{}: {error}", quoted(text)));
    texts.iter().map(parse).collect()
}

fn parse_prefix(value: &Value) -> Result<PrefixTemplate, String> {
    let text = value.as_str().filter(|text| text.len() <= Key::BYTES_MAX);
    let text =
        text.ok_or_else(|| format!("expected a string of up to {} bytes", Key::BYTES_MAX))?;
    let template = text.parse::<PrefixTemplate>().map_err(|error| error.to_string())?;
    if template.ends_in_claim() {
        return Err(PrefixTemplateError::NoSeparator.to_string());
    }
    Ok(template)
}

/// TOML reads the unquoted name `realm.role` as nested tables, so this joins their names again.
fn add_conditions(
    conditions: &mut BTreeMap<String, Vec<String>>,
    path: &str,
    table: &Value,
) -> Result<(), String> {
    for (name, value) in table.as_table().ok_or(r#"expected a table such as { role = "admin" }"#)? {
        let name = format!("{path}{name}");
        if value.as_table().is_some_and(|nested| !nested.is_empty()) {
            add_conditions(conditions, &format!("{name}."), value)?;
            continue;
        }
        let shown = quoted(&name);
        let accepted = one_or_more(value).ok_or_else(|| {
            format!("{shown} needs 1 to {ELEMENTS_MAX} strings, booleans or whole numbers")
        })?;
        if conditions.insert(name, accepted).is_some() {
            return Err(format!("{shown} is named twice"));
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use crate::Settings;
    use crate::jwt::names::tests::load;

    #[test]
    fn a_file_and_a_variable_give_the_same_rules_with_their_names_as_written() {
        let when = "when = { 'https://a.example/Role' = ['A', 'b'], realm.isPaid = true }";
        let members = ["scopes = ['read']", "key_prefix = '{Org}/{sub}/'", when];
        let jwt = load(&format!("[[jwt.rules]]\n{}", members.join("\n")), None).unwrap();
        let conditions = &jwt.rules.0[0].when.0;
        assert_eq!(conditions["https://a.example/Role"], ["A", "b"]);
        assert_eq!(conditions["realm.isPaid"], ["true"]);
        let variable = format!("[{{ {} }}]", members.join(", "));
        let replaced = load("[[jwt.rules]]\nscopes = 'write'", Some(("RULES", &variable)));
        assert_eq!(replaced.unwrap(), jwt);
    }

    #[test]
    fn a_rule_can_be_appended_to_a_rendered_file() {
        let mut settings = Settings::for_region("a".parse().unwrap(), "/a");
        for count in 1..=2 {
            let file = settings.to_explained_toml() + "[[jwt.rules]]\nscopes = ['read']";
            settings = Settings::parse(&file, Path::new("a.toml"), []).unwrap();
            assert_eq!(settings.jwt.rules.0.len(), count);
        }
    }

    #[test]
    fn an_unclear_rule_is_refused_by_its_number() {
        let rule = "[[jwt.rules]]\nscopes = ['read']\n";
        for (lines, fault) in [
            ("keyprefix = 'a/'", r#"rule 2: unknown member "keyprefix""#),
            ("spaces = ['eu*']", r#"rule 2: spaces: "eu*": a space name"#),
            ("tables = []", "rule 2: tables: expected 1 to 64"),
            ("key_prefix = '{org}/{sub}'", "rule 2: key_prefix: put a separator"),
            ("when = { role = [] }", r#"rule 2: when: "role" needs"#),
            ("when = { role = {} }", r#"rule 2: when: "role" needs"#),
            ("when = { 'a.b' = 1, a.b = 2 }", "named twice"),
            ("[[jwt.rules]]", "rule 3: scopes is required"),
            ("[[jwt.rules]]\nscopes = ['admin']", r#"rule 3: scopes: "admin": unknown scope"#),
            (&rule.repeat(63), "it has 65 rules"),
        ] {
            let error = load(&format!("{rule}{rule}{lines}"), None).unwrap_err().to_string();
            assert!(error.starts_with("jwt.rules (in a.toml)") && error.contains(fault), "{error}");
        }
        assert!(load(rule, Some(("RULES", ""))).is_err());
    }

    #[test]
    fn rules_exclude_the_settings_of_a_single_grant() {
        for name in ["scopes", "spaces", "tables", "key_prefix"] {
            let error = load(&format!("{name} = 'read'\n[[jwt.rules]]\nscopes = ['read']"), None);
            assert!(error.unwrap_err().to_string().starts_with(&format!("jwt.{name} cannot")));
        }
    }
}
