//! `tombolo storage-init` is an operator's consent to an empty region.
//!
//! It is stored with the region's rows. So it reaches all nodes, and does not cover the next loss of those rows.

use std::io::Write as _;

use anyhow::Context as _;
use tombolo_postgres::{Founded, Postgres};
use tombolo_replication::space::SpaceName;
use tombolo_settings::Settings;

use crate::cli::StorageInit;
use crate::output::LossyStdout;
use crate::stored_spaces::copy_settings;

pub(crate) fn run(arguments: &StorageInit, space: Option<SpaceName>) -> anyhow::Result<()> {
    let settings = Settings::load(&arguments.config, std::env::vars_os())?;
    let settings = copy_settings(settings, space)?;
    let url = settings.storage.url.as_ref().context("storage.url is not set")?;
    let region = settings.region.name;
    let region = space.map_or(region.to_string(), |space| format!("space {space} of {region}"));
    let result = match Postgres::found(&settings)? {
        Founded::Empty => format!("{region} begins empty in {url}"),
        Founded::Existing => format!("{url} already holds {region}; its nodes accept it as it is"),
    };
    writeln!(LossyStdout, "{result}").context("cannot write to standard output")
}
