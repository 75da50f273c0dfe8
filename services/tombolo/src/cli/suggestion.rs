//! A suggested command repeats the options that the user has typed, and none that the shell exports anyway.

use std::env;

use tombolo_findings::command::ShellCommand;

use super::{ClientArgs, DEFAULT_URL};
use crate::client::{Address, TokenSource};

impl ClientArgs {
    /// Returns `command` as this user must type it. `admin` is the URL of the admin listener that was asked.
    ///
    /// A token's text is never repeated.
    pub(crate) fn complete(&self, mut command: ShellCommand, admin: &str) -> ShellCommand {
        let is_typed = |variable, value: &str| !env::var(variable).is_ok_and(|set| set == value);
        if self.admin() == self.url.next_port() {
            let usual = env::var("TOMBOLO_URL").unwrap_or_else(|_| DEFAULT_URL.to_owned());
            let is_usual = usual.parse::<Address>().is_ok_and(|usual| usual == self.url);
            let url = self.url.or_https_if(self.ca.is_some()).to_string();
            let address = if is_usual { Vec::new() } else { vec!["--url".to_owned(), url] };
            command = command.readdressed(admin, &address);
        }
        let ca = self.ca.as_ref().map(|file| file.display().to_string());
        if let Some(ca) = ca.filter(|ca| is_typed("TOMBOLO_CA", ca)) {
            command = command.option("--ca", ca);
        }
        if let Some(TokenSource::File(file)) = &self.token {
            let token = format!("@{}", file.display());
            if is_typed("TOMBOLO_TOKEN", &token) {
                command = command.option("--token", token);
            }
        }
        command
    }
}

#[cfg(test)]
mod tests {
    use clap::Parser as _;

    use super::*;
    use crate::cli::Cli;

    #[test]
    fn a_command_repeats_the_typed_options_but_no_secret() {
        for (typed, target, completed) in [
            ("", "http://127.0.0.1:7402", ""),
            ("--url h:1", "http://h:2", " --url http://h:1"),
            ("--url h:1", "http://other:2", " --admin-url http://other:2"),
            ("--admin-url h:9", "http://h:9", " --admin-url http://h:9"),
            ("--url h:1 --ca c --token @t", "https://h:2", " --ca c --token @t --url https://h:1"),
            ("--token secret", "http://127.0.0.1:7402", ""),
        ] {
            let options = Cli::parse_from(format!("t status {typed}").split_whitespace()).asking;
            let admin = options.admin().or_https_if(options.ca.is_some()).to_string();
            let command = options.complete(ShellCommand::new(target, &["links"]), &admin);
            assert_eq!(command.to_string(), format!("tombolo links{completed}"));
        }
    }
}
