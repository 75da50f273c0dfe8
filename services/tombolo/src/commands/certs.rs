//! `tombolo certs` creates an authority and issues the certificates of regions. It calls no region.

use std::path::{self, Path};

use serde_json::json;
use tombolo_server::logging::print_note;
use tombolo_tls::{Authority, IssuedFiles, Validity};

use super::CommandContext;
use crate::cli::{CertsArgs, CertsSubcommand, OutputFormat};
use crate::failure::CliError;

pub(super) fn run(
    cx: &mut CommandContext<'_>,
    CertsArgs { action, dir }: &CertsArgs,
) -> Result<(), CliError> {
    let directory = path::absolute(dir)
        .map_err(|source| CliError::Input { what: dir.display().to_string(), source })?;
    let own = Authority::files(&directory);
    let text = |path: &Path| json!(path.to_string_lossy());
    match action {
        CertsSubcommand::Init { cluster, days } => {
            Authority::create(&directory, cluster, Validity::days(*days))?;
            if cx.printer.format == OutputFormat::Json {
                return Ok(cx.printer.line(
                    &json!({"ca_file": text(&own.certificate), "key_file": text(&own.key)})
                        .to_string(),
                )?);
            }
            cx.printer.line(&format!(
                "created the authority of cluster {cluster}: {}",
                own.certificate.display()
            ))?;
            Ok(cx.printer.line(&format!(
                "keep {} secret, and off the regions' machines",
                own.key.display()
            ))?)
        }
        CertsSubcommand::Issue { region, hosts, days } => {
            if !own.certificate.exists() {
                let detail = format!(
                    "{} has no authority; run `tombolo certs init`, or pass --dir",
                    dir.display()
                );
                return Err(CliError::Usage { detail });
            }
            let authority = Authority::open(&directory)?;
            let IssuedFiles { certificate, key } =
                authority.issue(*region, hosts, Validity::days(*days))?;
            let [ca, certificate, key] =
                [&own.certificate, &certificate, &key].map(|path| text(path));
            if cx.printer.format == OutputFormat::Json {
                return Ok(cx.printer.line(
                    &json!({"ca_file": ca, "cert_file": certificate, "key_file": key}).to_string(),
                )?);
            }
            print_note(&format!(
                "issued a certificate for {region} of cluster {}. A running cluster follows \
                 docs/operating/tls.md#turn-on-tls; a new one adds this to the region's settings:",
                authority.cluster()
            ));
            // A JSON string is a TOML string too.
            Ok(cx.printer.line(&format!(
                "[security]\nrequired = true\ntokens = true\n\n[tls]\nreplication = \"required\"\napi = \"required\"\n\
                 admin = \"required\"\nca_file = {ca}\ncert_file = {certificate}\nkey_file = {key}"
            ))?)
        }
    }
}
