//! Checks that a clone which starts from another checkout's build runs its own code, on a small workspace.

#![expect(clippy::unwrap_used, reason = "a failed unwrap fails the test, and says where")]

use std::fs;
use std::os::unix::fs::symlink;
use std::path::{self, PathBuf};
use std::process::{Command, Output};

use tempfile::TempDir;

const FILES: [(&str, &str); 5] = [
    ("Cargo.toml", "[workspace]\nresolver = '3'\nmembers = ['program']"),
    ("program/Cargo.toml", "[package]\nname = 'program'\nedition = '2024'"),
    (
        "program/src/main.rs",
        r#"fn main() { print!("{} {}", include_str!("inside"), include_str!("../../outside")) }"#,
    ),
    ("program/src/inside", "old"),
    ("outside", "old"),
];

struct Machine(TempDir);

impl Machine {
    /// Makes a clone with the `changed` file, and then builds another checkout. So the clone's files are the older ones.
    fn restore_with(changed: Option<&str>) -> Self {
        let machine = Self(tempfile::tempdir().unwrap());
        for folder in ["the clone", "checkout"] {
            fs::create_dir_all(machine.path(folder).join("program/src")).unwrap();
            for (name, text) in FILES {
                let text =
                    if folder == "the clone" && changed == Some(name) { "new" } else { text };
                fs::write(machine.path(folder).join(name), text).unwrap();
            }
        }
        machine.run("the clone", "git", &["init"]);
        machine.run("the clone", "git", &["add", "."]);
        machine.run("checkout", "cargo", &["build", "--release"]);
        fs::create_dir_all(machine.path("tombolo/checkouts")).unwrap();
        symlink(machine.path("checkout"), machine.path("tombolo/checkouts/1")).unwrap();
        let script = path::absolute("../checks/restore-build").unwrap();
        machine.run("the clone", script.to_str().unwrap(), &[]);
        machine
    }

    fn path(&self, name: &str) -> PathBuf {
        self.0.path().join(name)
    }

    fn run(&self, folder: &str, program: &str, arguments: &[&str]) -> Output {
        let mut command = Command::new(program);
        command.args(arguments).current_dir(self.path(folder));
        command.env("XDG_CACHE_HOME", self.0.path()).env_remove("CARGO_TARGET_DIR");
        let output = command.output().unwrap();
        assert!(output.status.success(), "{output:?}");
        output
    }

    /// Returns the output of the clone's program, and whether cargo has compiled it.
    fn run_clone(&self) -> (String, bool) {
        let output = self.run("the clone", "cargo", &["run", "--release"]);
        let is_compiled = String::from_utf8(output.stderr).unwrap().contains("Compiling");
        (String::from_utf8(output.stdout).unwrap(), is_compiled)
    }
}

#[test]
fn an_equal_clone_compiles_nothing_and_needs_no_checkout() {
    let machine = Machine::restore_with(None);
    fs::remove_dir_all(machine.path("checkout")).unwrap();
    assert_eq!(machine.run_clone(), ("old old".to_owned(), false));
}

#[test]
fn a_changed_file_is_compiled_also_if_it_lies_outside_its_crate() {
    for (changed, output) in [("program/src/inside", "new old"), ("outside", "old new")] {
        assert_eq!(Machine::restore_with(Some(changed)).run_clone(), (output.to_owned(), true));
    }
}
