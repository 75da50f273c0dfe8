//! These functions read PEM files, and the name and the validity of a certificate.

use std::fs::File;
use std::io::{self, Read as _};
use std::path::{Path, PathBuf};

use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use tombolo_causality::RegionId;
use yasna::{ASN1Result, BERReader};

use crate::{HandshakeError, TlsError};

/// The largest PEM file. A system's whole bundle of authorities has a quarter of it.
const FILE_BYTES_MAX: u64 = 1 << 20;

/// The DER tag of a certificate's version.
const VERSION_TAG: u8 = 0xa0;

const SCHEME: &str = "tombolo://";

pub(crate) type Certificate = CertificateDer<'static>;

/// A file's content. It has no `Debug`, because it may be a private key.
#[derive(Clone, PartialEq, Eq)]
pub(crate) struct PemFile {
    pub(crate) path: PathBuf,
    bytes: Vec<u8>,
}

impl PemFile {
    pub(crate) fn read(path: &Path) -> Result<Self, TlsError> {
        let mut bytes = Vec::new();
        let read = File::open(path).and_then(|file| {
            let length = file.take(FILE_BYTES_MAX + 1).read_to_end(&mut bytes)?;
            if length as u64 > FILE_BYTES_MAX {
                Err(io::ErrorKind::FileTooLarge.into())
            } else {
                Ok(())
            }
        });
        read.map_err(|cause| TlsError::Read { path: path.to_owned(), cause })?;
        // Some editors add a byte order mark.
        let bytes = bytes.strip_prefix(b"\xef\xbb\xbf").unwrap_or(&bytes).to_vec();
        Ok(Self { path: path.to_owned(), bytes })
    }

    /// Returns at least one certificate.
    pub(crate) fn certificates(&self) -> Result<Vec<Certificate>, TlsError> {
        let all: Result<Vec<_>, _> = CertificateDer::pem_slice_iter(&self.bytes).collect();
        let is_valid =
            |all: &Vec<Certificate>| !all.is_empty() && all.iter().all(|it| issuance(it).is_some());
        all.ok().filter(is_valid).ok_or_else(|| self.malformed("certificate"))
    }

    pub(crate) fn key(&self) -> Result<PrivateKeyDer<'static>, TlsError> {
        let key = PrivateKeyDer::from_pem_slice(&self.bytes);
        key.map_err(|_| self.malformed("unencrypted private key"))
    }

    pub(crate) fn malformed(&self, expected: &'static str) -> TlsError {
        TlsError::Malformed { path: self.path.clone(), expected }
    }
}

/// Returns the URI name of a region. An authority's has an empty region.
pub(crate) fn uri(cluster: &str, region: &str) -> String {
    format!("{SCHEME}{cluster}/{region}")
}

/// Returns the cluster and the region of each Tombolo name in a certificate.
pub(crate) fn names(certificate: &CertificateDer<'_>) -> Vec<(String, String)> {
    let Ok(parsed) = webpki::EndEntityCert::try_from(certificate) else { return Vec::new() };
    let names = parsed.valid_uri_names().filter_map(|it| it.strip_prefix(SCHEME)?.split_once('/'));
    names.map(|(cluster, region)| (cluster.to_owned(), region.to_owned())).collect()
}

/// Returns the one region of `cluster` that a certificate names. It must be `expected`, if that is given.
pub(crate) fn region(
    certificate: &CertificateDer<'_>,
    cluster: &str,
    expected: Option<RegionId>,
) -> Result<RegionId, HandshakeError> {
    let names = names(certificate);
    let region = match names.as_slice() {
        [(found, region)] if found == cluster => region.parse().ok(),
        _ => None,
    };
    region.filter(|region| expected.is_none_or(|expected| expected == *region)).ok_or_else(|| {
        let found: Vec<_> =
            names.iter().take(2).map(|(cluster, region)| uri(cluster, region)).collect();
        HandshakeError::WrongName {
            expected: uri(cluster, expected.as_ref().map_or("REGION", RegionId::as_str)),
            found: if found.is_empty() {
                "no region".to_owned()
            } else {
                found.join(" and ").escape_debug().to_string()
            },
        }
    })
}

/// The issuer of a certificate, and its validity in seconds since 1970.
pub(crate) struct Issuance {
    /// The issuer's name, in DER.
    pub(crate) issuer: Vec<u8>,
    pub(crate) start_s: i64,
    pub(crate) end_s: i64,
}

/// Reads the issuer and the validity of a certificate (RFC 5280, section 4.1).
pub(crate) fn issuance(certificate: &CertificateDer<'_>) -> Option<Issuance> {
    let signed = fields(fields(certificate)?.first()?)?;
    // The version is optional. The serial number and the algorithm follow it.
    let has_version = signed.first()?.starts_with(&[VERSION_TAG]);
    let [issuer, validity, ..] = signed.get(2 + usize::from(has_version)..)? else { return None };
    let validity = fields(validity)?;
    Some(Issuance {
        issuer: issuer.clone(),
        start_s: yasna::parse_der(validity.first()?, time_s).ok()?,
        end_s: yasna::parse_der(validity.get(1)?, time_s).ok()?,
    })
}

/// Splits a DER sequence into its encoded fields.
#[expect(clippy::redundant_closure_for_method_calls, reason = "a method's path fixes one lifetime")]
fn fields(sequence: &[u8]) -> Option<Vec<Vec<u8>>> {
    yasna::parse_der(sequence, |it| it.collect_sequence_of(|field| field.read_der())).ok()
}

fn time_s(reader: BERReader<'_, '_>) -> ASN1Result<i64> {
    Ok(if reader.lookahead_tag()? == yasna::tags::TAG_UTCTIME {
        reader.read_utctime()?.datetime().unix_timestamp()
    } else {
        reader.read_generalized_time()?.datetime().unix_timestamp()
    })
}
