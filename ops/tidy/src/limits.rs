//! Generates the rows of the manual's pages of limits, and checks that no limit is missing from them.
//!
//! The files in `ops/tidy/limits` hold the words of each row. Its numbers come from the code: the value
//! `{KEY_BYTES_MAX}` becomes `512 bytes`. So a page cannot state a number that the code lacks.

mod arithmetic;
mod constants;
mod quantity;
mod source;

use std::collections::{BTreeMap, BTreeSet};

use toml::Table;

use self::constants::Constants;
use self::quantity::quantity;
use self::source::{FOLDER, Limit, Piece, Source};
use crate::code::words;
use crate::{Finding, Tree};

const SETTINGS: &str = "regions/settings/tombolo.example.toml";

/// The rows of one page of limits.
#[derive(Debug, PartialEq, Eq)]
pub struct LimitsPage {
    /// The path of the page.
    pub path: String,
    /// The path of the file that has its words.
    pub source: String,
    /// Each row has the limited thing, its limit, and the result at the limit.
    pub rows: Vec<[String; 3]>,
}

/// Returns the pages of limits, with the numbers that the code has.
///
/// # Errors
///
/// If a limit has no entry, or an entry names a setting, constant or test that does not exist.
pub fn limits_pages(tree: &Tree) -> Result<Vec<LimitsPage>, Vec<Finding>> {
    let sources = Source::all(tree).map_err(|finding| vec![finding])?;
    let code = Code::of(tree).map_err(|finding| vec![finding])?;
    let mut findings = code.unlisted_limits(&sources);
    let mut pages = Vec::new();
    for source in &sources {
        let mut rows = Vec::new();
        for limit in &source.limits {
            match code.row(limit) {
                Ok(row) => rows.push(row),
                Err(fault) => {
                    findings
                        .push(Finding::of(&source.path, format!("\"{}\": {fault}", limit.what)));
                }
            }
            if source.page().is_some() && limit.value.is_empty() {
                findings
                    .push(Finding::of(&source.path, format!("\"{}\" lacks a `value`", limit.what)));
            }
        }
        if let Some(path) = source.page() {
            pages.push(LimitsPage { path, source: source.path.clone(), rows });
        }
    }
    if findings.is_empty() { Ok(pages) } else { Err(findings) }
}

/// The facts of the code that an entry can name.
struct Code<'a> {
    /// The default of each numeric setting, as a row writes it.
    settings: BTreeMap<String, String>,
    constants: Constants<'a>,
    functions: BTreeSet<&'a str>,
}

impl<'a> Code<'a> {
    fn of(tree: &'a Tree) -> Result<Self, Finding> {
        let example = tree.text(SETTINGS).ok_or_else(|| Finding::of(SETTINGS, "is missing"))?;
        let example =
            example.parse::<Table>().map_err(|error| Finding::of(SETTINGS, error.to_string()))?;
        Ok(Self {
            settings: defaults(&example),
            constants: Constants::of(tree),
            functions: functions(tree),
        })
    }

    /// Finds the settings and constants whose names end in `max` and that no entry names.
    fn unlisted_limits(&self, sources: &[Source]) -> Vec<Finding> {
        let limits: Vec<_> = sources.iter().flat_map(|source| &source.limits).collect();
        let mut findings = Vec::new();
        for key in self.settings.keys().filter(|key| key.ends_with("_max")) {
            if !limits.iter().any(|limit| limit.value.contains(key)) {
                let remedy = format!("add a limit with the value \"{{{key}}}\" to {FOLDER}");
                findings.push(Finding::of(SETTINGS, remedy));
            }
        }
        let names = limits.iter().flat_map(|limit| limit.constants());
        let listed: Vec<_> = names.filter_map(|name| self.constants.find(name).ok()).collect();
        for constant in self.constants.limits().filter(|constant| !listed.contains(constant)) {
            let remedy =
                format!("add a limit with the value \"{{{}}}\" to {FOLDER}", constant.name);
            findings.push(Finding::at(constant.file, constant.line, remedy));
        }
        findings
    }

    fn row(&self, limit: &Limit) -> Result<[String; 3], String> {
        for name in &limit.hidden {
            self.constants.find(name)?;
        }
        if let Some(test) = limit.tests.iter().find(|test| !self.functions.contains(test.as_str()))
        {
            return Err(format!("there is no test `{test}`"));
        }
        if limit.tests.is_empty() && limit.untested.is_none() {
            return Err("name its `tests`, or say in `untested` why it has none".to_owned());
        }
        let value = limit.pieces().map(|piece| self.written(piece)).collect::<Result<_, _>>()?;
        Ok([limit.what.clone(), value, limit.effect.clone()])
    }

    fn written(&self, piece: Piece<'_>) -> Result<String, String> {
        match piece {
            Piece::Words(text) if text.contains(|c: char| c.is_ascii_digit()) => {
                Err(format!("a number in \"{}\" comes from no setting or constant", text.trim()))
            }
            Piece::Words(text) => Ok(text.to_owned()),
            Piece::Setting(key) => self
                .settings
                .get(key)
                .cloned()
                .ok_or_else(|| format!("there is no setting `{key}`")),
            Piece::Constant(name) => self.constants.written(self.constants.find(name)?),
        }
    }
}

fn defaults(example: &Table) -> BTreeMap<String, String> {
    let mut defaults = BTreeMap::new();
    for (section, settings) in example {
        for (name, value) in settings.as_table().into_iter().flatten() {
            let Some(number) = value.as_integer() else { continue };
            let key = format!("{section}.{name}");
            let written = format!("{} (`{key}`)", quantity(&key, number.into()));
            defaults.insert(key, written);
        }
    }
    defaults
}

/// The names of all functions.
fn functions(tree: &Tree) -> BTreeSet<&str> {
    let texts = tree.texts_ending(".rs").map(|(_, text)| text);
    let named = texts.flat_map(|text| words(text).zip(words(text).skip(1)));
    named.filter(|((_, word), _)| *word == "fn").map(|(_, (_, name))| name).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::report;

    const CODE: &str = "pub const KEY_BYTES_MAX: usize = 2 << 10;\nconst QUEUE_MAX: u8 = 1;\n\
                        #[cfg(test)]\nconst NO_MAX: u8 = 1;";
    const LISTED: &str = "limit = [\n\
        { what = 'keys', value = '{KEY_BYTES_MAX}', effect = '400', tests = ['keys_are_short'] },\n\
        { what = 'items', value = '{a.items_max} in {a.time_ms}', effect = '503', untested = 'why' }]";
    const INTERNAL: &str =
        "limit = [{ what = 'queue', effect = 'waits', hidden = ['QUEUE_MAX'], untested = 'why' }]";

    /// The pages after `was` has become `is` in every file.
    fn pages(was: &str, is: &str) -> Result<Vec<LimitsPage>, Vec<Finding>> {
        let files = [
            ("ops/tidy/limits/a.toml", LISTED),
            ("ops/tidy/limits/internal.toml", INTERNAL),
            (SETTINGS, "# b_max = 1\n[a]\nitems_max = 2\ntime_ms = 5\n"),
            ("shared/x/src/k.rs", CODE),
            ("regions/wan/src/k.rs", CODE),
            ("shared/x/tests/k.rs", "#[test]\nfn keys_are_short() {}"),
        ];
        let files = files.map(|(path, text)| (path, text.replace(was, is)));
        limits_pages(&Tree::sample(files.each_ref().map(|(path, text)| (*path, text.as_str()))))
    }

    #[test]
    fn a_page_has_the_numbers_of_the_code() {
        let rows =
            [["keys", "4 KiB", "400"], ["items", "2 (`a.items_max`) in 5 ms (`a.time_ms`)", "503"]];
        let page = LimitsPage {
            path: "docs/reference/limits/a.md".to_owned(),
            source: "ops/tidy/limits/a.toml".to_owned(),
            rows: rows.map(|row| row.map(str::to_owned)).to_vec(),
        };
        assert_eq!(pages("2 << 10", "4 << 10"), Ok(vec![page]));
    }

    #[test]
    fn each_fault_is_found_and_names_its_remedy() {
        for (was, is, expected) in [
            ("} in {", "} in 3 {", "\"items\": a number in \"in 3\" comes from no setting"),
            ("{a.time_ms}", "{a.gone}", "\"items\": there is no setting `a.gone`"),
            ("value = '{KEY_BYTES_MAX}',", "", "\"keys\" lacks a `value`"),
            ("effect = '503'", "result = '503'", "unknown field `result`"),
            ("# b_max = 1", "[b]\nb_max = 1", "add a limit with the value \"{b.b_max}\""),
            ("#[cfg(test)]", "", "k.rs:4: add a limit with the value \"{NO_MAX}\""),
            ("const QUEUE_MAX", "const QUEUE", "\"queue\": there is no constant `QUEUE_MAX`"),
            ("fn keys_are_short", "fn gone", "\"keys\": there is no test `keys_are_short`"),
            ("'503', untested = 'why'", "'503'", "\"items\": name its `tests`"),
        ] {
            let found = report(&pages(was, is).unwrap_err());
            assert!(found.contains(expected), "{expected}: {found}");
        }
    }

    #[test]
    fn missing_settings_are_found() {
        assert_eq!(limits_pages(&Tree::default()), Err(vec![Finding::of(SETTINGS, "is missing")]));
    }
}
