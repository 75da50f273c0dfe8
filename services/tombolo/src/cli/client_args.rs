//! Defines the options that client commands share: addresses, consistency and output format.

use std::ffi::OsString;
use std::os::unix::process::CommandExt as _;
use std::path::PathBuf;
use std::{env, process};

use clap::{Arg, Args, Command, ValueEnum};
use tombolo_replication::Consistency;
use tombolo_replication::space::SpaceName;

use super::choice::Choice;
use crate::client::{Address, SessionSource, TokenSource};

/// The API of the first region of a demo.
pub(crate) const DEFAULT_URL: &str = "127.0.0.1:7401";

/// The addresses, the session and the output format.
#[derive(Debug, Args)]
pub(crate) struct ClientArgs {
    /// The address of the region's API listener. Without a scheme it uses http, or https if --ca is given.
    #[arg(
        long,
        global = true,
        env = "TOMBOLO_URL",
        default_value = DEFAULT_URL,
        value_name = "URL",
        help_heading = HEADING
    )]
    pub(crate) url: Address,
    /// The address of the region's admin listener. Defaults to the port of --url plus 1.
    #[arg(long, global = true, env = "TOMBOLO_ADMIN_URL", value_name = "URL", help_heading = HEADING)]
    admin_url: Option<Address>,
    /// True if --url was typed, and the admin address comes from the environment.
    #[arg(skip)]
    pub(crate) has_mixed_addresses: bool,
    /// The space to work in. Without it, a command covers all spaces if its help says so, and otherwise uses `default`.
    #[arg(long, global = true, env = "TOMBOLO_SPACE", value_name = "NAME", help_heading = HEADING)]
    pub(crate) space: Option<SpaceName>,
    /// The PEM file of the CA that an https address must be signed by. The default is the system's.
    #[arg(long, global = true, env = "TOMBOLO_CA", value_name = "FILE", help_heading = HEADING)]
    pub(crate) ca: Option<PathBuf>,
    /// The access token or the JWT with which to authenticate. @FILE reads it from a file.
    #[arg(long, global = true, env = TOKEN, hide_env_values = true, value_name = "TOKEN|@FILE", help_heading = HEADING)]
    pub(crate) token: Option<TokenSource>,
    /// A session token, to see your earlier writes in any region. @FILE keeps the token in a file, or for
    /// a space in FILE.space-NAME.
    #[arg(long, global = true, value_name = "TOKEN|@FILE", help_heading = HEADING)]
    pub(crate) session: Option<SessionSource>,
    /// The output format.
    #[arg(
        short,
        long,
        global = true,
        value_enum,
        default_value_t = OutputFormat::Table,
        value_name = "FORMAT",
        help_heading = HEADING
    )]
    pub(crate) output: OutputFormat,
}

const HEADING: &str = "Client options";
const TOKEN: &str = "TOMBOLO_TOKEN";

impl ClientArgs {
    /// Returns these options for a command that calls no region. It accepts them all, as scripts may pass
    /// them to every command, but its help lists only those in `used`.
    pub(crate) fn hidden_except(used: &[&str]) -> Vec<Arg> {
        let all = Self::augment_args(Command::new(""));
        let hide = |option: &Arg| {
            let heading = if option.get_id() == "space" { "Space" } else { "Output" };
            option.clone().help_heading(heading).hide(!used.contains(&option.get_id().as_str()))
        };
        all.get_arguments().map(hide).collect()
    }

    /// Restarts the program with a token moved from its arguments to its environment, which other users cannot
    /// list. Returns if there is none to move, or if that fails.
    pub(crate) fn hide_token(&self) {
        let Some(TokenSource::Text(token)) = &self.token else { return };
        let given: Vec<_> = env::args_os().collect();
        let kept = without_token(&given, token);
        if let (true, Some((name, kept)), Ok(program)) =
            (kept.len() < given.len(), kept.split_first(), env::current_exe())
        {
            drop(process::Command::new(program).arg0(name).args(kept).env(TOKEN, token).exec());
        }
    }

    /// Returns the chosen space, unless that is `default`.
    pub(crate) fn space(&self) -> Option<SpaceName> {
        self.space.filter(|space| !space.is_default())
    }

    pub(crate) fn admin(&self) -> Address {
        self.admin_url.clone().unwrap_or_else(|| self.url.next_port())
    }
}

fn without_token<'a>(mut arguments: &'a [OsString], token: &str) -> Vec<&'a OsString> {
    let mut kept = Vec::new();
    loop {
        arguments = match arguments {
            [flag, value, rest @ ..] if flag == "--token" && value == token => rest,
            [flag, rest @ ..] if *flag == *format!("--token={token}") => rest,
            [other, rest @ ..] if other != "--" => {
                kept.push(other);
                rest
            }
            operands => return kept.into_iter().chain(operands).collect(),
        };
    }
}

/// The output format of a command.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum OutputFormat {
    /// Aligned text.
    Table,
    /// JSON, for scripts.
    Json,
}

/// The options of a read. The region chooses the defaults.
#[derive(Debug, Default, Args)]
pub(crate) struct ReadArgs {
    /// The consistency level.
    #[arg(long, value_name = "LEVEL", value_parser = Choice::of(Consistency::ALL.map(Consistency::name)))]
    pub(crate) consistency: Option<String>,
    /// How long the region may wait to meet the consistency level.
    #[arg(long, value_name = "MS")]
    pub(crate) wait_ms: Option<u64>,
    /// The maximum staleness of the data. Implies --consistency bounded.
    #[arg(long, value_name = "MS")]
    pub(crate) max_staleness_ms: Option<u64>,
    /// The number of regions to read from. Implies --consistency quorum.
    #[arg(short, long, value_name = "N")]
    pub(crate) r: Option<u64>,
}

impl ReadArgs {
    pub(crate) fn parameters(&self) -> Vec<(&'static str, String)> {
        let implied = self.max_staleness_ms.map(|_| "bounded").or(self.r.map(|_| "quorum"));
        present([
            ("consistency", self.consistency.as_deref().or(implied).map(str::to_owned)),
            ("wait_ms", self.wait_ms.map(|number| number.to_string())),
            ("max_staleness_ms", self.max_staleness_ms.map(|number| number.to_string())),
            ("r", self.r.map(|number| number.to_string())),
        ])
    }
}

/// The write concern of a request, and the key for its retries.
#[derive(Debug, Default, Args)]
pub(crate) struct ConcernArgs {
    /// The number of regions that must store the write durably.
    #[arg(short, long, value_name = "N")]
    pub(crate) w: Option<u64>,
    /// How long to wait for the regions that -w requires, or for the shares of a bounded counter.
    #[arg(long, value_name = "MS")]
    pub(crate) timeout_ms: Option<u64>,
    /// A key that makes retries safe: a write with the same key is applied only once.
    #[arg(long, value_name = "KEY")]
    pub(crate) idempotency_key: Option<String>,
}

impl ConcernArgs {
    pub(crate) fn parameters(&self) -> Vec<(&'static str, String)> {
        present([
            ("w", self.w.map(|number| number.to_string())),
            ("timeout_ms", self.timeout_ms.map(|number| number.to_string())),
        ])
    }

    pub(crate) fn headers(&self) -> Vec<(&'static str, String)> {
        present([("idempotency-key", self.idempotency_key.clone())])
    }
}

/// The write concern and the conditions of a write.
#[derive(Debug, Default, Args)]
pub(crate) struct WriteArgs {
    #[command(flatten)]
    concern: ConcernArgs,
    /// Write only if the item has this version.
    #[arg(long, value_name = "VERSION", conflicts_with = "if_absent")]
    pub(crate) if_match: Option<String>,
    /// Write only if the item does not exist.
    #[arg(long)]
    pub(crate) if_absent: bool,
    /// Check --if-absent across all regions, so that only one client can create the key.
    #[arg(long, requires = "if_absent", conflicts_with = "if_match")]
    pub(crate) global: bool,
}

impl WriteArgs {
    pub(crate) fn parameters(&self) -> Vec<(&'static str, String)> {
        let scope = present([("scope", self.global.then(|| "global".to_owned()))]);
        [self.concern.parameters(), scope].concat()
    }

    pub(crate) fn headers(&self) -> Vec<(&'static str, String)> {
        let conditions = present([
            ("if-match", self.if_match.as_ref().map(|version| format!("\"{version}\""))),
            ("if-none-match", self.if_absent.then(|| "*".to_owned())),
        ]);
        [self.concern.headers(), conditions].concat()
    }
}

fn present<const N: usize>(
    values: [(&'static str, Option<String>); N],
) -> Vec<(&'static str, String)> {
    values.into_iter().filter_map(|(name, value)| Some((name, value?))).collect()
}
