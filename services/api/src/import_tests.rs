//! The crate's top-level modules must not import each other in a cycle.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;

/// Returns the modules that the code in or below `path` names from the crate's root.
fn imports(path: &Path) -> Vec<String> {
    if path.is_dir() {
        return path.read_dir().unwrap().flat_map(|file| imports(&file.unwrap().path())).collect();
    }
    let text = fs::read_to_string(path).unwrap();
    let code: String = text.lines().filter(|line| !line.trim().starts_with("//")).collect();
    let paths = code.split("crate::").skip(1).flat_map(|rest| match rest.strip_prefix('{') {
        Some(group) => group.split(';').next().unwrap().split(',').collect(),
        None => vec![rest],
    });
    let is_in_name = |letter: &char| letter.is_alphanumeric() || *letter == '_';
    paths.map(|path| path.trim().chars().take_while(is_in_name).collect()).collect()
}

#[test]
fn top_level_modules_form_no_cycle() {
    let mut graph = BTreeMap::<String, Vec<String>>::new();
    for entry in fs::read_dir("src").unwrap() {
        let path = entry.unwrap().path();
        let module = path.file_stem().unwrap().to_str().unwrap();
        let others = imports(&path).into_iter().filter(|name| name != module);
        graph.entry(module.to_owned()).or_default().extend(others);
    }
    assert!(graph["api"].contains(&"items".to_owned()));
    while let Some((leaf, _)) =
        graph.iter().find(|(_, names)| names.iter().all(|name| !graph.contains_key(name)))
    {
        graph.remove(&leaf.clone());
    }
    assert!(graph.is_empty(), "these modules are in a cycle or import one: {graph:?}");
}
