//! Lists the fuzz targets with their seeds and memory limits.

use crate::{
    bodies, certificates, couch, editors, files, frames, hyperloglogs, journal, keys, lua, resp,
    selectors, settings, tokens, whole,
};

/// One family of decoders.
#[derive(Debug, Clone, Copy)]
pub struct Target {
    /// The name of its corpus folder and of its libFuzzer target.
    pub name: &'static str,
    /// Runs one input. Panics if a property is violated.
    pub run: fn(&[u8]),
    /// The name prefixes of the golden vectors that seed it.
    pub golden: &'static [&'static str],
    /// Other repository files that seed it.
    pub files: &'static [&'static str],
    /// The peak memory allowed for an empty input.
    pub memory_base_bytes_max: u64,
    /// The extra memory allowed per input byte.
    pub memory_bytes_per_byte_max: u64,
}

impl Target {
    /// All targets.
    pub const ALL: [Self; 15] = [
        Self {
            name: "frames",
            run: frames,
            golden: &[
                "frame-",
                "change-",
                "probe",
                "redis-listener-",
                "borrow",
                "preamble",
                "tunnel-",
                "item-",
                "token-pull",
                "token-push",
                "token-reply",
            ],
            files: &[],
            // This covers a batch's declared size and the compression window.
            memory_base_bytes_max: 3 << 20,
            memory_bytes_per_byte_max: 512,
        },
        Self {
            name: "journal",
            run: journal,
            golden: &[
                "voter-record",
                "journal-frame",
                "position",
                "request-record",
                "page-",
                "row-",
                "catalog",
                "exceptions",
                "joined-item",
                "item-diff",
                "void-write",
                "token-file",
            ],
            files: &[],
            // A journal writes zeros ahead, 256 KiB at a time, into two images of a disk.
            memory_base_bytes_max: 2 << 20,
            memory_bytes_per_byte_max: 512,
        },
        Self {
            name: "tokens",
            run: tokens,
            golden: &[
                "session",
                "cursor",
                "version",
                "principal",
                "principal-grants",
                "principal-spaces",
            ],
            files: &[],
            memory_base_bytes_max: 64 << 10,
            memory_bytes_per_byte_max: 512,
        },
        Self {
            name: "keys",
            run: keys,
            golden: &[],
            files: &[],
            memory_base_bytes_max: 64 << 10,
            memory_bytes_per_byte_max: 256,
        },
        Self {
            name: "hyperloglogs",
            run: hyperloglogs,
            golden: &[],
            files: &[],
            memory_base_bytes_max: 96 << 10,
            memory_bytes_per_byte_max: 1,
        },
        Self {
            name: "editors",
            run: editors,
            golden: &[],
            files: &[],
            memory_base_bytes_max: 64 << 10,
            memory_bytes_per_byte_max: 1 << 10,
        },
        Self {
            name: "settings",
            run: settings,
            golden: &[],
            files: &["regions/settings/tombolo.example.toml"],
            // Layers are merged at each level of a dotted key, which has at most 80 levels.
            memory_base_bytes_max: 4 << 20,
            memory_bytes_per_byte_max: 1 << 10,
        },
        Self {
            name: "whole",
            run: whole,
            golden: &[],
            files: &[
                "services/files/golden/bounded_counter.ndjson",
                "services/files/golden/redis.ndjson",
                "services/files/golden/register.ndjson",
                "services/files/golden/revisions.ndjson",
                "services/files/golden/text.ndjson",
            ],
            memory_base_bytes_max: 1 << 20,
            memory_bytes_per_byte_max: 1 << 10,
        },
        Self {
            name: "couch",
            run: couch,
            golden: &[],
            files: &[],
            // This covers a selector's compiled patterns.
            memory_base_bytes_max: 4 << 20,
            memory_bytes_per_byte_max: 1 << 10,
        },
        Self {
            name: "selectors",
            run: selectors,
            golden: &[],
            files: &[],
            // This covers the compiled patterns.
            memory_base_bytes_max: 4 << 20,
            memory_bytes_per_byte_max: 1 << 10,
        },
        Self {
            name: "certificates",
            run: certificates,
            golden: &[],
            files: &[],
            memory_base_bytes_max: 64 << 10,
            memory_bytes_per_byte_max: 1 << 10,
        },
        Self {
            name: "lua",
            run: lua,
            golden: &[],
            files: &[],
            // This covers a new interpreter, and a script's limit.
            memory_base_bytes_max: 2 << 20,
            memory_bytes_per_byte_max: 256,
        },
        Self {
            name: "files",
            run: files,
            golden: &[],
            files: &[],
            memory_base_bytes_max: 64 << 10,
            memory_bytes_per_byte_max: 1 << 10,
        },
        Self {
            name: "resp",
            run: resp,
            golden: &[],
            files: &[],
            memory_base_bytes_max: 4 << 10,
            memory_bytes_per_byte_max: 256,
        },
        Self {
            name: "bodies",
            run: bodies,
            golden: &[],
            files: &[],
            memory_base_bytes_max: 64 << 10,
            memory_bytes_per_byte_max: 1 << 10,
        },
    ];

    /// Returns the peak memory allowed for an input of this length.
    pub fn memory_bytes_max(&self, input_bytes: usize) -> u64 {
        let input_bytes = u64::try_from(input_bytes).unwrap_or(u64::MAX);
        self.memory_base_bytes_max
            .saturating_add(self.memory_bytes_per_byte_max.saturating_mul(input_bytes))
    }
}

/// Finds a target by name.
pub fn target(name: &str) -> Option<Target> {
    Target::ALL.into_iter().find(|target| target.name == name)
}
