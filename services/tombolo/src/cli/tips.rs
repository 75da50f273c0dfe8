//! The tip below a usage error must be about the user's mistake.
//!
//! Clap suggests any name that looks faintly alike, such as `settings` for `set`. It also advises to pass an unknown
//! option as a value. This file replaces those tips, and lists the values of a missing choice.

use clap::builder::StyledStr;
use clap::error::{ContextKind, ContextValue, ErrorKind};
use clap::{Arg, Command};

/// A name with more edits than this is no slip of the fingers.
const TYPING_EDITS: usize = 2;

/// The words that users bring from other programs, and their equivalents here.
const FAMILIAR_WORDS: [(&[&str], &str); 6] = [
    (&["set", "write", "insert"], "`tombolo put` writes an item"),
    (&["ls", "list"], "`tombolo tables` lists the tables, and `tombolo scan` their items"),
    (&["rm", "del"], "`tombolo delete` deletes an item"),
    (&["version"], "`tombolo --version` prints the version"),
    (&["console", "ui"], "the console is a web page, and `tombolo status` prints its address"),
    (&["--json"], "`-o json` prints JSON"),
];

/// Returns `error` with tips that fit it. `program` is the command whose parser has failed.
pub(super) fn revise(mut error: clap::Error, program: &Command) -> clap::Error {
    let tips = match error.kind() {
        ErrorKind::InvalidSubcommand => for_unknown_command(&mut error),
        ErrorKind::UnknownArgument => for_unknown_option(&mut error),
        ErrorKind::MissingRequiredArgument => for_missing_choices(&error, program),
        _ => Vec::new(),
    };
    if !tips.is_empty() {
        let tips = tips.into_iter().map(StyledStr::from).collect();
        error.insert(ContextKind::Suggested, ContextValue::StyledStrs(tips));
    }
    error
}

/// Returns true if `error` concerns the program's own arguments, and not those of a command.
pub(super) fn is_of_first_word(error: &clap::Error) -> bool {
    text(error, ContextKind::Usage).contains(super::help::USAGE)
}

fn for_unknown_command(error: &mut clap::Error) -> Vec<String> {
    let typed = text(error, ContextKind::InvalidSubcommand);
    let suggested = error.remove(ContextKind::SuggestedSubcommand);
    if let Some(tip) = familiar(&typed).filter(|_| is_of_first_word(error)) {
        return vec![tip];
    }
    if let Some(ContextValue::Strings(mut names)) = suggested {
        names.retain(|name| is_slip(&typed, name));
        if !names.is_empty() {
            error.insert(ContextKind::SuggestedSubcommand, ContextValue::Strings(names));
        }
    }
    Vec::new()
}

/// A word with one hyphen may be a key, so it keeps the tip on `--`.
fn for_unknown_option(error: &mut clap::Error) -> Vec<String> {
    let typed = text(error, ContextKind::InvalidArg);
    if typed.starts_with("--") && text(error, ContextKind::Suggested).contains("as a value") {
        error.remove(ContextKind::Suggested);
    }
    if !is_slip(&typed, &text(error, ContextKind::SuggestedArg)) {
        error.remove(ContextKind::SuggestedArg);
    }
    if typed == "--type" && text(error, ContextKind::Usage).contains("tables alter") {
        return vec!["a table's type cannot change; define a new table, and copy the items".into()];
    }
    Vec::from_iter(familiar(&typed).filter(|_| typed.starts_with("--")))
}

fn for_missing_choices(error: &clap::Error, program: &Command) -> Vec<String> {
    let Some(ContextValue::Strings(missing)) = error.get(ContextKind::InvalidArg) else {
        return Vec::new();
    };
    let tip = |name: &String| {
        let long = name.strip_prefix("--")?.split(' ').next()?;
        let values = find_choice(program, long)?.get_possible_values();
        let values: Vec<_> = values.iter().map(clap::builder::PossibleValue::get_name).collect();
        Some(format!("the values of --{long} are {}", tombolo_findings::format::list(&values)))
    };
    missing.iter().filter_map(tip).collect()
}

fn find_choice<'a>(command: &'a Command, long: &str) -> Option<&'a Arg> {
    let is_choice =
        |option: &&Arg| option.get_long() == Some(long) && !option.get_possible_values().is_empty();
    let below = || command.get_subcommands().find_map(|below| find_choice(below, long));
    command.get_arguments().find(is_choice).or_else(below)
}

/// Returns true if the user may have meant `name`.
fn is_slip(typed: &str, name: &str) -> bool {
    name.starts_with(typed) || strsim::damerau_levenshtein(name, typed) <= TYPING_EDITS
}

fn familiar(word: &str) -> Option<String> {
    let entry = FAMILIAR_WORDS.iter().find(|(words, _)| words.contains(&word));
    entry.map(|(_, tip)| (*tip).to_owned())
}

fn text(error: &clap::Error, kind: ContextKind) -> String {
    error.get(kind).map(ToString::to_string).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn tips(line: &str) -> String {
        let program = crate::cli::help::command();
        let error = program.clone().try_get_matches_from(line.split(' ')).unwrap_err();
        let error = revise(error, &program);
        assert_eq!(error.exit_code(), 2, "{line}");
        let text = error.to_string();
        text.lines().filter_map(|line| line.strip_prefix("  tip: ")).collect::<Vec<_>>().join("\n")
    }

    #[test]
    fn each_tip_is_about_the_mistake() {
        for (line, tip) in [
            ("tombolo set users a 1", "`tombolo put` writes an item"),
            ("tombolo version", "`tombolo --version` prints the version"),
            (
                "tombolo console",
                "the console is a web page, and `tombolo status` prints its address",
            ),
            ("tombolo stauts", "a similar subcommand exists: 'status'"),
            ("tombolo conf", "a similar subcommand exists: 'conflicts'"),
            ("tombolo cluster", ""),
            ("tombolo tables set", ""),
            ("tombolo get users alice --json", "`-o json` prints JSON"),
            ("tombolo get users alice --verbose", ""),
            ("tombolo get users alice --tokn t", "a similar argument exists: '--token'"),
            ("tombolo get users -k", "to pass '-k' as a value, use '-- -k'"),
            (
                "tombolo tables alter users --type document",
                "a table's type cannot change; define a new table, and copy the items",
            ),
            (
                "tombolo tables define t1",
                "the values of --type are register, counter, set, flag, document, bounded_counter, \
                 revisions, text and redis",
            ),
            (
                "tombolo tokens create app",
                "the values of --scopes are read, write, monitor, operate and administer",
            ),
        ] {
            assert_eq!(tips(line), tip, "{line}");
        }
    }
}
