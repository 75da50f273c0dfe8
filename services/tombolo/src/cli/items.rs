//! The arguments of the commands on items.

use std::path::PathBuf;

use clap::builder::{PossibleValuesParser, TypedValueParser};
use clap::{Args, ValueEnum};
use encoding_rs::Encoding;
use tombolo_files::{Cells, InputFormat, Quoting, ReadOptions};

use super::client_args::{ConcernArgs, ReadArgs, WriteArgs};
use super::{PacingArgs, TimeToLive};

/// The items to read.
#[derive(Debug, Args)]
pub(crate) struct Get {
    /// The table's name.
    pub(crate) table: String,
    /// The keys of the items.
    #[arg(value_name = "KEY", required = true)]
    pub(crate) keys: Vec<String>,
    #[command(flatten)]
    pub(crate) reading: ReadArgs,
}

/// The item or the file of items to write.
#[derive(Debug, Default, Args)]
pub(crate) struct Put {
    /// The table's name.
    pub(crate) table: String,
    /// The item's key.
    #[arg(required_unless_present = "from", conflicts_with_all = ["from", "dry_run"], requires = "value")]
    pub(crate) key: Option<String>,
    /// The value as JSON; - reads it from standard input, @FILE from a file. A bounded counter takes
    /// {"floor":0,"value":100}.
    #[arg(value_name = "VALUE|-|@FILE", allow_hyphen_values = true)]
    pub(crate) value: Option<String>,
    /// Store VALUE as a string instead of parsing it as JSON.
    #[arg(long, requires = "value")]
    pub(crate) string: bool,
    /// Load items from this file, or - for standard input: JSON, saved API responses, CSV or TSV with a
    /// header row, GeoJSON, or an export of MongoDB, DynamoDB or CouchDB. It may be compressed with gzip.
    #[arg(long, value_name = "FILE", conflicts_with_all = ["idempotency_key", "if_match"])]
    pub(crate) from: Option<PathBuf>,
    /// The time until the item expires, such as 30s, 15m, 2h or 7d. Defaults to the table's. An expiry time
    /// in a loaded file takes precedence.
    #[arg(long, value_name = "TIME|none")]
    pub(crate) ttl: Option<TimeToLive>,
    #[command(flatten)]
    pub(crate) loading: LoadArgs,
    #[command(flatten)]
    pub(crate) writing: WriteArgs,
    /// Further fields for the summary of a load in JSON.
    #[arg(skip)]
    pub(crate) summary_fields: serde_json::Map<String, serde_json::Value>,
}

/// The options for loading a file.
#[derive(Debug, Default, Args)]
#[command(mut_arg("no_pacing", |option| option.requires("from").help_heading(HEADING)))]
pub(crate) struct LoadArgs {
    /// Show what would be written and what the region would refuse, and write nothing.
    #[arg(long, requires = "from", help_heading = HEADING)]
    pub(crate) dry_run: bool,
    /// The CSV column, JSON field or JSON pointer that holds the key. Repeat it to join several JSON fields with /.
    #[arg(long = "key", value_name = "COLUMN", requires = "from", help_heading = HEADING)]
    key_column: Vec<String>,
    /// The file's format, which is otherwise recognized. `json` unwraps nothing, and `object` makes an item of each field.
    #[arg(long, value_name = "FORMAT", requires = "from", value_parser = input_format(), help_heading = HEADING)]
    format: Option<InputFormat>,
    /// Read every CSV or TSV cell as a string, even numbers.
    #[arg(long, requires = "from", help_heading = HEADING)]
    all_strings: bool,
    /// Whether quotes in CSV or TSV enclose cells (`csv`) or are text (`none`). Without it they enclose cells, and doubtful ones are reported.
    #[arg(long, value_name = "KIND", requires = "from", value_parser = quoting(), help_heading = HEADING)]
    quoting: Option<Quoting>,
    /// The encoding of a file that is neither UTF-8 nor UTF-16, such as windows-1252.
    #[arg(long, value_name = "NAME", requires = "from", value_parser = encoding, help_heading = HEADING)]
    encoding: Option<&'static Encoding>,
    #[command(flatten)]
    pub(crate) pacing: PacingArgs,
}

const HEADING: &str = "Loading a file";

impl LoadArgs {
    pub(crate) fn pacing(&self) -> PacingArgs {
        self.pacing.unless(self.dry_run)
    }

    pub(crate) fn options(&self) -> ReadOptions {
        let cells = if self.all_strings { Cells::Texts } else { Cells::Inferred };
        ReadOptions {
            key: self.key_column.clone(),
            encoding: self.encoding,
            cells,
            quoting: self.quoting.unwrap_or_default(),
            format: self.format,
            keeps_revisions: false,
        }
    }
}

fn input_format() -> impl TypedValueParser<Value = InputFormat> {
    PossibleValuesParser::new(InputFormat::NAMED.map(|(name, _)| name)).try_map(|given| {
        let named = InputFormat::NAMED.into_iter().find(|(name, _)| *name == given);
        named.map(|(_, format)| format).ok_or("unknown format")
    })
}

fn quoting() -> impl TypedValueParser<Value = Quoting> {
    PossibleValuesParser::new(["csv", "none"])
        .map(|given| if given == "csv" { Quoting::Csv } else { Quoting::Off })
}

fn encoding(name: &str) -> Result<&'static Encoding, String> {
    let known = Encoding::for_label_no_replacement(name.as_bytes());
    known.ok_or_else(|| "unknown encoding; try utf-8, utf-16le or windows-1252".to_owned())
}

/// The item to change, and the operations.
#[derive(Debug, Args)]
pub(crate) struct PatchArgs {
    /// The table's name.
    pub(crate) table: String,
    /// The item's key.
    pub(crate) key: String,
    /// The operations as JSON, such as {"increment":3} for a counter, or {"increment":{"/views":1}} for a
    /// document; - reads them from standard input, @FILE from a file.
    #[arg(value_name = "JSON|-|@FILE", allow_hyphen_values = true)]
    pub(crate) operations: String,
    /// Send the JSON as a merge patch (RFC 7396) instead of as operations.
    #[arg(long)]
    pub(crate) merge: bool,
    /// The time until the item expires, such as 30s, 15m, 2h or 7d. Without it the expiry time stays.
    #[arg(long, value_name = "TIME|none")]
    pub(crate) ttl: Option<TimeToLive>,
    #[command(flatten)]
    pub(crate) writing: WriteArgs,
}

/// The item or the items to delete.
#[derive(Debug, Args)]
#[command(mut_arg("no_pacing", |option| option.requires("prefix").conflicts_with("key")))]
pub(crate) struct Delete {
    /// The table's name.
    pub(crate) table: String,
    /// The item's key.
    #[arg(required_unless_present = "prefix", conflicts_with_all = ["prefix", "dry_run", "yes"])]
    pub(crate) key: Option<String>,
    /// Delete all items whose keys begin with this text. End it with your separator: acme also matches acme2/a.
    #[arg(long, value_name = "TEXT", value_parser = prefix, conflicts_with_all = ["idempotency_key", "if_match", "if_absent"])]
    pub(crate) prefix: Option<String>,
    /// Count the items with the prefix, show what the region would refuse, and delete nothing.
    #[arg(long, requires = "prefix")]
    pub(crate) dry_run: bool,
    /// Delete by the prefix without asking. A script must pass it.
    #[arg(short, long, requires = "prefix")]
    pub(crate) yes: bool,
    #[command(flatten)]
    pub(crate) pacing: PacingArgs,
    #[command(flatten)]
    pub(crate) writing: WriteArgs,
}

/// An unset variable of a script must not empty a table.
fn prefix(text: &str) -> Result<String, &'static str> {
    if text.is_empty() {
        return Err(
            "an empty prefix matches every key; `tombolo tables drop` removes a whole table",
        );
    }
    Ok(text.to_owned())
}

/// The writes of a transaction.
#[derive(Debug, Args)]
pub(crate) struct Transact {
    /// An array of writes such as {"table":"t","key":"k","put":1}, or {"writes":[…]}; - reads it from
    /// standard input, @FILE from a file.
    #[arg(value_name = "JSON|-|@FILE")]
    pub(crate) writes: String,
    #[command(flatten)]
    pub(crate) concern: ConcernArgs,
}

/// The items to list, and their order.
#[derive(Debug, Args)]
pub(crate) struct ScanArgs {
    #[command(flatten)]
    pub(crate) items: RangeArgs,
    /// List the items in descending order.
    #[arg(long)]
    pub(crate) reverse: bool,
    /// List the keys without their values.
    #[arg(long)]
    pub(crate) keys_only: bool,
    /// Print only the number of items.
    #[arg(long, conflicts_with_all = ["keys_only", "field", "limit"])]
    pub(crate) count: bool,
    /// List the items in the order of this index. --from and --to then bound the first field without
    /// an --equal.
    #[arg(long, value_name = "NAME", conflicts_with = "prefix")]
    pub(crate) index: Option<String>,
    /// The value of the index's next field: JSON, or else a string. Repeat it for further fields.
    #[arg(long, value_name = "VALUE", requires = "index", allow_negative_numbers = true)]
    pub(crate) equal: Vec<String>,
}

/// A range of a table's items.
#[derive(Debug, Args)]
pub(crate) struct RangeArgs {
    /// The table's name.
    pub(crate) table: String,
    /// Include only keys with this prefix.
    #[arg(long, value_name = "TEXT")]
    pub(crate) prefix: Option<String>,
    /// Start at this key.
    #[arg(long, value_name = "KEY", allow_negative_numbers = true)]
    pub(crate) from: Option<String>,
    /// Stop before this key.
    #[arg(long, value_name = "KEY", allow_negative_numbers = true)]
    pub(crate) to: Option<String>,
    /// Include only items whose value matches this selector, such as {"status":"open"}.
    #[arg(long, value_name = "JSON")]
    pub(crate) filter: Option<String>,
    /// Include only this field of each value, such as /title. Repeat it for further fields.
    #[arg(long, value_name = "POINTER")]
    pub(crate) field: Vec<String>,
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
    pub(crate) items: RangeArgs,
    /// The file format.
    #[arg(long, value_enum, default_value_t = FileFormat::Json, value_name = "FORMAT")]
    pub(crate) format: FileFormat,
    /// Begin CSV or TSV with a byte order mark, so that Excel reads it as UTF-8.
    #[arg(long)]
    pub(crate) bom: bool,
    /// Also keep the table's definition, all Redis keys, revision trees with their attachments, and whole Yjs
    /// documents. `put --from` recognizes such a file.
    #[arg(long, conflicts_with_all = ["bom", "filter", "field"])]
    pub(crate) whole: bool,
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
