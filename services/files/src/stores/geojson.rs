//! A feature of RFC 7946 needs no unwrapping. It keeps its geometry and its properties, so maps can show it as it is.

use crate::fault::FileFault;
use crate::members::{JsonMembers, find, find_string, listed_names, members};

pub(crate) fn is_collection(object: &JsonMembers) -> bool {
    has_type(object, "FeatureCollection") && find(object, "features").is_some()
}

pub(super) fn is_feature(object: &JsonMembers) -> bool {
    has_type(object, "Feature") && find(object, "geometry").or(find(object, "properties")).is_some()
}

/// Returns true for a geometry or a topology, which has no features.
pub(crate) fn is_geometry(object: &JsonMembers) -> bool {
    let kind = find_string(object, "type").unwrap_or_default();
    let content = match kind.trim_start_matches("Multi") {
        "Point" | "LineString" | "Polygon" => "coordinates",
        "GeometryCollection" => "geometries",
        "Topology" => "arcs",
        _ => return false,
    };
    find(object, content).is_some()
}

pub(crate) fn check(record: JsonMembers) -> Result<JsonMembers, FileFault> {
    if has_type(&record, "Feature") { Ok(record) } else { Err(FileFault::NoFeature) }
}

pub(super) fn default_key(feature: &JsonMembers) -> Result<Vec<String>, FileFault> {
    if find(feature, "id").is_some_and(|id| id.as_str() != "null") {
        return Ok(vec!["id".to_owned()]);
    }
    let properties = find(feature, "properties").and_then(members).unwrap_or_default();
    match find(&properties, "id") {
        Some(_) => Ok(vec!["/properties/id".to_owned()]),
        None => Err(FileFault::NoFeatureId { properties: listed_names(&properties) }),
    }
}

fn has_type(object: &JsonMembers, kind: &str) -> bool {
    find_string(object, "type").is_some_and(|found| found == kind)
}
