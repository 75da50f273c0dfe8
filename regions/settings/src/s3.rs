//! The addresses of S3-compatible storage. None of them can hold a secret.

use std::fmt;
use std::str::FromStr;

use super::PeerAddress;
use super::field::Field;
use super::raw::RawSetting;
use super::reference::Unit;

/// A folder in a bucket: `s3://BUCKET/PREFIX`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct S3Url(String);

/// The server of a bucket: `https://HOST:PORT`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct S3Endpoint(String);

/// A text that is no address of S3-compatible storage.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum S3AddressError {
    /// It is no [`S3Url`].
    #[error("expected s3://BUCKET/PREFIX, made of letters, digits and the signs - _ . = + /")]
    Url,
    /// It is no [`S3Endpoint`].
    #[error("expected https://HOST or http://HOST, with an optional port")]
    Endpoint,
}

impl S3Url {
    /// Returns the bucket and the prefix, which may be empty.
    pub fn parts(&self) -> (&str, &str) {
        self.0.split_once('/').unwrap_or((&self.0, ""))
    }
}

impl FromStr for S3Url {
    type Err = S3AddressError;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let path = text.strip_prefix("s3://").ok_or(S3AddressError::Url)?.trim_end_matches('/');
        let is_plain = |c: char| c.is_ascii_alphanumeric() || "-_.=+".contains(c);
        let is_name = |name: &str| !matches!(name, "" | "." | "..") && name.chars().all(is_plain);
        path.split('/').all(is_name).then(|| Self(path.to_owned())).ok_or(S3AddressError::Url)
    }
}

impl fmt::Display for S3Url {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "s3://{}", self.0)
    }
}

impl S3Endpoint {
    /// Returns true if the server is reached with TLS.
    pub fn is_https(&self) -> bool {
        self.0.starts_with("https:")
    }
}

impl FromStr for S3Endpoint {
    type Err = S3AddressError;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let text = text.trim_end_matches('/');
        let is_address = |text: &str| text.parse::<PeerAddress>().is_ok();
        match text.split_once("://") {
            Some(("http" | "https", host))
                if is_address(host) || is_address(&format!("{host}:1")) =>
            {
                Ok(Self(text.to_owned()))
            }
            _ => Err(S3AddressError::Endpoint),
        }
    }
}

impl fmt::Display for S3Endpoint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

macro_rules! empty_for_none {
    ($($type:ty),+) => {$(
        impl Field for Option<$type> {
            fn parse(raw: &RawSetting<'_>, _: Unit) -> Option<Self> {
                raw.text().and_then(|text| if text.is_empty() { Some(None) } else { text.parse().ok().map(Some) })
            }

            fn value(&self, _: Unit) -> toml::Value {
                self.as_ref().map(ToString::to_string).unwrap_or_default().into()
            }
        }
    )+};
}
empty_for_none!(S3Url, S3Endpoint);

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_url_has_a_bucket_and_a_plain_prefix() {
        assert_eq!("s3://b".parse::<S3Url>().unwrap().parts(), ("b", ""));
        assert_eq!("s3://b/x/y+z/".parse::<S3Url>().unwrap().parts(), ("b", "x/y+z"));
        for bad in ["s3://", "b/x", "s3://b//x", "s3://b/../x", "s3://id:secret@b", "s3://b?x"] {
            assert_eq!(bad.parse::<S3Url>(), Err(S3AddressError::Url), "{bad}");
        }
    }

    #[test]
    fn an_endpoint_has_only_a_scheme_a_host_and_a_port() {
        for good in ["https://s3.example", "http://127.0.0.1:8333", "http://[::1]"] {
            assert_eq!(good.parse::<S3Endpoint>().unwrap().to_string(), good);
        }
        for bad in
            ["h:1", "ftp://h", "http://", "http://id:secret@h", "http://h:99999", "http://a b"]
        {
            assert_eq!(bad.parse::<S3Endpoint>(), Err(S3AddressError::Endpoint), "{bad}");
        }
    }
}
