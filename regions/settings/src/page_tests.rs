//! The manual's page of settings and the example file are generated from the declarations.

use tombolo_generated::{assert_current, assert_file_current, help};

use super::cluster::REGIONS;
use super::reference::Fact;
use super::{Allowed, Settings, Unit, default_sections, members};

/// Writes a number in the largest unit that divides it, such as `16 MiB` or `10 min`.
fn quantity(number: u64, unit: Unit) -> String {
    let larger: &[(u64, &str)] = match unit {
        Unit::Bytes => &[
            (1 << 50, "PiB"),
            (1 << 40, "TiB"),
            (1 << 30, "GiB"),
            (1 << 20, "MiB"),
            (1 << 10, "KiB"),
        ],
        Unit::Milliseconds => &[(86_400_000, "d"), (3_600_000, "h"), (60_000, "min"), (1_000, "s")],
        Unit::Seconds => &[(86_400, "d"), (3_600, "h"), (60, "min")],
        Unit::None | Unit::Count => return number.to_string(),
    };
    match larger.iter().find(|(size, _)| number.is_multiple_of(*size)) {
        _ if number == 0 => number.to_string(),
        Some((size, name)) => format!("{} {name}", number / size),
        None => format!("{number} {unit}"),
    }
}

fn allowed(fact: &Fact) -> String {
    let show = |number| quantity(number, fact.unit);
    match fact.allowed {
        Allowed::Range { min, max } => format!("{} to {}", show(min), show(max)),
        Allowed::Around { max } => format!("-{0} to {0}", show(max)),
        Allowed::OneOf(words) => format!("`{}`", words.join("`, `")),
        Allowed::Form(form) => help(form),
    }
}

/// Shows a default as the file has it, and in a larger unit if there is one.
fn default(value: &toml::Value, unit: Unit) -> String {
    let number = value.as_integer().and_then(|number| u64::try_from(number).ok());
    match number.map(|number| quantity(number, unit)) {
        Some(short) if !short.starts_with(&value.to_string()) => {
            format!("Default: `{value}` ({short}).")
        }
        _ => format!("Default: `{value}`."),
    }
}

fn list_item(fact: &Fact, default: &str) -> String {
    let meaning = help(fact.meaning);
    format!("- **`{}`**: {meaning}\\\n  {default} Allowed: {}.", fact.key, allowed(fact))
}

#[test]
fn the_settings_page_is_generated() {
    let mut lines = Vec::new();
    for section in default_sections() {
        lines.push(format!("\n## `[{}]`\n\n{}\n", section.name, help(section.about)));
        for entry in section.entries {
            // The list has no entry of its own. It belongs before the settings of its tables.
            if Some(entry.fact) == members::FACTS.first() {
                lines.push(list_item(&REGIONS, "Optional."));
            }
            let default = match &entry.value {
                Some(value) => default(value, entry.fact.unit),
                None if members::FACTS.contains(entry.fact) => "Each region needs it.".to_owned(),
                None => "Required.".to_owned(),
            };
            lines.push(list_item(entry.fact, &default));
        }
    }
    let text = lines.join("\n");
    assert_current("docs/reference/settings.md", "regions/settings/src", &text);
}

/// The example requires security, and has the defaults otherwise.
#[test]
fn the_example_file_is_generated() {
    let mut settings = Settings::for_region("us-east".parse().unwrap(), "/var/lib/tombolo");
    settings.security.required = true;
    assert_file_current("regions/settings/tombolo.example.toml", &settings.to_explained_toml());
}
