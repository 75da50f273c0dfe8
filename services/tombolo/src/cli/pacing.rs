//! The option that all bulk commands share.

use clap::Args;

#[derive(Clone, Copy, Debug, Default, Args)]
pub(crate) struct PacingArgs {
    /// Do not wait for the other regions to keep up with the load. On a slow link, writes to other tables may then fail.
    #[arg(long)]
    pub(crate) no_pacing: bool,
}
