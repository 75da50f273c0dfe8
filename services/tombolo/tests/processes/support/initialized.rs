//! Three regions, `a`, `b` and `c`, in the folders that `tombolo init` writes.

use std::fs;
use std::path::PathBuf;

use tempfile::TempDir;
use tombolo_settings::Settings;

use super::{CliRun, HttpCredentials, LocalRegion, NAMES, base_port};

#[derive(Debug)]
pub(crate) struct Initialized {
    /// They send the first token.
    pub(crate) regions: [LocalRegion; 3],
    /// The operator's folder. Its path needs quotes in a shell.
    pub(crate) admin: PathBuf,
    _folder: TempDir,
}

impl Initialized {
    /// Runs `tombolo init`; nothing runs yet.
    pub(crate) fn new() -> Self {
        let folder = tempfile::tempdir().unwrap();
        let dir = folder.path().join("Ann's $HOME");
        let first = format!("a=localhost:{}", base_port(3) + 3);
        CliRun::standalone(&[
            "init",
            &first,
            "b=127.0.0.1",
            "c=127.0.0.1",
            "--dir",
            dir.to_str().unwrap(),
        ])
        .expect(0);
        let admin = dir.join("admin");
        let token = fs::read_to_string(admin.join("token")).unwrap().trim().to_owned();
        let regions = NAMES.map(|name| {
            let file = dir.join(name).join("tombolo.toml");
            let mut region = LocalRegion::with_file(&Settings::load(&file, []).unwrap(), file);
            region.credentials =
                HttpCredentials { ca: Some(admin.join("ca.pem")), token: Some(token.clone()) };
            region
        });
        Self { regions, admin, _folder: folder }
    }

    /// Starts all regions at once, and waits until they accept requests.
    pub(crate) fn start(&mut self) {
        self.regions.iter_mut().for_each(LocalRegion::spawn);
        self.regions.iter_mut().for_each(LocalRegion::wait_ready);
    }
}
