//! Fuzzes the certificates that outside servers show. The trusted authority has signed one seed, and nothing else.

use std::fs;
use std::sync::{Arc, LazyLock};
use std::time::Duration;

use rustls::client::danger::ServerCertVerifier;
use rustls::pki_types::UnixTime;
use tombolo_tls::{DatabaseTls, Verification, server_end_point};

use crate::from_hex;
use crate::property::check_error;

const AUTHORITY: &str = include_str!("../corpus/certificates/authority.pem");

/// A time at which the seeds are valid.
const NOW: UnixTime = UnixTime::since_unix_epoch(Duration::from_secs(2_000_000_000));

/// Verifies `bytes` as the certificate of a database.
///
/// # Panics
///
/// Panics if a property is violated.
#[expect(clippy::unwrap_used, reason = "the corpus is part of the target")]
pub fn certificates(bytes: &[u8]) {
    static SIGNED: LazyLock<Vec<u8>> =
        LazyLock::new(|| from_hex(include_str!("../corpus/certificates/signed.hex")).unwrap());
    static VERIFIER: LazyLock<Arc<dyn ServerCertVerifier>> = LazyLock::new(|| {
        let authority = tempfile::NamedTempFile::new().unwrap();
        fs::write(&authority, AUTHORITY).unwrap();
        let ca_file = Some(authority.path().into());
        DatabaseTls { verification: Verification::Full, ca_file, identity: None }
            .verifier()
            .unwrap()
    });
    assert!(server_end_point(bytes).is_none_or(|hash| hash.len() >= 32));
    let host = "db.example".try_into().unwrap();
    let verified = VERIFIER.verify_server_cert(&bytes.into(), &[], &host, &[], NOW);
    assert_eq!(verified.is_ok(), bytes == *SIGNED);
    if let Err(error) = verified {
        check_error(&error);
    }
}
