//! Defines the arguments of `tombolo spaces`.

use clap::{Args, Subcommand};

/// The action on spaces. The default lists them.
#[derive(Debug, Args)]
pub(crate) struct SpacesArgs {
    #[command(subcommand)]
    pub(crate) action: Option<SpacesSubcommand>,
}

#[derive(Debug, Subcommand)]
pub(crate) enum SpacesSubcommand {
    /// List the spaces, and the regions that hold them.
    List,
    /// Create a space, and wait until its regions serve it.
    #[command(mut_arg("regions", |regions| regions.required(true)))]
    Create(SpaceGoalArgs),
    /// Change a space, and wait until regions have joined and left it. Options that you omit stay as they are.
    ///
    /// A region that --regions no longer names erases its copy, and its local backups of the space. The command names them.
    Alter {
        #[command(flatten)]
        goal: SpaceGoalArgs,
        /// Remove the witness.
        #[arg(long, conflicts_with = "witness")]
        no_witness: bool,
    },
    /// Drop a space with all its tables, and wait until its regions have erased it. It asks first, but only at
    /// a terminal.
    Drop {
        /// The space's name.
        name: String,
        /// Do not ask.
        #[arg(short, long)]
        yes: bool,
        #[command(flatten)]
        wait: SpaceWaitArgs,
    },
}

#[derive(Debug, Args)]
pub(crate) struct SpaceGoalArgs {
    /// The space's name.
    pub(crate) name: String,
    /// All regions that are to hold the space.
    #[arg(long, value_delimiter = ',', value_name = "A,B,C")]
    pub(crate) regions: Option<Vec<String>>,
    /// Another member of the cluster, which votes but holds no items. With it, two regions can fail over.
    #[arg(long, value_name = "REGION")]
    pub(crate) witness: Option<String>,
    /// Whether other regions relay the space's requests, or refuse them. A new space relays by default.
    #[arg(long, value_name = "ANSWER", value_parser = ["relay", "refuse"])]
    pub(crate) outside: Option<String>,
    #[command(flatten)]
    pub(crate) wait: SpaceWaitArgs,
}

#[derive(Clone, Copy, Debug, Args)]
pub(crate) struct SpaceWaitArgs {
    /// Fail if the regions have not finished after this time. The change goes on in any case.
    /// The wait for the extra scheduled backups also ends then, with a warning.
    #[arg(long, default_value_t = 60, value_name = "SECONDS")]
    pub(crate) timeout_s: u64,
    /// Succeed once the change is agreed, even if some regions have not finished.
    #[arg(long, conflicts_with = "timeout_s")]
    pub(crate) no_wait: bool,
}
