//! The arguments of the commands on items.

use std::path::PathBuf;

use clap::{Args, ValueEnum};
use encoding_rs::Encoding;

use super::client_args::{ReadArgs, WriteArgs};
use crate::files::{Cells, ReadOptions};

/// The item to read.
#[derive(Debug, Args)]
pub(crate) struct Get {
    /// The table's name.
    pub(crate) table: String,
    /// The item's key.
    pub(crate) key: String,
    #[command(flatten)]
    pub(crate) reading: ReadArgs,
}

/// The item or the file of items to write.
#[derive(Debug, Args)]
pub(crate) struct Put {
    /// The table's name.
    pub(crate) table: String,
    /// The item's key.
    #[arg(required_unless_present = "from", conflicts_with = "from", requires = "value")]
    pub(crate) key: Option<String>,
    /// The value as JSON; - reads it from standard input, @FILE from a file.
    #[arg(value_name = "VALUE|-|@FILE", allow_hyphen_values = true)]
    pub(crate) value: Option<String>,
    /// Store VALUE as a string instead of parsing it as JSON.
    #[arg(long, requires = "value")]
    pub(crate) string: bool,
    /// Load items from this file, or - for standard input: JSON, saved API responses, or CSV or TSV with a
    /// header row.
    #[arg(long, value_name = "FILE", conflicts_with_all = ["idempotency_key", "if_match"])]
    pub(crate) from: Option<PathBuf>,
    #[command(flatten)]
    pub(crate) loading: LoadArgs,
    #[command(flatten)]
    pub(crate) writing: WriteArgs,
}

/// The options for loading a file.
#[derive(Debug, Args)]
pub(crate) struct LoadArgs {
    /// Show what would be written, and write nothing.
    #[arg(long, requires = "from", help_heading = HEADING)]
    pub(crate) dry_run: bool,
    /// The CSV column or JSON field that holds the key. The others form the value.
    #[arg(long = "key", value_name = "COLUMN", requires = "from", help_heading = HEADING)]
    key_column: Option<String>,
    /// Read every CSV or TSV cell as a string, even numbers.
    #[arg(long, requires = "from", help_heading = HEADING)]
    all_strings: bool,
    /// The encoding of a file that is neither UTF-8 nor UTF-16, such as windows-1252.
    #[arg(long, value_name = "NAME", requires = "from", value_parser = encoding, help_heading = HEADING)]
    encoding: Option<&'static Encoding>,
}

const HEADING: &str = "Loading a file";

impl LoadArgs {
    pub(crate) fn options(&self) -> ReadOptions {
        let cells = if self.all_strings { Cells::Texts } else { Cells::Inferred };
        ReadOptions { key: self.key_column.clone(), encoding: self.encoding, cells }
    }
}

fn encoding(name: &str) -> Result<&'static Encoding, String> {
    let known = Encoding::for_label_no_replacement(name.as_bytes());
    known.ok_or_else(|| "unknown encoding; try utf-8, utf-16le or windows-1252".to_owned())
}

/// The item to change, and the operations.
#[derive(Debug, Args)]
pub(crate) struct Patch {
    /// The table's name.
    pub(crate) table: String,
    /// The item's key.
    pub(crate) key: String,
    /// The operations as JSON, such as {"increment":3}; - reads them from standard input, @FILE
    /// from a file.
    #[arg(value_name = "JSON|-|@FILE", allow_hyphen_values = true)]
    pub(crate) operations: String,
    /// Send the JSON as a merge patch (RFC 7396) instead of as operations.
    #[arg(long)]
    pub(crate) merge: bool,
    #[command(flatten)]
    pub(crate) writing: WriteArgs,
}

/// The item to delete.
#[derive(Debug, Args)]
pub(crate) struct Delete {
    /// The table's name.
    pub(crate) table: String,
    /// The item's key.
    pub(crate) key: String,
    #[command(flatten)]
    pub(crate) writing: WriteArgs,
}

/// The items to list.
#[derive(Debug, Args)]
pub(crate) struct Scan {
    /// The table's name.
    pub(crate) table: String,
    /// Include only keys with this prefix.
    #[arg(long, value_name = "TEXT")]
    pub(crate) prefix: Option<String>,
    /// Start at this key.
    #[arg(long, value_name = "KEY")]
    pub(crate) from: Option<String>,
    /// Stop before this key.
    #[arg(long, value_name = "KEY")]
    pub(crate) to: Option<String>,
    /// The maximum number of items. Defaults to all.
    #[arg(long, value_name = "N")]
    pub(crate) limit: Option<u64>,
    #[command(flatten)]
    pub(crate) reading: ReadArgs,
}

/// The items to export, and the format.
#[derive(Debug, Args)]
pub(crate) struct Export {
    #[command(flatten)]
    pub(crate) items: Scan,
    /// The file format.
    #[arg(long, value_enum, default_value_t = FileFormat::Json, value_name = "FORMAT")]
    pub(crate) format: FileFormat,
    /// Begin CSV or TSV with a byte order mark, so that Excel reads it as UTF-8.
    #[arg(long)]
    pub(crate) bom: bool,
}

/// Formats that `put --from` loads.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum FileFormat {
    /// JSON Lines: one item per line.
    Json,
    /// Comma-separated values.
    Csv,
    /// Tab-separated values.
    Tsv,
}
