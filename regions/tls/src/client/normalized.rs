//! webpki refuses a server's certificate for its form alone: version 1, `CA:TRUE`, or a host only in the common name.
//!
//! So it gets a copy in the form that it wants, and makes all its checks on that. The copy has the original's
//! issuer, validity, key, usages and signature. That signature is verified over the original's bytes. A second builder
//! of chains would need its own name constraints, and its own bounds on work.

use rustls::pki_types::{AlgorithmIdentifier, InvalidSignature, SignatureVerificationAlgorithm};
use yasna::Tag;
use yasna::models::TaggedDerValue;

use super::x509::{EXTENSIONS_TAG, X509, oid};
use crate::certificate::{Certificate, VERSION_TAG};

const VERSION_3: &[u8] = &[VERSION_TAG, 3, 2, 1, 2];

/// The extensions that are not copied. Neither psql nor curl asks for a policy, even if it is critical.
const DROPPED: [&[u8]; 3] = [oid::BASIC_CONSTRAINTS, oid::ALTERNATIVE_NAMES, oid::POLICIES];

/// The copy of a certificate. It is no authority, so it cannot stand anywhere else in a chain.
#[derive(Debug)]
pub(super) struct Normalized<'a> {
    pub(super) der: Certificate,
    signed: Vec<u8>,
    originally_signed: &'a [u8],
}

impl<'a> Normalized<'a> {
    /// Copies `original`, with `names` as its alternative names.
    pub(super) fn new(original: &'a X509, names: &[TaggedDerValue]) -> Self {
        let kept = original.extensions.iter().filter(|kept| !DROPPED.contains(&&*kept.id));
        let mut extensions: Vec<_> = kept.map(|kept| kept.encoded.clone()).collect();
        if !names.is_empty() {
            let encode = |name| yasna::construct_der(|writer| writer.write_tagged_der(name));
            let names = sequence(names.iter().map(encode));
            let value = yasna::construct_der(|writer| writer.write_bytes(&names));
            extensions.push(sequence([oid::ALTERNATIVE_NAMES, &value]));
        }
        let extensions = yasna::construct_der(|writer| {
            let tag = Tag::context(EXTENSIONS_TAG);
            writer.write_tagged(tag, |writer| writer.write_der(&sequence(extensions)));
        });
        let signed = sequence([VERSION_3, &original.basic_fields, &extensions]);
        let der = sequence([&signed, &original.algorithm, &original.signature]).into();
        Self { der, signed, originally_signed: &original.signed }
    }
}

fn sequence(fields: impl IntoIterator<Item = impl AsRef<[u8]>>) -> Vec<u8> {
    yasna::construct_der(|writer| {
        writer.write_sequence(|writer| {
            for field in fields {
                writer.next().write_der(field.as_ref());
            }
        });
    })
}

/// An algorithm that verifies the original when it is asked about the copy.
#[derive(Debug)]
pub(super) struct OverOriginal<'a> {
    pub(super) algorithm: &'a dyn SignatureVerificationAlgorithm,
    pub(super) copy: &'a Normalized<'a>,
}

impl SignatureVerificationAlgorithm for OverOriginal<'_> {
    fn verify_signature(
        &self,
        public_key: &[u8],
        message: &[u8],
        signature: &[u8],
    ) -> Result<(), InvalidSignature> {
        let is_copy = message == self.copy.signed;
        let message = if is_copy { self.copy.originally_signed } else { message };
        self.algorithm.verify_signature(public_key, message, signature)
    }

    fn public_key_alg_id(&self) -> AlgorithmIdentifier {
        self.algorithm.public_key_alg_id()
    }

    fn signature_alg_id(&self) -> AlgorithmIdentifier {
        self.algorithm.signature_alg_id()
    }
}
