//! `tombolo import` copies the keys of one Redis server to another. Either may be a region's Redis listener.
//!
//! It only reads from the source. One transaction replaces each key and sets its deadline, so an interrupted import
//! can be repeated. `copier/large.rs` has the one exception.

mod backlog;
mod compare;
mod connection;
mod copier;
mod deadline;
mod endpoint;
mod follow;
mod info;
mod key;
mod miss;
mod once;
mod pieces;
mod replication;
mod route;
mod scan;
mod server;
mod stream_reads;
mod watcher;

use self::follow::ExtraKeys;
use self::route::{Mode, Route};
use super::CommandContext;
use crate::cli::Import;
use crate::failure::CliError;

/// The number of databases of a region, and of Redis by default.
const DATABASES: u32 = 16;

pub(super) fn run(cx: &mut CommandContext<'_>, arguments: &Import) -> Result<(), CliError> {
    let route = Route::parse(arguments, cx.options)?;
    match route.mode {
        Mode::Once => once::run(&route, &mut cx.printer),
        Mode::Compare => compare::run(&route, cx.printer.format),
        Mode::Follow => {
            let extra = if arguments.delete_extra { ExtraKeys::Delete } else { ExtraKeys::Refuse };
            follow::run(route, extra, &mut cx.printer)
        }
    }
}
