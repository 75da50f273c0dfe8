//! The arguments of the commands on tables.

use clap::{Args, Subcommand};
use tombolo_datatypes::DataType;
use tombolo_replication::{Consistency, EvictionPolicy};
use tombolo_resolvers::ResolverKind;

use super::choice::Choice;
use super::{StrategyArgs, TimeToLive};

/// The action on tables. The default lists them.
#[derive(Debug, Args)]
pub(crate) struct TablesArgs {
    #[command(subcommand)]
    pub(crate) action: Option<TablesSubcommand>,
}

#[derive(Debug, Subcommand)]
pub(crate) enum TablesSubcommand {
    /// List all tables.
    List,
    /// Show a table's definition, and the progress of its indexes.
    Show {
        /// The table's name.
        name: String,
    },
    /// List a table's indexes, with their progress in this region.
    Indexes {
        /// The table's name.
        name: String,
    },
    /// Create a table. Repeating the same definition changes nothing.
    #[command(visible_alias = "create")]
    Define(Define),
    /// Change a table's strategy, function, fields, indexes or defaults while it is in use.
    Alter(Alter),
    /// Create the tables of a file, make the safe changes to those that exist, and name the others. Drops nothing.
    ///
    /// Exits with 4 if a change remains that is not safe. So does --dry-run.
    Apply(Apply),
    /// Drop a table and all its items. It asks first, but only at a terminal.
    Drop {
        /// The table's name.
        name: String,
        /// Do not ask.
        #[arg(short, long)]
        yes: bool,
    },
}

/// A table's definition. The region chooses the defaults.
#[derive(Debug, Args)]
pub(crate) struct Define {
    /// The table's name.
    pub(crate) name: String,
    /// The data type of its items.
    #[arg(long, value_name = "TYPE", value_parser = Choice::of(DataType::ALL.map(DataType::name)))]
    pub(crate) r#type: String,
    /// All regions of the table's space. To keep a table in fewer regions, see `tombolo spaces`.
    #[arg(long, value_delimiter = ',', value_name = "A,B,C")]
    pub(crate) regions: Option<Vec<String>>,
    /// The default consistency of reads.
    #[arg(long, value_name = "LEVEL", value_parser = Choice::of(Consistency::ALL.map(Consistency::name)))]
    pub(crate) consistency: Option<String>,
    /// The types and resolvers of a document's fields, such as {"/views":{"type":"counter"}}.
    #[arg(long, value_name = "JSON")]
    pub(crate) fields: Option<String>,
    #[command(flatten)]
    pub(crate) schema: SchemaArgs,
    #[command(flatten)]
    pub(crate) strategy: StrategyArgs,
}

/// A file of definitions.
#[derive(Debug, Args)]
pub(crate) struct Apply {
    /// The definitions by table name, in JSON or TOML, or the JSON that `tombolo tables` prints. `-` is standard input.
    pub(crate) file: String,
    /// Show the changes, and make none.
    #[arg(long)]
    pub(crate) dry_run: bool,
}

/// The changes to a table. Everything else stays as it is.
#[derive(Debug, Args)]
pub(crate) struct Alter {
    /// The table's name.
    pub(crate) name: String,
    /// The default consistency of reads.
    #[arg(long, value_name = "LEVEL", value_parser = Choice::of(Consistency::ALL.map(Consistency::name)))]
    pub(crate) consistency: Option<String>,
    /// Declare further fields of a document, such as {"/views":{"type":"counter"}}.
    #[arg(long, value_name = "JSON")]
    pub(crate) fields: Option<String>,
    /// Drop an index. Repeat it for more.
    #[arg(long = "drop-index", value_name = "NAME")]
    pub(crate) dropped_indexes: Vec<String>,
    #[command(flatten)]
    pub(crate) schema: SchemaArgs,
    #[command(flatten)]
    pub(crate) strategy: StrategyArgs,
}

/// The parts of a definition that both `define` and `alter` set.
#[derive(Debug, Default, Args)]
pub(crate) struct SchemaArgs {
    /// The rule that resolves concurrent writes. Each type has its own. An existing table can move only to custom.
    #[arg(long, value_name = "NAME", value_parser = Choice::of(ResolverKind::ALL.map(ResolverKind::name)))]
    pub(crate) resolver: Option<String>,
    /// The installed function that resolves concurrent writes. Implies --resolver custom.
    #[arg(long, value_name = "NAME")]
    pub(crate) function: Option<String>,
    /// The default time until a written item expires, such as 30s, 15m, 2h or 7d.
    #[arg(long, value_name = "TIME|none")]
    pub(crate) ttl: Option<TimeToLive>,
    /// The time for which conflicts are kept, such as 60s, 2h or 7d. `default` is the region's setting.
    #[arg(long, value_name = "TIME|default")]
    pub(crate) conflict_retention: Option<ConflictRetention>,
    /// Keep the deleted content of a text table, so that Yjs snapshots open. --keep-history=false ends that.
    #[arg(long, value_name = "BOOL", num_args = 0..=1, require_equals = true)]
    #[arg(default_missing_value = "true")]
    pub(crate) keep_history: Option<bool>,
    /// Make a redis table a cache, which evicts its least recently used keys beyond this size, such as 256MiB or 2GB.
    #[arg(long, value_name = "SIZE|none")]
    pub(crate) bytes_max: Option<SizeBound>,
    /// The keys that a cache evicts: any by default, or with volatile-lru only those with a TTL.
    #[arg(long, value_name = "POLICY", value_parser = Choice::of(EvictionPolicy::ALL.map(EvictionPolicy::name)))]
    pub(crate) eviction: Option<String>,
    /// Add an index over these JSON pointers, separated by commas or as a JSON array. Repeat it for more.
    /// `/lines/*/sku` leads through an array.
    #[arg(long = "index", value_name = "NAME=/A,/B", value_parser = index)]
    pub(crate) indexes: Vec<(String, Vec<String>)>,
}

/// A table's own retention of conflicts in seconds, or `None` for the region's setting.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct ConflictRetention(pub(crate) Option<u64>);

impl core::str::FromStr for ConflictRetention {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        match text.parse() {
            Ok(TimeToLive::Millis(ms)) if ms.is_multiple_of(1_000) => Ok(Self(Some(ms / 1_000))),
            _ if text == "default" => Ok(Self(None)),
            _ => Err("expected a positive whole number with s, m, h or d, or default"),
        }
    }
}

/// The bound of a cache in bytes, or `None` for no bound.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct SizeBound(pub(crate) Option<u64>);

impl core::str::FromStr for SizeBound {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        const EXPECTED: &str =
            "expected a positive whole number, alone or with kB, MB, GB, KiB, MiB or GiB, or none";
        if text == "none" {
            return Ok(Self(None));
        }
        let digits = text.trim_end_matches(char::is_alphabetic);
        let unit = match text[digits.len()..].to_lowercase().as_str() {
            "" | "b" => 1,
            "kb" => 1_000,
            "mb" => 1_000_000,
            "gb" => 1_000_000_000,
            "kib" => 1 << 10,
            "mib" => 1 << 20,
            "gib" => 1 << 30,
            _ => return Err(EXPECTED),
        };
        match digits.parse::<u64>().ok().and_then(|count| count.checked_mul(unit)) {
            Some(bytes @ 1..) => Ok(Self(Some(bytes))),
            _ => Err(EXPECTED),
        }
    }
}

fn index(text: &str) -> Result<(String, Vec<String>), String> {
    let (name, fields) =
        text.split_once('=').ok_or("expected NAME=FIELDS, such as by_email=/email")?;
    let fields = if fields.starts_with('[') {
        serde_json::from_str(fields).map_err(|error| format!("invalid list of fields: {error}"))?
    } else {
        fields.split(',').map(str::to_owned).collect()
    };
    Ok((name.to_owned(), fields))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_bound_has_bytes_with_a_unit_or_is_none() {
        for (text, bytes) in
            [("70", Some(70)), ("2MB", Some(2_000_000)), ("3kib", Some(3_072)), ("none", None)]
        {
            assert_eq!(text.parse(), Ok(SizeBound(bytes)));
        }
        for text in ["0", "MB", "1.5GB", "-1", "1é", "99999999999999GiB"] {
            assert!(text.parse::<SizeBound>().is_err(), "{text}");
        }
    }

    #[test]
    fn a_retention_has_whole_seconds_or_is_the_default() {
        assert_eq!("2m".parse(), Ok(ConflictRetention(Some(120))));
        assert_eq!("default".parse(), Ok(ConflictRetention(None)));
        for text in ["60", "0s", "1500ms", "none", "-1s"] {
            assert!(text.parse::<ConflictRetention>().is_err(), "{text}");
        }
    }

    #[test]
    fn the_fields_of_an_index_are_a_list_or_a_json_array() {
        let fields =
            |text| index(text).map(|(name, fields)| format!("{name}: {}", fields.join(" ")));
        assert_eq!(fields("i=/a,/b=c").as_deref(), Ok("i: /a /b=c"));
        assert_eq!(fields(r#"i=["/a,b"]"#).as_deref(), Ok("i: /a,b"));
        assert!(fields("/a").is_err() && fields("i=[").is_err());
    }
}
