//! A suggested command must act where the user's own command did, when it is pasted into the same shell.
//!
//! So it repeats the options that the user has typed, and none that the shell exports anyway.

use std::env;

use tombolo_findings::command::ShellCommand;
use tombolo_replication::space::SpaceName;

use super::{ClientArgs, DEFAULT_URL};
use crate::client::{Address, TokenSource};

/// Looks up a variable of the user's shell.
type Shell<'a> = &'a dyn Fn(&str) -> Option<String>;

fn exported(variable: &str) -> Option<String> {
    env::var(variable).ok()
}

impl ClientArgs {
    /// Returns `command` as this user must type it. `admin` is the URL of the admin listener that was asked.
    ///
    /// A token's text is never repeated.
    pub(crate) fn complete(&self, command: ShellCommand, admin: &str) -> ShellCommand {
        self.complete_in(&exported, command, admin)
    }

    /// Returns the words that keep a suggested command in the chosen space.
    pub(crate) fn space_option(&self) -> String {
        let space = self.space.filter(|space| !space.is_default() || exports_space(&exported));
        space.map(|space| format!(" --space {space}")).unwrap_or_default()
    }

    fn complete_in(
        &self,
        shell: Shell<'_>,
        mut command: ShellCommand,
        admin: &str,
    ) -> ShellCommand {
        if self.admin() == self.url.next_port() && shell("TOMBOLO_ADMIN_URL").is_none() {
            let usual = shell("TOMBOLO_URL").unwrap_or_else(|| DEFAULT_URL.to_owned());
            let is_usual = usual.parse::<Address>().is_ok_and(|usual| usual == self.url);
            let url = self.url.or_https_if(self.ca.is_some()).to_string();
            let address = if is_usual { Vec::new() } else { vec!["--url".to_owned(), url] };
            command = command.readdressed(admin, &address);
        }
        if exports_space(shell) {
            command = command.with_explicit_space();
        }
        let ca = self.ca.as_ref().map(|file| file.display().to_string());
        let token = match &self.token {
            Some(TokenSource::File(file)) => Some(format!("@{}", file.display())),
            Some(TokenSource::Text(_)) | None => None,
        };
        for (option, variable, value) in
            [("--ca", "TOMBOLO_CA", ca), ("--token", "TOMBOLO_TOKEN", token)]
        {
            if let Some(value) = value.filter(|value| shell(variable).as_ref() != Some(value)) {
                command = command.option(option, value);
            }
        }
        command
    }
}

/// Returns true if a command without `--space` would act in another space than `default`.
fn exports_space(shell: Shell<'_>) -> bool {
    let space = shell("TOMBOLO_SPACE").and_then(|name| name.parse::<SpaceName>().ok());
    space.is_some_and(|space| !space.is_default())
}

#[cfg(test)]
mod tests {
    use clap::Parser as _;

    use super::*;
    use crate::cli::Cli;

    /// Returns the options of a command for `target`, after `typed` in a shell that has one `variable`.
    fn completed(variable: &str, typed: &str, target: &str) -> String {
        let options = Cli::parse_from(format!("t status {typed}").split_whitespace()).asking;
        let admin = options.admin().or_https_if(options.ca.is_some()).to_string();
        let shell = |name: &str| Some(variable.strip_prefix(name)?.strip_prefix('=')?.to_owned());
        let command = options.complete_in(&shell, ShellCommand::new(target, &["links"]), &admin);
        command.to_string().trim_start_matches("tombolo links").trim().to_owned()
    }

    #[test]
    fn a_command_repeats_the_typed_options_but_no_secret() {
        for (typed, target, options) in [
            ("", "http://127.0.0.1:7402", ""),
            ("--url h:1", "http://h:2", "--url http://h:1"),
            ("--url h:1", "http://other:2", "--admin-url http://other:2"),
            ("--admin-url h:9", "http://h:9", "--admin-url http://h:9"),
            ("--url h:1 --ca c --token @t", "https://h:2", "--ca c --token @t --url https://h:1"),
            ("--token secret", "http://127.0.0.1:7402", ""),
        ] {
            assert_eq!(completed("", typed, target), options);
        }
    }

    #[test]
    fn no_exported_variable_leads_a_command_elsewhere() {
        let usual = "http://127.0.0.1:7402";
        for (variable, typed, target, options) in [
            ("TOMBOLO_URL=h:1", "--url h:1", "http://h:2", ""),
            ("TOMBOLO_URL=h:1", "--url 127.0.0.1:7401", usual, "--url http://127.0.0.1:7401"),
            (
                "TOMBOLO_ADMIN_URL=h:2",
                "--admin-url 127.0.0.1:7402",
                usual,
                "--admin-url http://127.0.0.1:7402",
            ),
            ("TOMBOLO_SPACE=eu", "--space default", usual, "--space default"),
            ("TOMBOLO_TOKEN=@t", "--token @t", usual, ""),
        ] {
            assert_eq!(completed(variable, typed, target), options, "{variable}");
        }
    }
}
