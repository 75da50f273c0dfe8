//! A profile points a shell at a secure cluster: `. admin/env` sets the address, the CA and the token.
//!
//! `tombolo init` and `tombolo demo --secure` write one. The program never reads it, and remembers no choice of cluster.

use std::io::{self, Write as _};
use std::path::{self, Path};

use tempfile::NamedTempFile;
use tombolo_causality::RegionId;

use crate::output::quoted;

/// The file of the shell script.
pub(crate) const ENVIRONMENT: &str = "env";
/// The file of the token.
pub(crate) const TOKEN: &str = "token";

/// The addresses and the credentials of a cluster. It has no `Debug`, because it holds a secret.
pub(crate) struct Profile<'a> {
    /// The API of each region. The script chooses the first, and lists the others in comments.
    pub(crate) urls: Vec<(RegionId, String)>,
    pub(crate) ca_file: &'a Path,
    pub(crate) token: &'a str,
    /// The folder in which the user will find both files.
    pub(crate) folder: &'a Path,
}

impl Profile<'_> {
    /// Writes or replaces both files in `target`, which is the profile's folder or will move there.
    pub(crate) fn write(&self, target: &Path) -> io::Result<()> {
        write_private(target, TOKEN, &format!("{}\n", self.token))?;
        write_private(target, ENVIRONMENT, &self.script()?)
    }

    fn script(&self) -> io::Result<String> {
        let mut lines = Vec::new();
        for (nth, (region, url)) in self.urls.iter().enumerate() {
            let export = format!("export TOMBOLO_URL='{url}'");
            if nth == 0 {
                lines.push(export);
            } else {
                lines.push(format!("# To use {region} instead:\n# {export}"));
            }
        }
        let ca_file = path::absolute(self.ca_file)?;
        let token_file = path::absolute(self.folder.join(TOKEN))?;
        lines.push(format!("export TOMBOLO_CA={}", quoted(ca_file)));
        lines.push(format!("export TOMBOLO_TOKEN=@{}", quoted(token_file)));
        Ok(lines.join("\n") + "\n")
    }
}

/// Only its owner can read a temporary file, and the rename keeps that.
fn write_private(folder: &Path, name: &str, text: &str) -> io::Result<()> {
    let mut file = NamedTempFile::new_in(folder)?;
    file.write_all(text.as_bytes())?;
    file.as_file().sync_all()?;
    file.persist(folder.join(name))?;
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_script_chooses_the_first_region_and_lists_the_others() {
        let urls = ["a", "b"].map(|name| (name.parse().unwrap(), format!("https://{name}:1")));
        let folder = Path::new("/my admin");
        let profile =
            Profile { urls: urls.into(), ca_file: Path::new("/ca.pem"), token: "t", folder };
        let script = "export TOMBOLO_URL='https://a:1'\n\
                      # To use b instead:\n\
                      # export TOMBOLO_URL='https://b:1'\n\
                      export TOMBOLO_CA=/ca.pem\n\
                      export TOMBOLO_TOKEN=@'/my admin/token'\n";
        assert_eq!(profile.script().unwrap(), script);
    }
}
