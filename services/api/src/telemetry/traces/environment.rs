//! The environment holds the `OTEL_*` variables, and names each one that has no effect.
//!
//! Reading a variable takes it out, so those that remain are unknown or unsupported. An unusable variable never
//! stops the region: a platform may set it for all of its programs.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;

use percent_encoding::percent_decode_str;
use tombolo_causality::CollectFew as _;

const PREFIX: &str = "OTEL_";

#[derive(Debug)]
pub(super) struct Environment {
    unread: BTreeMap<String, String>,
    /// The reason why each variable is ignored. It omits the value, which may be a secret.
    warnings: BTreeMap<String, String>,
}

impl Environment {
    pub(super) fn of_process() -> Self {
        let text = |text: std::ffi::OsString| text.to_string_lossy().into_owned();
        Self::new(std::env::vars_os().map(|(name, value)| (text(name), text(value))))
    }

    /// An empty variable counts as unset.
    pub(super) fn new(variables: impl Iterator<Item = (String, String)>) -> Self {
        let set = variables.filter(|(name, value)| name.starts_with(PREFIX) && !value.is_empty());
        Self { unread: set.collect_few(), warnings: BTreeMap::new() }
    }

    pub(super) fn peek(&self, name: &str) -> Option<&str> {
        self.unread.get(name).map(|value| value.trim())
    }

    /// Reads a variable. One that `parse` rejects counts as unset.
    pub(super) fn take<T>(
        &mut self,
        name: &str,
        allowed: &str,
        parse: impl Fn(&str) -> Option<T>,
    ) -> Option<T> {
        let parsed = parse(self.unread.remove(name)?.trim());
        if parsed.is_none() {
            self.warnings.insert(name.to_owned(), format!("it must be {allowed}"));
        }
        parsed
    }

    /// Reads one of `words`, in any case.
    pub(super) fn word(&mut self, name: &str, words: &[&'static str]) -> Option<&'static str> {
        let known = |text: &str| words.iter().copied().find(|it| it.eq_ignore_ascii_case(text));
        self.take(name, &words.join(" or "), known)
    }

    pub(super) fn number(&mut self, name: &str, range: RangeInclusive<usize>) -> Option<usize> {
        let allowed = format!("a whole number from {} to {}", range.start(), range.end());
        self.take(name, &allowed, |text| text.parse().ok().filter(|it| range.contains(it)))
    }

    /// Reads `name=value,name=value` with percent-encoded values. One bad pair discards all.
    pub(super) fn pairs<T>(
        &mut self,
        name: &str,
        parse: impl Fn(&str, Vec<u8>) -> Option<T>,
    ) -> Option<Vec<T>> {
        self.take(name, "name=value pairs, with percent-encoded values", |text| {
            let pairs = text.split_terminator(',').map(|pair| {
                let (name, value) = pair.split_once('=')?;
                let name = Some(name.trim()).filter(|name| !name.is_empty())?;
                parse(name, percent_decode_str(value.trim()).collect())
            });
            pairs.collect()
        })
    }

    /// Reads an option of the exporter. The variable for traces wins over the general one.
    pub(super) fn otlp<T>(
        &mut self,
        option: &str,
        read: impl Fn(&mut Self, &str) -> Option<T>,
    ) -> Option<T> {
        let general = read(self, &format!("OTEL_EXPORTER_OTLP_{option}"));
        read(self, &format!("OTEL_EXPORTER_OTLP_TRACES_{option}")).or(general)
    }

    /// Records why a variable has no effect, if it is set.
    pub(super) fn ignore(&mut self, name: &str, reason: &str) {
        if self.unread.remove(name).is_some() {
            self.warnings.insert(name.to_owned(), reason.to_owned());
        }
    }

    /// Returns each ignored variable and its reason. Those that nothing has read get `reason`.
    pub(super) fn into_warnings(mut self, reason: &str) -> BTreeMap<String, String> {
        self.warnings.extend(self.unread.into_keys().map(|name| (name, reason.to_owned())));
        self.warnings
    }
}
