//! The published figures have several parts. Each is measured by itself, and so has a date of its own.
//!
//! The main part must be quick enough to repeat after a change. Whatever takes long belongs in another.

use std::fmt;

use clap::ValueEnum;
use serde::Serialize;

#[derive(Clone, Copy, Debug, PartialEq, Serialize, ValueEnum)]
#[serde(rename_all = "snake_case")]
pub(crate) enum PublishedPart {
    /// Rates, latencies and costs, beside other stores. They include the README's figures.
    Main,
    /// An application's write in target/dist/tombolo, which `ops/build` makes.
    Packages,
    /// Up to 100 million items, two million idempotency keys, and a new region.
    Large,
    /// A region on Postgres, with one node and with several.
    Postgres,
    /// Large collections, documents and sets, expiry, streams, and offline devices.
    Types,
    /// A mixed load with faults, and each of its users alone.
    Endurance,
}

/// A page, with the template of the text between a part's marks.
pub(super) struct PublishedPage {
    pub(super) file: &'static str,
    pub(super) template: String,
}

impl PublishedPart {
    /// Returns the command lines to run. Most get less than their default sizes.
    pub(crate) fn runs(self) -> &'static [&'static str] {
        match self {
            Self::Main => &[
                "documents --apart --slow-disk --seconds 3 --rounds 4",
                "write --connections 1 --seconds 1 --rounds 1",
                "peers --rounds 4",
                "redis --seconds 1",
                "heal",
                "latency",
                "wire --rounds 6",
                "security --seconds 2 --rounds 6",
                "archive --seconds 2 --rounds 6",
                "reactions",
                "batches",
                "scans",
                "application --parts loading --rounds 3",
                "idle",
                "workloads --items 20000 --seconds 2 --rounds 3",
                "filters --rounds 5",
                "strategies",
                "instructions",
            ],
            Self::Packages => {
                &["documents --parts times --apart --other-build target/dist/tombolo --seconds 3"]
            }
            Self::Large => &[
                "growth --items 10000,1000000,10000000 --updates 3 --rounds 6 --only-goals",
                "growth --items 100000000",
                "keys --writes 2000000 --seconds 5 --rounds 4",
                "join --items 2000000",
            ],
            Self::Postgres => &["database --items 2000000 --seconds 5", "spaces --rounds 3"],
            Self::Types => &[
                "collections --rounds 3 --connections 16",
                "sets",
                "application --parts fields,streams,expiry,stock --expired 1000000 --rounds 3",
                "devices",
            ],
            Self::Endurance => &[
                "endurance --minutes 15",
                "endurance --user shop --shop-rate 500 --minutes 2",
                "endurance --user cache --cache-rate 2500 --minutes 2",
                "endurance --user notes --devices 1000 --minutes 2",
            ],
        }
    }

    pub(super) fn pages(self) -> Vec<PublishedPage> {
        let page = |file, name: &str| PublishedPage {
            file,
            template: format!("benchmarks/src/publish/{name}.txt"),
        };
        let mut pages = vec![page("benchmarks/README.md", &self.to_string())];
        if self == Self::Main {
            pages.push(page("README.md", "headline"));
        }
        pages
    }

    /// Returns the lines before and after the part's text.
    pub(super) fn marks(self) -> [String; 2] {
        ["from", "up to"].map(|end| format!("<!-- `publish {self}` writes {end} here. -->\n"))
    }
}

/// Writes the name on the command line.
impl fmt::Display for PublishedPart {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.to_possible_value().ok_or(fmt::Error)?.get_name())
    }
}
