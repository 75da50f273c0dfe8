//! This module lists a running region's settings with their sources, and hides secrets.

use std::collections::BTreeMap;

use tombolo_causality::CollectFew as _;

use super::cluster::{REGIONS, SESSION_SECRET};
use super::database::URL_KEY;
use super::field::Field;
use super::layers::Layers;
use super::space::section::SPACES;
use super::{Origin, Settings, SettingsError, Unit, facts};

pub(super) const HIDDEN: &str = "(hidden)";

/// Prefixes of the keys whose values normally differ between regions.
const PER_REGION: &[&str] = &[
    "region.",
    "listen.",
    "cluster.joins",
    // Each region may dial a peer by another address.
    "cluster.regions",
    "security.first_token_hash",
    "tls.ca_file",
    "tls.cert_file",
    "tls.key_file",
    "tls.https_",
    "jwt.ca_file",
    "telemetry.otlp_ca_file",
    "admin.url",
    "admin.hosts_allowed",
    "admin.coordinates",
    "storage.",
    "backup.",
    "telemetry.otlp_endpoint",
];

/// One setting of a running region.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct EffectiveSetting {
    /// `section.setting`, or `spaces.NAME.section.setting`.
    pub key: String,
    /// The value as TOML writes it, but texts have no quotes.
    pub value: String,
    /// The source of the value.
    pub origin: Origin,
    /// True if the value normally differs between regions.
    pub is_per_region: bool,
    /// The setting's description.
    pub meaning: &'static str,
}

/// The origins of the settings that were given or derived.
#[derive(Debug, Clone, Default)]
pub(super) struct Origins(pub(super) BTreeMap<&'static str, Origin>);

impl Origins {
    pub(super) fn from_layers(layers: &Layers) -> Self {
        let origins = facts().filter_map(|fact| Some((fact.key, layers.find(fact.key)?.origin)));
        Self(origins.collect_few())
    }
}

/// Settings with equal values are equal, wherever the values came from.
impl PartialEq for Origins {
    fn eq(&self, _: &Self) -> bool {
        true
    }
}

impl Eq for Origins {}

impl Settings {
    /// Returns these settings with the section `[tls]` of `newer`, if that is valid here.
    pub fn with_tls_of(&self, newer: &Self) -> Result<Self, SettingsError> {
        let settings = self.replace_tls(newer);
        settings.check_security()?;
        settings.check_spaces()?;
        Ok(settings)
    }

    /// Returns these settings with the section `[tls]` of `newer`, unchecked.
    #[must_use]
    pub fn replace_tls(&self, newer: &Self) -> Self {
        let mut settings = Self { tls: newer.tls.clone(), ..self.clone() };
        let is_tls = |key: &str| key.starts_with("tls.");
        settings.origins.0.retain(|key, _| !is_tls(key));
        settings
            .origins
            .0
            .extend(newer.origins.0.clone().into_iter().filter(|(key, _)| is_tls(key)));
        settings
    }

    /// Returns every setting, in the order of the example file, and then those that spaces override.
    pub fn effective(&self) -> Vec<EffectiveSetting> {
        let entries = self.sections().into_iter().flat_map(|section| section.entries);
        let mut values: BTreeMap<_, _> =
            entries.filter_map(|entry| Some((entry.fact.key, entry.value?))).collect_few();
        values.insert(REGIONS.key, self.cluster.regions.value(Unit::None));
        values.extend(self.storage.url.as_ref().map(|url| (URL_KEY, url.to_string().into())));
        let settings = facts().filter_map(|fact| {
            Some(EffectiveSetting {
                key: fact.key.to_owned(),
                value: redacted(fact.key, values.get(fact.key)?),
                origin: self.origins.0.get(fact.key).cloned().unwrap_or(Origin::Program),
                is_per_region: self.origins.0.get(fact.key) == Some(&Origin::Derived)
                    || PER_REGION.iter().any(|prefix| fact.key.starts_with(prefix)),
                meaning: fact.meaning,
            })
        });
        let mut settings: Vec<_> = settings.collect();
        for name in self.spaces.keys() {
            let overrides = self.overrides(*name);
            for setting in self.with_section_of(*name).effective() {
                if overrides.iter().any(|(key, _)| *key == setting.key) {
                    let key = format!("{SPACES}.{name}.{}", setting.key);
                    settings.push(EffectiveSetting { key, ..setting });
                }
            }
        }
        settings
    }
}

fn redacted(key: &str, value: &toml::Value) -> String {
    let Some(text) = value.as_str() else { return value.to_string() };
    if key == SESSION_SECRET.key && !text.is_empty() {
        return HIDDEN.to_owned();
    }
    match text.split_once('?') {
        // The query of a URL may hold a token.
        Some((url, _)) if url.contains("://") => format!("{url}?{HIDDEN}"),
        _ => text.to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use super::*;

    #[test]
    fn every_effective_setting_names_its_origin_and_no_secret() {
        let file = "[region]\nname = 'a'\ndata_dir = '/a'\n[http]\nworkers = 3\n\
            [cluster]\nsession_secret = 'sesame'\n\
            [telemetry]\notlp_endpoint = 'http://collector/traces?token=sesame'";
        let path = Path::new("a.toml");
        let variable = "TOMBOLO__HTTP__WORKERS";
        let all = Settings::parse(file, path, [(variable.into(), "4".into())]).unwrap().effective();
        let of = |key: &str| {
            let setting = all.iter().find(|setting| setting.key == key).unwrap();
            (setting.value.as_str(), setting.origin.clone(), setting.is_per_region)
        };
        assert_eq!(all.len(), facts().count());
        assert_eq!(of("region.name"), ("a", Origin::File(path.into()), true));
        assert_eq!(of("http.workers"), ("4", Origin::Environment(variable.into()), false));
        assert_eq!(of("cluster.regions"), ("a=127.0.0.1:7403", Origin::Program, true));
        assert!(!format!("{all:?}").contains("sesame"));
    }
}
