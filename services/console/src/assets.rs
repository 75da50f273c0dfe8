//! The embedded scripts, styles and images.

use std::hash::{DefaultHasher, Hash, Hasher};
use std::sync::LazyLock;

use crate::http::{ConsoleResponse, ResponseContent};

const SCRIPT: &str = "text/javascript; charset=utf-8";
const STYLE: &str = "text/css; charset=utf-8";
const IMAGE: &str = "image/svg+xml";

/// Joins files of this crate into one text.
macro_rules! bundle {
    ($($path:literal),+) => { concat!($(include_str!(concat!("../", $path)), "\n"),+) };
}

/// The name, type and content of each file below `assets/`.
static FILES: [(&str, &str, &str); 7] = [
    (
        "console.js",
        SCRIPT,
        bundle!(
            "assets/page.js",
            "assets/live.js",
            "assets/charts.js",
            "assets/items.js",
            "assets/fields.js"
        ),
    ),
    (
        "vendor.js",
        SCRIPT,
        bundle!(
            "vendor/htmx/htmx.min.js",
            "vendor/htmx-ext-sse/sse.min.js",
            "vendor/uplot/uPlot.iife.min.js"
        ),
    ),
    (
        "console.css",
        STYLE,
        bundle!(
            "vendor/uplot/uPlot.min.css",
            "assets/layout.css",
            "assets/components.css",
            "assets/cluster.css",
            "assets/data.css",
            "assets/items.css"
        ),
    ),
    ("logo.svg", IMAGE, bundle!("assets/logo.svg")),
    ("icons.svg", IMAGE, bundle!("assets/icons.svg")),
    ("land.svg", IMAGE, bundle!("vendor/world-atlas/land.svg")),
    (
        "licences.txt",
        "text/plain; charset=utf-8",
        bundle!(
            "vendor/README.md",
            "vendor/htmx/LICENSE",
            "vendor/htmx-ext-sse/LICENSE",
            "vendor/uplot/LICENSE",
            "vendor/world-atlas/LICENSE"
        ),
    ),
];

/// A fingerprint of all files. Links carry it, so browsers cache a file until an upgrade.
pub(crate) fn version() -> &'static str {
    static VERSION: LazyLock<String> = LazyLock::new(|| {
        let mut hasher = DefaultHasher::new();
        FILES.hash(&mut hasher);
        format!("{:x}", hasher.finish())
    });
    &VERSION
}

/// The file at `path`, if there is one.
pub(crate) fn respond(path: &str, asked_version: Option<&str>) -> Option<ConsoleResponse> {
    let name = path.strip_prefix("assets/")?;
    let (_, content_type, text) = FILES.iter().find(|(file, ..)| *file == name)?;
    let is_current = asked_version == Some(version());
    let cache = if is_current { "max-age=31536000, immutable" } else { "no-cache" };
    let body = ResponseContent::Full(text.as_bytes().to_vec());
    Some(ConsoleResponse::new(200, content_type, body).header("cache-control", cache))
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;
    use std::fs;
    use std::path::Path;

    #[test]
    fn every_vendored_file_has_its_checksum_and_a_licence() {
        let vendor = Path::new("vendor");
        let entries = |path: &Path| fs::read_dir(path).unwrap().map(|entry| entry.unwrap().path());
        let mut files = Vec::new();
        for package in entries(vendor).filter(|path| path.is_dir()) {
            assert!(package.join("LICENSE").is_file(), "{}", package.display());
            files.extend(entries(&package));
        }

        let sums = files.iter().map(|file| {
            let name = file.strip_prefix(vendor).unwrap().display();
            format!("{}  {name}", blake3::hash(&fs::read(file).unwrap()))
        });
        let recorded: BTreeSet<_> =
            include_str!("../vendor/B3SUMS").lines().map(String::from).collect();
        assert_eq!(sums.collect::<BTreeSet<_>>(), recorded);
    }
}
