//! The command line that equals an action, quoted for a POSIX shell.

use std::fmt;

use tombolo_bodies::spaces::DEFAULT_SPACE;

/// Commands that need `--admin-url`. The others take the admin listener as their `--url`.
const ADMIN_COMMANDS: [&str; 9] = [
    "audit",
    "failover",
    "links",
    "members",
    "resolvers",
    "settings",
    "spaces",
    "tokens",
    "verify",
];

/// Returns false for the subcommands that act on the whole cluster.
pub(crate) fn takes_space(subcommand: &str) -> bool {
    !matches!(subcommand, "certs" | "spaces" | "tokens")
}

/// A `tombolo` command. Its `Display` is safe to paste, whatever the arguments hold.
#[derive(Clone, Debug)]
pub struct ShellCommand {
    words: Vec<String>,
    arguments: Vec<String>,
    options: Vec<String>,
    /// The space, unless it is `default`.
    space: Option<String>,
    address: Vec<String>,
    /// The region on whose machine it must run, if it has no address.
    machine: Option<String>,
}

impl ShellCommand {
    /// The subcommand `words`, addressed to the admin listener at `url`.
    pub fn new(url: &str, words: &[&str]) -> Self {
        let is_admin = words.first().is_some_and(|word| ADMIN_COMMANDS.contains(word));
        let option = if is_admin { "--admin-url" } else { "--url" };
        Self {
            words: words.iter().map(|&word| word.to_owned()).collect(),
            arguments: Vec::new(),
            options: Vec::new(),
            address: vec![option.to_owned(), url.to_owned()],
            machine: None,
            space: None,
        }
    }

    /// The subcommand `words`, for a region whose admin listener has no known URL.
    pub fn on_machine_of(region: &str, words: &[&str]) -> Self {
        Self { address: Vec::new(), machine: Some(region.to_owned()), ..Self::new("", words) }
    }

    /// Lets the command act in `space`, unless it acts on the whole cluster.
    #[must_use]
    pub fn in_space(self, space: &str) -> Self {
        let is_named =
            space != DEFAULT_SPACE && self.words.first().is_some_and(|word| takes_space(word));
        Self { space: is_named.then(|| space.to_owned()), ..self }
    }

    /// Replaces the address with the words of `address`, if the command calls the admin listener at `url`.
    #[must_use]
    pub fn readdressed(mut self, url: &str, address: &[String]) -> Self {
        if self.address.last().is_some_and(|known| known == url) {
            self.address = address.to_vec();
        }
        self
    }

    /// Names the space even if it is `default`, for a shell that exports another.
    #[must_use]
    pub fn with_explicit_space(self) -> Self {
        let is_named = self.space.is_some() || self.options.iter().any(|word| word == "--space");
        if is_named || !self.words.first().is_some_and(|word| takes_space(word)) {
            return self;
        }
        self.option("--space", DEFAULT_SPACE)
    }

    /// Returns the space in which it acts.
    pub fn space(&self) -> &str {
        self.space.as_deref().unwrap_or(DEFAULT_SPACE)
    }

    /// Adds a positional argument.
    #[must_use]
    pub fn arg(mut self, value: impl AsRef<str>) -> Self {
        self.arguments.push(value.as_ref().to_owned());
        self
    }

    /// Adds an option without a value.
    #[must_use]
    pub fn flag(mut self, name: &str) -> Self {
        self.options.push(name.to_owned());
        self
    }

    /// Adds an option with its value.
    #[must_use]
    pub fn option(self, name: &str, value: impl AsRef<str>) -> Self {
        match value.as_ref() {
            value if value.starts_with('-') => self.flag(&format!("{name}={value}")),
            value => self.flag(name).flag(value),
        }
    }
}

impl fmt::Display for ShellCommand {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { words, arguments, options, space, address, machine } = self;
        let space = space.iter().flat_map(|name| ["--space".to_owned(), name.clone()]).collect();
        let separator = vec!["--".to_owned()];
        let parts = if arguments.iter().any(|argument| argument.starts_with('-')) {
            vec![words, options, &space, address, &separator, arguments]
        } else {
            vec![words, arguments, options, &space, address]
        };
        f.write_str("tombolo")?;
        parts.into_iter().flatten().try_for_each(|word| write!(f, " {}", quote(word)))?;
        machine.iter().try_for_each(|region| write!(f, " # on the machine of {}", quote(region)))
    }
}

/// Quotes one word. Control characters are escaped, because a terminal would act on them.
fn quote(word: &str) -> String {
    let is_plain = |c: char| c.is_ascii_alphanumeric() || "-_./:,@+=".contains(c);
    // zsh expands a leading `=`.
    if !word.is_empty() && !word.starts_with('=') && word.chars().all(is_plain) {
        return word.to_owned();
    }
    if !word.chars().any(char::is_control) {
        return format!("'{}'", word.replace('\'', r"'\''"));
    }
    // Quotes are octal too: the word stays one word in a shell without `$'…'`.
    let escape = |byte: u8| match byte {
        b' '..=b'~' if !b"'\\".contains(&byte) => char::from(byte).to_string(),
        b'\n' => r"\n".to_owned(),
        _ => format!("\\{byte:03o}"),
    };
    format!("$'{}'", word.bytes().map(escape).collect::<String>())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn special_characters_are_quoted() {
        let cases = [
            ("eu-west", "eu-west"),
            ("", "''"),
            ("a b", "'a b'"),
            ("it's", r"'it'\''s'"),
            ("$HOME;*`x`", "'$HOME;*`x`'"),
            ("~", "'~'"),
            ("=a", "'=a'"),
            ("[::1]:7403", "'[::1]:7403'"),
            ("a\n\t'\\", r"$'a\n\011\047\134'"),
        ];
        for (word, quoted) in cases {
            assert_eq!(quote(word), quoted);
        }
    }

    #[test]
    fn a_value_with_a_leading_hyphen_is_no_option() {
        let command = ShellCommand::new("http://h:2", &["links"]).arg("-k").option("--to", "-x");
        assert_eq!(command.to_string(), "tombolo links --to=-x --admin-url http://h:2 -- -k");
    }
}
