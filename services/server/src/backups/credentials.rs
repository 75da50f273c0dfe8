//! Finds the keys for a bucket: in the configured file, in the environment, or in the file that it names.
//!
//! No error repeats a key.

use std::fs::File;
use std::io::{self, Read as _};
use std::path::{Path, PathBuf};

use anyhow::{Context as _, bail, ensure};
use object_store::aws::AwsCredential;
use tombolo_settings::Backup;

const CREDENTIALS_BYTES_MAX: u64 = 1 << 20;

const KEY_ID: &str = "AWS_ACCESS_KEY_ID";
const SECRET_KEY: &str = "AWS_SECRET_ACCESS_KEY";

/// Returns the keys, or `None` if there are none and the settings allow the machine's role.
pub(super) fn find(
    settings: &Backup,
    variable: impl Fn(&str) -> Option<String>,
) -> anyhow::Result<Option<AwsCredential>> {
    let profile = variable("AWS_PROFILE").unwrap_or_else(|| "default".to_owned());
    let file = match (&settings.s3_credentials_file, variable("AWS_SHARED_CREDENTIALS_FILE")) {
        (Some(file), _) => file.clone(),
        _ if variable(KEY_ID).or(variable(SECRET_KEY)).is_some() => {
            return keys(variable).map(Some);
        }
        (None, Some(file)) => PathBuf::from(file),
        (None, None) if settings.s3_machine_role => return Ok(None),
        (None, None) => bail!(
            "no credentials for S3; set {KEY_ID} and {SECRET_KEY}, backup.s3_credentials_file, or \
             backup.s3_machine_role"
        ),
    };
    let failed = || format!("cannot read the profile [{profile}] in {}", file.display());
    read(&file, &profile).map(Some).with_context(failed)
}

fn read(file: &Path, profile: &str) -> anyhow::Result<AwsCredential> {
    let text = io::read_to_string(File::open(file)?.take(CREDENTIALS_BYTES_MAX))?;
    let heading = format!("[{profile}]");
    keys(|wanted| {
        let lines = text.lines().map(str::trim).skip_while(|line| *line != heading).skip(1);
        let mut entries =
            lines.take_while(|line| !line.starts_with('[')).filter_map(|line| line.split_once('='));
        let (_, value) = entries.find(|(name, _)| name.trim().eq_ignore_ascii_case(wanted))?;
        Some(value.trim().to_owned())
    })
}

fn keys(value: impl Fn(&str) -> Option<String>) -> anyhow::Result<AwsCredential> {
    let required = |name| value(name).with_context(|| format!("{name} is missing"));
    let (key_id, secret_key) = (required(KEY_ID)?, required(SECRET_KEY)?);
    let token = value("AWS_SESSION_TOKEN");
    let fits_header = |text: &str| text.bytes().all(|byte| byte.is_ascii_graphic());
    ensure!(
        fits_header(&key_id) && token.as_deref().is_none_or(fits_header),
        "{KEY_ID} or AWS_SESSION_TOKEN contains a space, a line end or another invalid character"
    );
    Ok(AwsCredential { key_id, secret_key, token })
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the secret key, or the error.
    fn found(settings: &Backup, variables: &[(&str, &str)]) -> String {
        let variable =
            |name: &str| variables.iter().find(|it| it.0 == name).map(|it| it.1.to_owned());
        match find(settings, variable) {
            Ok(keys) => keys.map_or("role".to_owned(), |keys| keys.secret_key),
            Err(error) => error.root_cause().to_string(),
        }
    }

    #[test]
    fn the_role_of_the_machine_needs_consent() {
        let mut settings = Backup::default();
        assert!(found(&settings, &[]).starts_with("no credentials for S3"));
        settings.s3_machine_role = true;
        assert_eq!(found(&settings, &[]), "role");
        assert_eq!(found(&settings, &[(KEY_ID, "a")]), "AWS_SECRET_ACCESS_KEY is missing");
        assert_eq!(found(&settings, &[(KEY_ID, "a"), (SECRET_KEY, "b")]), "b");
        assert!(found(&settings, &[(KEY_ID, "a\n"), (SECRET_KEY, "b")]).contains("a line end"));
    }

    #[test]
    fn a_configured_file_precedes_the_environment() {
        let mut settings = Backup::default();
        let file = tempfile::NamedTempFile::new().unwrap();
        let text = "[half]\naws_access_key_id=x\n[default]\r\naws_access_key_id = y\naws_secret_access_key = z=\r\n";
        std::fs::write(&file, text).unwrap();
        let named = ("AWS_SHARED_CREDENTIALS_FILE", file.path().to_str().unwrap());
        assert_eq!(found(&settings, &[named]), "z=");
        settings.s3_credentials_file = Some(file.path().to_owned());
        assert_eq!(found(&settings, &[(KEY_ID, "a"), (SECRET_KEY, "b")]), "z=");
        assert_eq!(
            found(&settings, &[("AWS_PROFILE", "half")]),
            "AWS_SECRET_ACCESS_KEY is missing"
        );
    }
}
