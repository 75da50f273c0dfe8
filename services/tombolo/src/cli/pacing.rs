//! The option that all bulk commands share.

use clap::Args;

#[derive(Clone, Copy, Debug, Default, Args)]
pub(crate) struct PacingArgs {
    /// Do not wait for the other regions to keep up. On a slow link, writes to other tables may then fail.
    #[arg(long)]
    pub(crate) no_pacing: bool,
}

impl PacingArgs {
    /// Turns pacing off for a dry run, which sends nothing to other regions.
    pub(crate) fn unless(self, is_dry_run: bool) -> Self {
        Self { no_pacing: self.no_pacing || is_dry_run }
    }
}
