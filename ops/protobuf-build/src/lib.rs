//! This crate generates the messages of `raft-proto` with a parser in Rust, so the build runs no `protoc`.
//!
//! The workspace patches it in for the crate of the same name. That one panics if `PROTOC` names a version
//! after 3, and bundles a `protoc` for only some processors. Only the calls of `raft-proto`'s build script exist.

use std::path::{Path, PathBuf};
use std::{env, fs, io};

use protobuf_codegen_pure::Codegen;

/// Generates a module for each `.proto` file of one folder.
#[derive(Debug, Default)]
pub struct Builder {
    folder: PathBuf,
    includes: Vec<String>,
}

impl Builder {
    /// Creates a builder without inputs.
    pub fn new() -> Self {
        Self::default()
    }

    /// Names the folder of the `.proto` files.
    pub fn search_dir_for_protos(&mut self, folder: &str) -> &mut Self {
        self.folder = folder.into();
        self
    }

    /// Names the folders that imports are searched in.
    pub fn includes(&mut self, folders: &[String]) -> &mut Self {
        self.includes = folders.to_vec();
        self
    }

    /// Does nothing, because the parser has those files built in.
    pub fn include_google_protos(&mut self) -> &mut Self {
        self
    }

    /// Writes the modules, and a `mod.rs` that declares them, to `$OUT_DIR/protos`.
    ///
    /// # Panics
    ///
    /// Panics if it cannot, because the build script takes no result.
    #[expect(clippy::expect_used, reason = "a build script fails by panicking")]
    pub fn generate(&self) {
        let out_dir = env::var_os("OUT_DIR").expect("cargo sets OUT_DIR for a build script");
        self.write(&Path::new(&out_dir).join("protos")).expect("cannot generate Raft's messages");
    }

    fn write(&self, out_dir: &Path) -> io::Result<()> {
        let files = fs::read_dir(&self.folder)?.map(|entry| Ok(entry?.path()));
        let files = files.collect::<io::Result<Vec<_>>>()?;
        fs::create_dir_all(out_dir)?;
        Codegen::new().out_dir(out_dir).includes(&self.includes).inputs(&files).run()?;
        let names = files.iter().filter_map(|file| file.file_stem());
        let modules: Vec<_> = names.map(|name| format!("pub mod {};\n", name.display())).collect();
        fs::write(out_dir.join("mod.rs"), modules.concat())
    }
}

#[cfg(test)]
mod tests {
    /// Cargo only warns of an unused patch, as it would be after an upgrade of `raft`.
    #[test]
    fn this_crate_replaces_the_one_that_runs_protoc() {
        let lock = include_str!("../../../Cargo.lock");
        let package = |name| {
            let line = format!("name = \"{name}\"\n");
            lock.split("\n\n").filter(|entry| entry.contains(&line)).collect::<Vec<_>>()
        };
        let [generator] = package("protobuf-build")[..] else { panic!("it is locked twice") };
        assert!(!generator.contains("source = "), "{generator}");
        assert!(package("raft-proto")[0].contains("\"protobuf-build\","));
    }
}
