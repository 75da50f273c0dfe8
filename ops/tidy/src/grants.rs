//! Checks that the protocols beside REST can read items only through a view that checks the grant.
//!
//! The compiler refuses an unchecked read there as long as nothing hands them a whole region, a raw view or the
//! journal. One new method, such as `pub fn region(&self) -> &Region`, would end that without any error.

use crate::code::{code, is_word, line_of, without_tests};
use crate::{Finding, Tree};

/// The sources that may hold nothing unchecked.
const PROTOCOLS: [&str; 4] = [
    "regions/redis-executor/src/",
    "services/couch/src/",
    "services/redis/src/",
    "services/yjs/src/",
];

/// The paths of the interfaces through which they reach a region.
const INTERFACES: [&str; 2] = ["regions/region/src/client", "services/api/src/mount"];

/// The names through which every item can be read.
const UNCHECKED: [&str; 6] =
    ["Region", "View", "FeedReader", "JournalReader", "tombolo_actors", "tombolo_storage"];

/// The handles and services of a region, which check no grant either. A protocol could get one only from an
/// interface, so it may use these words for types of its own.
const HANDLES: [&str; 12] = [
    "Actors",
    "Access",
    "Cluster",
    "Data",
    "Feed",
    "Health",
    "Maintenance",
    "Peers",
    "Escrow",
    "RedisCache",
    "Resolvers",
    "Texts",
];

/// Checks that no protocol names an unchecked type, and that no interface hands one out.
pub fn protocols_read_checked_views(tree: &Tree) -> Vec<Finding> {
    let mut findings = Vec::new();
    for (path, text) in tree.texts_ending(".rs").filter(|(path, _)| !path.ends_with("/tests.rs")) {
        let is_in = |starts: &[&str]| starts.iter().any(|start| path.starts_with(start));
        if is_in(&PROTOCOLS) {
            for (number, line) in (1..).zip(without_tests(&code(text)).lines()) {
                findings
                    .extend(fault(line, &UNCHECKED).map(|what| Finding::at(path, number, what)));
            }
        } else if is_in(&INTERFACES) {
            let code = without_tests(&code(text));
            for (at, _) in code.match_indices("pub ") {
                let types = handed_out(&code[at..]);
                let found = fault(types, &UNCHECKED).or_else(|| fault(types, &HANDLES));
                findings.extend(found.map(|what| Finding::at(path, line_of(&code, at), what)));
            }
        }
    }
    findings
}

/// Returns the text that names the types which a protocol can get from the public item at the start of `code`.
fn handed_out(code: &str) -> &str {
    let line = code.lines().next().unwrap_or_default();
    if line.starts_with("pub struct") {
        // Each public field counts as an item of its own.
        return "";
    }
    if !line.contains(" fn ") {
        return line;
    }
    let signature = code.split('{').next().unwrap_or_default();
    // A protocol cannot call a function that takes a reference to an unchecked type.
    let mut references =
        signature.split(": &").skip(1).filter_map(|rest| rest.split([',', ')', '(']).next());
    if references.any(|referent| fault(referent, &UNCHECKED).is_some()) { "" } else { signature }
}

fn fault(code: &str, names: &[&str]) -> Option<String> {
    let name = code.split(|letter| !is_word(letter)).find(|word| names.contains(word))?;
    Some(format!("`{name}` checks no grant: use `RestrictedRegion` or `CheckedView`"))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn found(path: &str, text: &str) -> usize {
        protocols_read_checked_views(&Tree::sample([(path, text)])).len()
    }

    #[test]
    fn a_protocol_that_names_an_unchecked_type_is_found() {
        assert_eq!(found("services/yjs/src/a.rs", "use tombolo_region::Region;"), 1);
        assert_eq!(found("services/yjs/src/a.rs", "use tombolo_actors::Data;"), 1);
        assert_eq!(found("services/yjs/src/a.rs", "use tombolo_storage::Fetch;"), 1);
        assert_eq!(found("services/yjs/src/a.rs", "use tombolo_region::RestrictedRegion;"), 0);
    }

    #[test]
    fn an_interface_that_hands_one_out_is_found() {
        for (text, count) in [
            ("pub fn region(&self) -> &Region {}", 1),
            ("pub async fn view(\n&self, table: &str,\n) -> Result<Arc<View>, Error> {}", 1),
            ("pub fn read(&self, work: &dyn Fn(&FeedReader)) {}", 1),
            ("pub fn data(&self) -> Data<'_> {}", 1),
            ("pub struct Handle(pub Region);", 1),
            ("pub struct Handle(Region);", 0),
            ("pub fn raw(self, region: &'a Region) -> Arc<View> {}", 0),
        ] {
            assert_eq!(found("services/api/src/mount/a.rs", text), count, "{text}");
        }
    }
}
