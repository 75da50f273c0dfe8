//! An authority issues the certificates of one cluster. It is a directory with `ca.pem` and `ca.key`.
//!
//! Keys use ECDSA with P-256, which every browser accepts. Each file is replaced atomically.

use core::time::Duration;
use std::fs::{DirBuilder, Permissions};
use std::io::Write as _;
use std::os::unix::fs::{DirBuilderExt as _, PermissionsExt as _};
use std::path::{Path, PathBuf};
use std::time::SystemTime;

use rcgen::{
    BasicConstraints, CertificateParams, DistinguishedName, DnType, ExtendedKeyUsagePurpose, IsCa,
    Issuer, KeyPair, KeyUsagePurpose, PublicKeyData as _, SanType,
};
use rustls::pki_types::ServerName;
use tempfile::NamedTempFile;
use tombolo_causality::RegionId;
use tombolo_settings::ClusterId;

use crate::TlsError;
use crate::certificate::{self, PemFile, UriName};

const DAY: Duration = Duration::from_hours(24);

const KEY_MODE: u32 = 0o600;
const CERTIFICATE_MODE: u32 = 0o644;
const DIRECTORY_MODE: u32 = 0o755;

/// The start of the name of an authority that this module creates.
pub(crate) const COMMON_NAME_PREFIX: &str = "Tombolo authority ";

/// The names that every region's certificate has, for clients on its own machine.
const LOCAL_HOSTS: [&str; 3] = ["localhost", "127.0.0.1", "::1"];

/// The certificate authority of a cluster.
#[derive(Debug)]
pub struct Authority {
    directory: PathBuf,
    cluster: String,
    issuer: Issuer<'static, KeyPair>,
}

/// The time in which a certificate is valid.
#[derive(Clone, Copy, Debug)]
pub struct Validity {
    /// Its start.
    pub from: SystemTime,
    /// Its end.
    pub until: SystemTime,
}

/// The files of a certificate.
#[derive(Clone, Debug)]
pub struct IssuedFiles {
    /// The certificate, which is public.
    pub certificate: PathBuf,
    /// The private key, which only its owner can read.
    pub key: PathBuf,
}

impl Validity {
    /// Returns the next `days` days. It begins a day ago, for machines whose clocks are behind.
    pub fn days(days: u16) -> Self {
        let now = SystemTime::now();
        Self { from: now - DAY, until: now + DAY * days.into() }
    }

    fn apply(self, params: &mut CertificateParams) {
        params.not_before = self.from.into();
        params.not_after = self.until.into();
    }
}

impl IssuedFiles {
    fn named(directory: &Path, name: &str) -> Self {
        let file = |extension| directory.join(name).with_extension(extension);
        Self { certificate: file("pem"), key: file("key") }
    }

    fn write(&self, certificate: &rcgen::Certificate, key: &KeyPair) -> Result<(), TlsError> {
        write(&self.key, &key.serialize_pem(), KEY_MODE)?;
        write(&self.certificate, &certificate.pem(), CERTIFICATE_MODE)
    }
}

impl Authority {
    /// Returns the files of the authority in `directory`.
    pub fn files(directory: &Path) -> IssuedFiles {
        IssuedFiles::named(directory, "ca")
    }

    /// Creates an authority in `directory`. It never replaces one.
    pub fn create(
        directory: &Path,
        cluster: &ClusterId,
        validity: Validity,
    ) -> Result<Self, TlsError> {
        let files = Self::files(directory);
        if let Some(path) = [&files.key, &files.certificate].into_iter().find(|path| path.exists())
        {
            return Err(TlsError::Exists { path: path.clone() });
        }
        let created = DirBuilder::new().recursive(true).mode(DIRECTORY_MODE).create(directory);
        created.map_err(|cause| TlsError::Write { path: directory.to_owned(), cause })?;
        let key = KeyPair::generate()?;
        let mut params = authority_params(cluster.as_str(), &key)?;
        validity.apply(&mut params);
        files.write(&params.self_signed(&key)?, &key)?;
        Self::open(directory)
    }

    /// Opens the authority that [`Self::create`] made in `directory`.
    pub fn open(directory: &Path) -> Result<Self, TlsError> {
        let files = Self::files(directory);
        let own = PemFile::read(&files.certificate)?;
        let key_file = PemFile::read(&files.key)?;
        let key = KeyPair::try_from(&key_file.key()?);
        let key = key.map_err(|_| key_file.malformed("private key"))?;
        let public = key.der_bytes();
        // The file may have become a bundle, which also holds another authority.
        let mut certificates = own.certificates()?.into_iter();
        let certificate = certificates.find(|der| certificate::contains(der, public));
        let Some(UriName { cluster, .. }) =
            certificate.and_then(|der| certificate::names(&der).pop())
        else {
            return Err(own.malformed("certificate of `tombolo certs init` for ca.key"));
        };
        let issuer = Issuer::new(authority_params(&cluster, &key)?, key);
        Ok(Self { directory: directory.to_owned(), cluster, issuer })
    }

    /// Returns the id of its cluster.
    pub fn cluster(&self) -> &str {
        &self.cluster
    }

    /// Issues a new key and a certificate for `region`, which clients may call by `hosts` and on loopback.
    pub fn issue(
        &self,
        region: RegionId,
        hosts: &[String],
        validity: Validity,
    ) -> Result<IssuedFiles, TlsError> {
        let is_host =
            |host: &str| ServerName::try_from(host.strip_prefix("*.").unwrap_or(host)).is_ok();
        if let Some(host) = hosts.iter().find(|host| !is_host(host)) {
            return Err(TlsError::BadHost { host: host.clone() });
        }
        let hosts = hosts.iter().map(String::as_str).chain(LOCAL_HOSTS);
        let mut params = CertificateParams::new(hosts.map(str::to_owned).collect::<Vec<_>>())?;
        set_names(&mut params, region.as_str(), &certificate::uri(&self.cluster, region.as_str()))?;
        params.is_ca = IsCa::ExplicitNoCa;
        params.key_usages = vec![KeyUsagePurpose::DigitalSignature];
        params.extended_key_usages =
            vec![ExtendedKeyUsagePurpose::ServerAuth, ExtendedKeyUsagePurpose::ClientAuth];
        params.use_authority_key_identifier_extension = true;
        validity.apply(&mut params);
        let key = KeyPair::generate()?;
        // A region may be called `ca`, but no region's name has an underscore.
        let name = if region.as_str() == "ca" { "ca_region" } else { region.as_str() };
        let files = IssuedFiles::named(&self.directory, name);
        files.write(&params.signed_by(&key, &self.issuer)?, &key)?;
        Ok(files)
    }
}

/// Describes an authority. Its name includes part of its key, so that an old and a new one differ.
fn authority_params(cluster: &str, key: &KeyPair) -> Result<CertificateParams, rcgen::Error> {
    let tag = key.der_bytes().last_chunk().copied().map_or(0, u32::from_be_bytes);
    let mut params = CertificateParams::default();
    set_names(
        &mut params,
        &format!("{COMMON_NAME_PREFIX}{tag:08x}"),
        &certificate::uri(cluster, ""),
    )?;
    params.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
    params.key_usages = vec![KeyUsagePurpose::KeyCertSign, KeyUsagePurpose::CrlSign];
    Ok(params)
}

fn set_names(params: &mut CertificateParams, common: &str, uri: &str) -> Result<(), rcgen::Error> {
    params.distinguished_name = DistinguishedName::new();
    params.distinguished_name.push(DnType::CommonName, common);
    params.subject_alt_names.push(SanType::URI(uri.try_into()?));
    Ok(())
}

fn write(path: &Path, text: &str, mode: u32) -> Result<(), TlsError> {
    let replace = || {
        let mut file = NamedTempFile::new_in(path.with_file_name("."))?;
        file.write_all(text.as_bytes())?;
        file.as_file().set_permissions(Permissions::from_mode(mode))?;
        file.as_file().sync_all()?;
        file.persist(path)?;
        Ok(())
    };
    replace().map_err(|cause| TlsError::Write { path: path.to_owned(), cause })
}
