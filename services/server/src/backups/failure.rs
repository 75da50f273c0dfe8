//! A failed request may concern one object or the whole bucket, and may pass by itself or stay.
//!
//! The status alone does not tell: 403 stands for an archived object and for wrong keys, and 400 for a disabled
//! KMS key and for an expired token. So the code in the body comes first.

use std::io;

use ureq::http::StatusCode;

use crate::logging::plain;

/// A failed request to a bucket.
#[derive(Clone, Debug, thiserror::Error)]
#[error("{message}")]
pub(super) struct BucketError {
    pub(super) kind: BucketErrorKind,
    pub(super) message: String,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum BucketErrorKind {
    /// The object or the upload does not exist.
    Missing,
    /// The keys lack a permission. Keys that may not list get this answer for a missing object too.
    Denied,
    /// The bucket refuses this request, for example because the object is archived.
    Refused,
    /// The keys, the certificate or the bucket's name are wrong, so no request succeeds.
    Misconfigured,
    /// A repetition may succeed.
    Transient,
    /// A repetition may succeed, or the server needs more time.
    Stalled,
    /// The region is stopping.
    Stopped,
}

impl BucketErrorKind {
    pub(super) fn because(self, message: impl Into<String>) -> BucketError {
        BucketError { kind: self, message: message.into() }
    }
}

impl BucketError {
    /// Takes only the code and the message of `body`. The rest may repeat the request's session token.
    pub(super) fn of_answer(status: StatusCode, body: &str) -> Self {
        let code = elements(body, "<Code>").next();
        let kind = match (status.as_u16(), code.unwrap_or_default().trim_start_matches("KMS.")) {
            (408 | 429 | 499 | 500 | 502.., _)
            | (
                _,
                "BadDigest"
                | "IncompleteBody"
                | "XAmzContentSHA256Mismatch"
                | "RequestTimeout"
                | "ExpiredToken"
                | "TokenRefreshRequired"
                | "RequestExpired"
                | "OperationAborted"
                | "SlowDown"
                | "Throttling"
                | "ThrottlingException"
                | "KMSInternalException",
            ) => BucketErrorKind::Transient,
            (300..=399 | 401, _)
            | (
                _,
                "InvalidAccessKeyId"
                | "SignatureDoesNotMatch"
                | "InvalidToken"
                | "InvalidTokenId"
                | "RequestTimeTooSkewed"
                | "AuthorizationHeaderMalformed"
                | "NoSuchBucket",
            ) => BucketErrorKind::Misconfigured,
            // The object's KMS key is missing, and may come back.
            (404, "NotFoundException") => BucketErrorKind::Refused,
            (404, _) | (_, "KeyTooLongError") => BucketErrorKind::Missing,
            (403, "AccessDenied" | "") => BucketErrorKind::Denied,
            _ => BucketErrorKind::Refused,
        };
        let mut message = status.to_string();
        for part in code.into_iter().chain(elements(body, "<Message>").next()) {
            message.extend([": ", &plain(&format!("{part:.300}"))]);
        }
        if status.is_redirection() {
            message.push_str("; check the bucket's region and endpoint");
        }
        kind.because(message)
    }

    pub(super) fn of_transport(error: &ureq::Error) -> Self {
        match error {
            // The TLS library reports its refusals as invalid data.
            ureq::Error::Io(cause) if cause.kind() == io::ErrorKind::InvalidData => {
                let advice = "the CA file is backup.s3_ca_file or AWS_CA_BUNDLE";
                BucketErrorKind::Misconfigured.because(format!("{cause} ({advice})"))
            }
            ureq::Error::Io(cause) if cause.kind() == io::ErrorKind::UnexpectedEof => {
                BucketErrorKind::Transient.because("the connection was closed")
            }
            ureq::Error::Io(cause) => BucketErrorKind::Transient.because(cause.to_string()),
            ureq::Error::Timeout(_) => {
                BucketErrorKind::Stalled.because(format!("the server does not respond ({error})"))
            }
            ureq::Error::BodyExceedsLimit(_) => BucketErrorKind::Refused.because(error.to_string()),
            _ => BucketErrorKind::Transient.because(error.to_string()),
        }
    }

    /// Returns true if the cause may be that the store lacks `Content-MD5`.
    pub(super) fn may_refuse_md5(&self) -> bool {
        let message = self.message.to_ascii_lowercase();
        matches!(self.kind, BucketErrorKind::Denied | BucketErrorKind::Refused)
            && (message.contains("md5") || message.contains("501 not implemented"))
    }

    /// Returns true if the bucket has answered about this one object. Any other failure says nothing about it.
    pub(super) fn concerns_object(&self) -> bool {
        use BucketErrorKind::{Denied, Missing, Refused};
        matches!(self.kind, Missing | Denied | Refused)
    }
}

/// Turns the error for a missing object into `None`.
pub(super) fn if_found<T>(result: Result<T, BucketError>) -> Result<Option<T>, BucketError> {
    match result {
        Err(error) if error.kind == BucketErrorKind::Missing => Ok(None),
        other => other.map(Some),
    }
}

/// Returns the text after each opening `tag`.
pub(super) fn elements<'a>(xml: &'a str, tag: &'a str) -> impl Iterator<Item = &'a str> {
    xml.split(tag).skip(1).filter_map(|rest| Some(rest.split_once('<')?.0))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_error_of_the_bucket_loses_the_token_that_it_repeats() {
        let body = "<Error><Code>ExpiredToken</Code><Message>Too old</Message><Token-0>secret</Token-0></Error>";
        let error = BucketError::of_answer(StatusCode::BAD_REQUEST, body);
        assert_eq!(error.message, "400 Bad Request: ExpiredToken: Too old");
    }

    #[test]
    fn the_code_tells_an_unreadable_object_from_an_outage() {
        use BucketErrorKind::{Denied, Misconfigured, Missing, Refused, Transient};
        for (status, code, kind) in [
            (403, "AccessDenied", Denied),
            (403, "InvalidObjectState", Refused),
            (403, "InvalidAccessKeyId", Misconfigured),
            (400, "KMS.DisabledException", Refused),
            (400, "KMS.ThrottlingException", Transient),
            (404, "NoSuchKey", Missing),
            (400, "KeyTooLongError", Missing),
            (404, "KMS.NotFoundException", Refused),
            (404, "NoSuchBucket", Misconfigured),
            (501, "NotImplemented", Refused),
            (502, "", Transient),
        ] {
            let body = format!("<Code>{code}</Code>");
            let error = BucketError::of_answer(status.try_into().unwrap(), &body);
            assert_eq!(error.kind, kind, "{error}");
        }
    }
}
