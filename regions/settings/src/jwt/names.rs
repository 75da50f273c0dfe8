//! An identity provider chooses its own names, such as `api://shop`, `Carts.Read` or `CN=shop,O=acme`.
//!
//! So no character separates two of them, unlike in other lists. A variable holds an array or a table as TOML.

use std::collections::BTreeMap;
use std::fmt::Display;
use std::str::FromStr;

use tombolo_causality::CollectFew as _;
use toml::Value;

use crate::Origin;
use crate::field::{ELEMENTS_MAX, Field};
use crate::raw::RawSetting;
use crate::reference::Unit;

/// One name, or an array of them. An empty string stands for none.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ProviderNames(pub Vec<String>);

/// A table that gives each name one value, or an array of them.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ProviderTable<T>(pub BTreeMap<String, Vec<T>>);

impl From<&str> for ProviderNames {
    fn from(name: &str) -> Self {
        Self(if name.is_empty() { Vec::new() } else { vec![name.to_owned()] })
    }
}

impl Field for ProviderNames {
    fn parse(raw: &RawSetting<'_>, _: Unit) -> Option<Self> {
        let is_variable = matches!(raw.origin, Origin::Environment(_));
        match raw.text() {
            Some(text) if !(is_variable && begins_an_array(text)) => Some(text.into()),
            _ => one_or_more(&structured(raw).filter(Value::is_array)?).map(Self),
        }
    }

    fn value(&self, unit: Unit) -> Value {
        match &self.0[..] {
            [] => "".into(),
            [name] => name.value(unit),
            _ => self.0.value(unit),
        }
    }
}

impl<T> Default for ProviderTable<T> {
    fn default() -> Self {
        Self(BTreeMap::new())
    }
}

impl<T: FromStr + Display> Field for ProviderTable<T> {
    fn parse(raw: &RawSetting<'_>, _: Unit) -> Option<Self> {
        if raw.text() == Some("") {
            return Some(Self::default());
        }
        let Value::Table(table) = structured(raw)? else { return None };
        if table.len() > ELEMENTS_MAX || table.contains_key("") {
            return None;
        }
        let mut entries = BTreeMap::new();
        for (name, value) in table {
            entries.insert(name, one_or_more(&value)?);
        }
        Some(Self(entries))
    }

    fn value(&self, unit: Unit) -> Value {
        let entries = self.0.iter().map(|(name, values)| (name.clone(), values.value(unit)));
        Value::Table(entries.collect_few())
    }
}

/// Tells `["shop"]` from a name such as `[::1]`.
fn begins_an_array(text: &str) -> bool {
    let inside = text.trim_start().strip_prefix('[');
    inside.is_some_and(|inside| inside.trim_start().starts_with(['"', '\'', ']']))
}

pub(super) fn structured(raw: &RawSetting<'_>) -> Option<Value> {
    match raw.text() {
        Some(text) => text.trim().parse().ok(),
        None => raw.value.clone().try_deserialize().ok(),
    }
}

/// Refuses an empty array, which could be meant as "nothing" or as "anything".
pub(super) fn one_or_more<T: FromStr>(value: &Value) -> Option<Vec<T>> {
    let elements = value.as_array().map_or(std::slice::from_ref(value), Vec::as_slice);
    if !(1..=ELEMENTS_MAX).contains(&elements.len()) {
        return None;
    }
    let parse = |element: &Value| match element {
        Value::String(text) if !text.is_empty() => text.parse().ok(),
        Value::Boolean(_) | Value::Integer(_) => element.to_string().parse().ok(),
        _ => None,
    };
    elements.iter().map(parse).collect()
}

#[cfg(test)]
pub(super) mod tests {
    use std::path::Path;

    use tombolo_replication::access::Scope;

    use crate::{Jwt, Settings, SettingsError};

    /// Loads the `lines` of `[jwt]`, and checks that the settings survive being written.
    pub(in crate::jwt) fn load(
        lines: &str,
        variable: Option<(&str, &str)>,
    ) -> Result<Jwt, SettingsError> {
        let file = format!("region = {{ name = 'a', data_dir = '/a' }}\n[jwt]\n{lines}");
        let path = Path::new("a.toml");
        let variable =
            variable.map(|(name, value)| (format!("TOMBOLO__JWT__{name}").into(), value.into()));
        let settings = Settings::parse(&file, path, variable)?;
        assert_eq!(Settings::parse(&settings.to_toml(), path, []).unwrap(), settings);
        Ok(settings.jwt)
    }

    #[test]
    fn a_string_is_one_audience_whatever_it_holds() {
        for name in ["CN=shop,O=acme", " a b ", "[::1]", "7"] {
            assert_eq!(load(&format!("audience = '{name}'"), None).unwrap().audience.0, [name]);
            assert_eq!(load("", Some(("AUDIENCE", name))).unwrap().audience.0, [name]);
        }
    }

    #[test]
    fn names_keep_every_character_in_a_file_and_in_a_variable() {
        for name in
            ["Carts.Read", "https://a.example/Read", "read:carts", "a[4000000000]", "a=b, c"]
        {
            let table = format!("{{ '{name}' = ['read', 'write'] }}");
            let jwt = load(&format!("scope_names = {table}"), None).unwrap();
            assert_eq!(jwt.scope_names.0[name], [Scope::Read, Scope::Write]);
            let replaced = load("scope_names.other = 'read'", Some(("SCOPE_NAMES", &table)));
            assert_eq!(replaced.unwrap(), jwt);

            let array = format!("['{name}', 'b']");
            let jwt = load(&format!("audience = {array}"), None).unwrap();
            assert_eq!(jwt.audience.0, [name, "b"]);
            assert_eq!(load("", Some(("AUDIENCE", &array))).unwrap(), jwt);
        }
    }

    #[test]
    fn an_unclear_setting_is_refused_by_name() {
        for (name, value) in [
            ("audience", "['a', '']"),
            ("audience", &format!("{:?}", ["a"; 65])),
            ("scopes_claim", "[]"),
            ("scope_names", "{ read = 'shop/read' }"),
            ("scope_names", "{ Carts.Read = 'read' }"),
            ("scope_names", "{ a = 'read' }\nscopes_claim = ''"),
            ("required_claims", "{ role = [] }"),
        ] {
            let error = load(&format!("{name} = {value}"), None).unwrap_err().to_string();
            assert!(error.contains(&format!("jwt.{name}")), "{error}");
        }
        assert!(load("", Some(("AUDIENCE", "['a', 'b'"))).is_err());
    }
}
