//! The arguments of the commands on the functions of custom resolvers.

use clap::{Args, Subcommand};

/// The action on functions. The default lists them.
#[derive(Debug, Args)]
pub(crate) struct ResolversArgs {
    #[command(subcommand)]
    pub(crate) action: Option<ResolversSubcommand>,
}

#[derive(Debug, Subcommand)]
pub(crate) enum ResolversSubcommand {
    /// List the functions, with their versions and the tables that use them.
    List,
    /// Print a function's source.
    Show {
        /// The function's name.
        name: String,
    },
    /// Show how a source would change a table's contested items. It changes nothing.
    ///
    /// Exits with 4 if the function fails for an item.
    Rehearse {
        /// The table's name.
        table: String,
        /// The JavaScript file, or - for standard input.
        #[arg(value_name = "FILE|-")]
        file: String,
    },
    /// Rehearse a source on the tables that use the function, and then install it.
    ///
    /// Exits with 4, and installs nothing, if the function fails for an item.
    Install(Install),
    /// Delete a function that no table uses.
    Delete {
        /// The function's name.
        name: String,
    },
}

/// The function to install.
#[derive(Debug, Args)]
pub(crate) struct Install {
    /// The function's name.
    pub(crate) name: String,
    /// The JavaScript file, or - for standard input.
    #[arg(value_name = "FILE|-")]
    pub(crate) file: String,
    /// Rehearse on this table too, and then move it to the function. Repeat it for more.
    #[arg(long = "table", value_name = "TABLE")]
    pub(crate) tables: Vec<String>,
    /// Show the differences, and install nothing.
    #[arg(long)]
    pub(crate) dry_run: bool,
    /// Install the function even if it fails for some items. They then read as siblings.
    #[arg(long, conflicts_with = "dry_run")]
    pub(crate) force: bool,
}
