//! Writes a demo region's settings file, and keeps the values that the user has edited.
//!
//! The file is rewritten at each start, because the relay's ports change, and because `tombolo serve` and
//! `tombolo restore` must find the current addresses in it.

use std::io::Write as _;
use std::path::Path;

use anyhow::Context as _;
use tempfile::NamedTempFile;
use tombolo_settings::Settings;

use super::security;

const HEADER: &str = "\
# You can edit this file. Your values apply from the region's next start.
# Each start of the demo rewrites the file. It keeps your values, but not your comments, and it
# resets [region], [listen], cluster.id and cluster.regions. --secure decides [tls] and
# security.tokens. Delete the file to get the defaults.

";

/// Writes the `planned` settings to `file`, with the values of an existing file. An invalid file is an error,
/// and stays as it is.
pub(super) fn update(file: &Path, planned: Settings) -> anyhow::Result<()> {
    let settings = if file.exists() {
        let region = planned.region.name;
        let edited = Settings::load(file, []).map_err(anyhow::Error::new);
        let merged = edited.and_then(|edited| merge(edited, planned));
        merged.with_context(|| format!("fix or delete the settings file of {region}"))?
    } else {
        planned
    };
    let text = format!("{HEADER}{}", settings.to_toml());
    replace(file, &text).with_context(|| format!("cannot write {}", file.display()))
}

/// Returns `edited` with the names, directories, addresses and protection that the demo's options decide.
fn merge(mut edited: Settings, planned: Settings) -> anyhow::Result<Settings> {
    remove_planned_sections(&mut edited);
    // The demo's own backup directory follows its data directory, which may have been moved.
    let own_backups = edited.region.data_dir.with_file_name(super::plan::BACKUPS);
    if edited.backup.directory.path() == Some(&own_backups) {
        edited.backup.directory = planned.backup.directory;
    }
    // --secure decides the protection, unless the user has set up their own.
    let own_ca = security::ca_file(&edited.region.data_dir.with_file_name(""));
    if planned.security.tokens || edited.tls.ca_file == Some(own_ca) {
        (edited.tls, edited.security.tokens) = (planned.tls, planned.security.tokens);
    }
    edited.storage.url = planned.storage.url.or(edited.storage.url);
    edited.region = planned.region;
    for (name, section) in planned.spaces {
        edited.space_mut(name).redis = section.redis;
    }
    edited.listen = planned.listen;
    edited.cluster.id = planned.cluster.id;
    edited.cluster.regions = planned.cluster.regions;
    edited.check()?;
    Ok(edited)
}

/// Removes the Redis port that an earlier start gave to a space, and its section unless the user has added to it.
fn remove_planned_sections(settings: &mut Settings) {
    let own_port = settings.listen.redis.and_then(|redis| redis.port().checked_add(1));
    for (name, mut section) in std::mem::take(&mut settings.spaces) {
        section.redis.take_if(|redis| Some(redis.port()) == own_port);
        let is_inherited = section == *settings.clone().space_mut(name);
        if !is_inherited {
            settings.spaces.insert(name, section);
        }
    }
}

/// Replaces `file` atomically, so that a crash loses no edit.
fn replace(file: &Path, text: &str) -> std::io::Result<()> {
    let mut new = NamedTempFile::new_in(file.with_file_name(""))?;
    new.write_all(text.as_bytes())?;
    new.as_file().sync_all()?;
    new.persist(file)?;
    Ok(())
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    fn planned(folder: &str, api_port: u16) -> Settings {
        let mut settings = Settings::for_region("a".parse().unwrap(), format!("{folder}/a"));
        settings.listen.api.set_port(api_port);
        settings.backup.directory = format!("{folder}/backups").parse().unwrap();
        settings
    }

    #[test]
    fn edited_values_stay_while_addresses_and_directories_follow_the_plan() {
        let folder = tempfile::tempdir().unwrap();
        let file = folder.path().join("a.toml");
        let mut edited = planned("/old", 1);
        edited.http.workers = 3;
        fs::write(&file, edited.to_toml()).unwrap();

        update(&file, planned("/new", 2)).unwrap();
        let mut expected = planned("/new", 2);
        expected.http.workers = 3;
        assert_eq!(Settings::load(&file, []).unwrap(), expected);
        assert!(fs::read_to_string(&file).unwrap().starts_with(HEADER));
    }

    #[test]
    fn the_section_of_a_space_follows_the_plan() {
        let with_space = |folder, port: u16| {
            let mut settings = planned(folder, 1);
            settings.listen.redis = Some(([127, 0, 0, 1], port).into());
            settings.space_mut("eu".parse().unwrap()).redis =
                Some(([127, 0, 0, 1], port + 1).into());
            settings
        };
        let merged = merge(with_space("/old", 4), with_space("/new", 14)).unwrap();
        assert_eq!(merged, with_space("/new", 14));
    }

    #[test]
    fn an_edited_backup_directory_stays() {
        let mut edited = planned("/old", 1);
        edited.backup.directory = "/mine".parse().unwrap();
        let merged = merge(edited, planned("/new", 1)).unwrap();
        assert_eq!(merged.backup.directory.to_string(), "/mine");
    }

    #[test]
    fn an_invalid_file_is_named_and_left_alone() {
        let folder = tempfile::tempdir().unwrap();
        let file = folder.path().join("a.toml");
        let text = planned("/old", 1).to_toml().replace("workers", "wrokers");
        fs::write(&file, &text).unwrap();

        let error = format!("{:#}", update(&file, planned("/old", 1)).unwrap_err());
        assert!(error.contains(file.to_str().unwrap()), "{error}");
        assert!(error.ends_with("did you mean http.workers?"), "{error}");
        assert_eq!(fs::read_to_string(&file).unwrap(), text);
    }
}
