//! A further region takes its settings from a member's file, so that it gets all later edits, such as `[jwt]`.
//!
//! No other source would do: settings saved by the first `init` would lack those edits, and a running region hides its
//! secrets. The copy leaves out what belongs to the member's machine, and the first token, which may have been revoked.
//! It also leaves out `[storage]`, because two regions on one database would fail together.

use std::fs;
use std::io;
use std::path::{Path, PathBuf};

use tombolo_settings::{CONFIG_DIR, Listener, Settings};
use toml::{Table, Value};

use super::plan::member_list;
use super::{Placement, SETTINGS, backups};
use crate::cli::Init;
use crate::failure::CliError;
use crate::output::{plain, print_note};

const OWN_SECTIONS: [&str; 4] = ["listen", "storage", "clock", "spaces"];
const OWN_SETTINGS: [(&str, &str); 8] = [
    ("region", "memory_bytes_max"),
    ("http", "url"),
    ("admin", "url"),
    ("admin", "coordinates"),
    ("redis", "advertise"),
    ("security", "first_token_hash"),
    ("tls", "https_cert_file"),
    ("tls", "https_key_file"),
];

/// The settings file of a region or a witness. It has no `Debug`, because it holds secrets.
pub(super) struct MemberFile {
    pub(super) path: PathBuf,
    pub(super) settings: Settings,
    /// The values that the file itself sets. Defaults, if written back, would stop following the machine's memory.
    written: Table,
}

impl MemberFile {
    pub(super) fn read(path: &Path) -> Result<Self, CliError> {
        let settings = Settings::load(path, []).map_err(CliError::Settings)?;
        let text = fs::read_to_string(path).map_err(cannot_read(path))?;
        let written = text.trim_start_matches('\u{feff}').parse::<Table>();
        let written = written.map_err(io::Error::other).map_err(cannot_read(path))?;
        Ok(Self { path: path.to_owned(), settings, written })
    }

    /// Reads the folders of `cluster` in `dir`: first its founders, and each kind by name.
    pub(super) fn find(dir: &Path, cluster: &str) -> Result<Vec<Self>, CliError> {
        let mut found = Vec::new();
        for entry in fs::read_dir(dir).map_err(cannot_read(dir))? {
            let path = entry.map_err(cannot_read(dir))?.path().join(SETTINGS);
            if !path.is_file() {
                continue;
            }
            match Self::read(&path) {
                Ok(member) => found.push(member),
                Err(error) => print_note(&plain(&format!("skipping {}: {error}", path.display()))),
            }
        }
        found.retain(|member| member.settings.cluster.id.as_str() == cluster);
        found.sort_by_key(|member| (member.settings.cluster.joins, member.path.clone()));
        Ok(found)
    }

    /// Returns the regions and the witnesses that it lists.
    pub(super) fn listed(&self) -> impl Iterator<Item = Placement> {
        let cluster = &self.settings.cluster;
        cluster.regions.iter().chain(&cluster.witnesses).map(Placement::from)
    }

    /// Returns the names of the copied settings that name a file, which the new machine needs too.
    pub(super) fn file_settings(&self) -> Vec<String> {
        let mut names = Vec::new();
        for (section, settings) in &self.written {
            if section == "tls" || OWN_SECTIONS.contains(&section.as_str()) {
                continue;
            }
            for (key, value) in settings.as_table().into_iter().flatten() {
                let is_path =
                    value.as_str().is_some_and(|text| !text.is_empty() && !text.contains("://"));
                if is_path && (key.ends_with("_file") || key == "jwks") {
                    names.push(format!("{section}.{key}"));
                }
            }
        }
        names
    }

    /// Renders the settings of `own`, whose certificate and key are named `stem`. Without a `data_dir`, it gets
    /// the member's.
    pub(super) fn settings_for(
        &self,
        own: &Placement,
        stem: &str,
        data_dir: Option<&str>,
        arguments: &Init,
    ) -> String {
        let mut file = self.shared();
        let mut set = |section: &str, key: &str, value: Value| {
            if let Value::Table(settings) =
                file.entry(section).or_insert_with(|| Table::new().into())
            {
                settings.insert(key.to_owned(), value);
            }
        };
        set("region", "name", own.name.as_str().into());
        if let Some(data_dir) = data_dir {
            set("region", "data_dir", data_dir.into());
        }
        let mut regions: Vec<_> =
            self.settings.cluster.regions.iter().map(Placement::from).collect();
        regions.push(own.clone());
        set("cluster", "regions", member_list(&regions).into());
        set("cluster", "joins", true.into());
        for listener in Listener::ALL {
            let is_asked = match listener {
                Listener::Redis => arguments.redis,
                Listener::Sentinel => arguments.sentinel,
                Listener::Api | Listener::Admin | Listener::Replication => true,
            };
            if is_asked || self.settings.address(listener).is_some() {
                set("listen", listener.name(), own.listen_address(listener).to_string().into());
            }
        }
        let hosts = Vec::from_iter(own.has_host_name().then_some(own.host.as_str()));
        set("admin", "hosts_allowed", hosts.into());
        set("tls", "ca_file", format!("{CONFIG_DIR}/ca.pem").into());
        set("tls", "cert_file", format!("{CONFIG_DIR}/{stem}.pem").into());
        set("tls", "key_file", format!("{CONFIG_DIR}/{stem}.key").into());
        for (key, value) in backups::settings(arguments, &self.settings.backup) {
            set("backup", &key, value);
        }
        format!(
            "# The settings of {}, made from those of {}. {CONFIG_DIR} is the folder of this file.\n\n{file}",
            own.name, self.settings.region.name,
        )
    }

    /// Returns the settings that suit another region too.
    fn shared(&self) -> Table {
        let mut file = self.written.clone();
        for section in OWN_SECTIONS {
            file.remove(section);
        }
        for (section, key) in OWN_SETTINGS {
            if let Some(Value::Table(settings)) = file.get_mut(section) {
                settings.remove(key);
            }
        }
        file
    }
}

fn cannot_read(path: &Path) -> impl Fn(io::Error) -> CliError {
    |source| CliError::Input { what: path.display().to_string(), source }
}
