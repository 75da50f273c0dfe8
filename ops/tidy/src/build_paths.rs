//! CI starts from the build of another checkout. A test with a compiled-in path would read that checkout's files.
//!
//! Cargo runs a test in the folder of its crate, so a relative path does. A program that also runs without cargo may
//! fall back on the compiled-in path, in a file that first reads the variable at run time.

use crate::{Finding, Tree};

/// The beginnings of the variables that hold a path of the checkout.
const VARIABLES: [&str; 3] = ["CARGO_MANIFEST_", "CARGO_BIN_EXE_", "CARGO_TARGET_TMPDIR"];

/// Checks that no code relies on the path at which it was compiled.
pub fn no_path_is_compiled_in(tree: &Tree) -> Vec<Finding> {
    let mut findings = Vec::new();
    for (path, text) in tree.texts_ending(".rs") {
        for variable in VARIABLES {
            if text.contains(&format!("var_os(\"{variable}")) {
                continue;
            }
            let at_compile_time = format!("env!(\"{variable}");
            let lines = text.lines().zip(1..).filter(|(line, _)| line.contains(&at_compile_time));
            for (_, number) in lines {
                let what = "use a relative path, or read this variable at run time";
                findings.push(Finding::at(path, number, what));
            }
        }
    }
    findings
}

#[cfg(test)]
mod tests {
    use super::*;

    fn count(text: &str) -> usize {
        no_path_is_compiled_in(&Tree::sample([("a.rs", text)])).len()
    }

    #[test]
    fn a_compiled_in_path_is_only_a_fallback() {
        assert_eq!(count("env!(\"CARGO_MANIFEST_DIR\")"), 1);
        assert_eq!(count("env!(\"CARGO_BIN_EXE_a\")"), 1);
        assert_eq!(count("var_os(\"CARGO_MANIFEST_DIR\").or(env!(\"CARGO_MANIFEST_DIR\"))"), 0);
        assert_eq!(count("env!(\"CARGO_PKG_VERSION\")"), 0);
    }
}
