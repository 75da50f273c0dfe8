//! This module parses the list of regions from an array of tables or from one line of text.

use super::SettingsError;
use super::address::PeerAddress;
use super::cluster::MemberSettings;
use super::error::readable;
use super::field::{Field, written_as_text};
use super::nearest::nearest;
use super::raw::RawSetting;
use super::reference::{Allowed, Fact, Unit};

written_as_text!(PeerAddress);

const NAME: Fact = Fact {
    key: "cluster.regions.name",
    unit: Unit::None,
    allowed: Allowed::Form("1 to 24 characters of a-z, 0-9 and -, beginning with a letter"),
    meaning: "A region's name. The first region in the list bootstraps the cluster's Raft group.",
};
const REPLICATION: Fact = Fact {
    key: "cluster.regions.replication",
    unit: Unit::None,
    allowed: Allowed::Form(PeerAddress::FORM),
    meaning: "The address at which the other regions connect to this one. A region ignores its own entry.",
};

pub(super) const FACTS: &[Fact] = &[NAME, REPLICATION];

/// Returns the values of `member`, in the order of [`FACTS`].
pub(super) fn values(member: &MemberSettings) -> [toml::Value; 2] {
    [member.name.value(NAME.unit), member.replication.value(REPLICATION.unit)]
}

pub(super) fn parse(
    raw: &RawSetting<'_>,
    list: &Fact,
) -> Result<Vec<MemberSettings>, SettingsError> {
    let refused = || raw.refuse(list.key, list.allowed());
    if let Some(text) = raw.text() {
        return text.split(',').map(|member| from_text(member).ok_or_else(refused)).collect();
    }
    let elements = raw.elements().ok_or_else(refused)?;
    elements.enumerate().map(|(index, element)| from_table(&element, list, index)).collect()
}

const WITNESSES_MAX: usize = 4;

/// The witnesses, as one line of text.
impl Field for Vec<MemberSettings> {
    fn parse(raw: &RawSetting<'_>, _: Unit) -> Option<Self> {
        let listed: Option<Self> = raw.text()?.split_terminator(',').map(from_text).collect();
        listed.filter(|listed| listed.len() <= WITNESSES_MAX)
    }

    fn value(&self, _: Unit) -> toml::Value {
        let listed = self.iter().map(|member| format!("{}={}", member.name, member.replication));
        toml::Value::String(listed.collect::<Vec<_>>().join(","))
    }
}

/// Parses `name=host:port`.
fn from_text(member: &str) -> Option<MemberSettings> {
    let (name, replication) = member.trim().split_once('=')?;
    Some(MemberSettings { name: name.parse().ok()?, replication: replication.parse().ok()? })
}

fn from_table(
    element: &RawSetting<'_>,
    list: &Fact,
    index: usize,
) -> Result<MemberSettings, SettingsError> {
    let table_key = format!("{}[{index}]", list.key);
    let settings = element.members().ok_or_else(|| element.refuse(&table_key, list.allowed()))?;
    if let Some((name, _)) =
        settings.iter().find(|(name, _)| !FACTS.iter().any(|f| f.name() == *name))
    {
        return Err(SettingsError::Unknown {
            name: readable(&format!("{table_key}.{name}"), 120),
            origin: element.origin.clone(),
            nearest: nearest(&format!("{}.{name}", list.key), FACTS.iter().map(|fact| fact.key)),
        });
    }
    Ok(MemberSettings {
        name: setting(element, &settings, &NAME, &table_key)?,
        replication: setting(element, &settings, &REPLICATION, &table_key)?,
    })
}

fn setting<T: Field>(
    element: &RawSetting<'_>,
    settings: &[(&str, RawSetting<'_>)],
    fact: &Fact,
    table_key: &str,
) -> Result<T, SettingsError> {
    let key = format!("{table_key}.{}", fact.name());
    match settings.iter().find(|(name, _)| *name == fact.name()) {
        Some((_, raw)) => raw.parse(fact, &key),
        None => Err(SettingsError::MissingInList {
            key,
            origin: element.origin.clone(),
            allowed: fact.allowed(),
        }),
    }
}
