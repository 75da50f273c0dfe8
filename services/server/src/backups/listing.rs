//! S3 allows any key, but `object_store` refuses a whole listing for one such as `shop//notes.txt`.
//!
//! So each page loses the keys that no request can name, before `object_store` parses it. No backup has such a key.

use std::collections::{BTreeMap, BTreeSet};

use object_store::ListResult;
use object_store::path::{Path as Key, PathPart};

use super::failure::elements;

/// The names directly below one folder of a bucket.
#[derive(Debug, Default)]
pub(super) struct Listing {
    pub(super) folders: BTreeSet<String>,
    /// Each file with its length in bytes.
    pub(super) files: BTreeMap<String, u64>,
}

impl Listing {
    /// Adds a page of the folder whose keys begin with `prefix`.
    pub(super) fn add(&mut self, prefix: &str, page: &ListResult) {
        let name = |key: &Key| {
            let name = key.as_ref().strip_prefix(prefix)?;
            (!name.contains('/')).then(|| name.to_owned())
        };
        self.folders.extend(page.common_prefixes.iter().filter_map(name));
        let files = page.objects.iter().filter_map(|it| Some((name(&it.location)?, it.size)));
        self.files.extend(files);
    }

    pub(super) fn has(&self, file: &str) -> bool {
        self.files.contains_key(file)
    }
}

/// Removes the files and folders that no request can name from the XML of a page.
pub(super) fn without_foreign_keys(page: &str) -> String {
    let page = retain(page, "Contents", |file| elements(file, "<Key>").any(is_addressable));
    retain(&page, "CommonPrefixes", |folder| {
        elements(folder, "<Prefix>").any(|key| is_addressable(key.strip_suffix('/').unwrap_or(key)))
    })
}

/// Removes each element `name` whose content `keeps` refuses. A cut element stays, so that the parser finds the cut.
fn retain(xml: &str, name: &str, keeps: impl Fn(&str) -> bool) -> String {
    let start = format!("<{name}>");
    let end = format!("</{name}>");
    let mut pieces = xml.split(&start);
    let mut kept = pieces.next().unwrap_or_default().to_owned();
    for piece in pieces {
        match piece.split_once(&end) {
            Some((content, rest)) if !keeps(content) => kept.push_str(rest),
            _ => kept.extend([start.as_str(), piece]),
        }
    }
    kept
}

/// Returns true if `object_store` would send `key` unchanged. The key still has the escapes of XML.
fn is_addressable(key: &str) -> bool {
    // Every other escape stands for a character that `object_store` would change.
    let plain = key.replace("&amp;", "_").replace("&apos;", "_").replace("&#39;", "_");
    let is_name = |name: &str| !name.is_empty() && PathPart::from(name).as_ref() == name;
    !plain.contains('&') && plain.trim() == plain && plain.split('/').all(is_name)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn file(key: &str) -> String {
        format!("<Contents><Key>{key}</Key><Size>1</Size></Contents>")
    }

    fn folder(key: &str) -> String {
        format!("<CommonPrefixes><Prefix>{key}/</Prefix></CommonPrefixes>")
    }

    #[test]
    fn a_page_keeps_only_the_keys_that_a_request_can_name() {
        let page = |key| format!("<Page>{}{}<Token>t</Token></Page>", file(key), folder(key));
        for key in ["a", "a/scheduled.shop+1f.us.0Z", "a/R&amp;D at 12:00"] {
            assert_eq!(without_foreign_keys(&page(key)), page(key));
        }
        for key in ["", "/a", "a/", "a//b", "a/.", "a/..", "a\u{1}", "a&#x0;", "a&lt;", "ä", "a "]
        {
            assert_eq!(without_foreign_keys(&page(key)), "<Page><Token>t</Token></Page>", "{key}");
        }
    }

    #[test]
    fn a_cut_page_stays_cut() {
        let page = "<Page><Contents><Key>a//";
        assert_eq!(without_foreign_keys(page), page);
    }
}
