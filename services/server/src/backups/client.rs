//! Sends requests to a bucket, and repeats them. All calls block.
//!
//! `object_store` would repeat a request with its first signature, and tell nobody. Here each attempt is signed
//! anew, with credentials that are read again after a failure, and each wait is reported.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::future;
use std::sync::Arc;
use std::time::Instant;

use anyhow::{Context as _, ensure};
use base64::prelude::{BASE64_STANDARD, Engine as _};
use futures_util::future::join_all;
use md5::{Digest as _, Md5};
use object_store::aws::{AmazonS3, AmazonS3Builder, AmazonS3ConfigKey, AwsCredentialProvider};
use object_store::{ClientOptions, PutPayload, RetryConfig, StaticCredentialProvider};
use tokio::sync::watch;
use tokio::time::sleep;
use tombolo_settings::{Backup, S3Endpoint, Settings};
use tombolo_storage::with_causes;
use ureq::http::HeaderMap;

use super::connector::Connector;
use super::credentials;
use super::failure::{BucketError, BucketErrorKind};
use super::retry::{Retries, RetryTime};
use crate::logging::plain;

/// Ends all requests once its sender is dropped.
pub(super) type StopSignal = watch::Receiver<()>;

/// The means of one attempt.
pub(super) struct S3Attempt {
    pub(super) store: AmazonS3,
    pub(super) connector: Connector,
}

pub(super) struct S3Client {
    settings: Backup,
    builder: AmazonS3Builder,
    connector: Connector,
    /// The endpoint, for messages.
    server: String,
    credentials: RefCell<Option<AwsCredentialProvider>>,
    has_worked: Cell<bool>,
    sends_md5: Cell<bool>,
    pub(super) report: Box<dyn Fn(&str)>,
    pub(super) stop: Option<StopSignal>,
}

fn variable(name: &str) -> Option<String> {
    std::env::var(name).ok().filter(|value| !value.is_empty())
}

fn endpoint_of(builder: &AmazonS3Builder) -> anyhow::Result<Option<S3Endpoint>> {
    let endpoint = [AmazonS3ConfigKey::S3Endpoint, AmazonS3ConfigKey::Endpoint]
        .iter()
        .find_map(|key| Some(builder.get_config_value(key)?.parse::<S3Endpoint>()));
    endpoint.transpose().context("invalid AWS_ENDPOINT_URL")
}

/// Refuses two buckets at one endpoint if buckets are addressed by host name. The endpoint alone picks the bucket
/// then, so a space that inherits it would upload to the bucket of `default`.
pub(crate) fn check_endpoints(settings: &Settings) -> anyhow::Result<()> {
    let builder = AmazonS3Builder::from_env();
    let by_host = builder.get_config_value(&AmazonS3ConfigKey::VirtualHostedStyleRequest);
    let by_host = by_host.unwrap_or_default().to_ascii_lowercase();
    if !["1", "true", "on", "yes", "y"].contains(&by_host.as_str()) {
        return Ok(());
    }
    let mut buckets = BTreeMap::new();
    for backup in settings.spaces.values().map(|space| &space.backup).chain([&settings.backup]) {
        let Some(url) = &backup.s3_url else { continue };
        let endpoint = match &backup.s3_endpoint {
            Some(own) => Some(own.clone()),
            None => endpoint_of(&builder)?,
        };
        let Some(endpoint) = endpoint else { continue };
        let (bucket, _) = url.parts();
        let first = *buckets.entry(endpoint.to_string()).or_insert(bucket);
        ensure!(
            first == bucket,
            "the buckets {first} and {bucket} have the same endpoint {endpoint}; with \
             AWS_VIRTUAL_HOSTED_STYLE_REQUEST, set each space's backup.s3_endpoint to its bucket's host"
        );
    }
    Ok(())
}

impl S3Client {
    /// Combines the settings with the `AWS_*` variables. Sends no request.
    pub(super) fn new(
        bucket: &str,
        settings: &Backup,
        report: Box<dyn Fn(&str)>,
    ) -> anyhow::Result<Self> {
        let mut builder = AmazonS3Builder::from_env()
            .with_bucket_name(bucket)
            .with_disable_bulk_delete(true)
            .with_retry(RetryConfig { max_retries: 0, ..RetryConfig::default() });
        if !settings.s3_region.is_empty() {
            builder = builder.with_region(&settings.s3_region);
        }
        let region = builder.get_config_value(&AmazonS3ConfigKey::Region).unwrap_or_default();
        let is_name = region.chars().all(|c| c.is_ascii_alphanumeric() || "-_".contains(c));
        ensure!(is_name, "invalid S3 region {region:?}");
        if let Some(endpoint) = &settings.s3_endpoint {
            builder = builder.with_config(AmazonS3ConfigKey::S3Endpoint, endpoint.to_string());
        }
        let endpoint = endpoint_of(&builder)?;
        if let Some(endpoint) = &endpoint {
            // `object_store` panics at a host such as 10.0.0.300.
            url::Url::parse(&endpoint.to_string()).context("invalid S3 endpoint")?;
        }
        let needs_tls =
            settings.s3_machine_role || endpoint.as_ref().is_none_or(S3Endpoint::is_https);
        let ca = settings.s3_ca_file.clone().or_else(|| variable("AWS_CA_BUNDLE").map(Into::into));
        let client = Self {
            settings: settings.clone(),
            connector: if needs_tls {
                Connector::https(ca.as_deref())?
            } else {
                Connector::plain()
            },
            server: endpoint.map_or_else(|| "Amazon S3".to_owned(), |url| url.to_string()),
            credentials: RefCell::new(None),
            has_worked: Cell::new(false),
            sends_md5: Cell::new(builder.get_config_value(&AmazonS3ConfigKey::Checksum).is_none()),
            report,
            stop: None,
            builder,
        };
        client.store(&client.connector, None)?;
        Ok(client)
    }

    fn credentials(&self) -> anyhow::Result<AwsCredentialProvider> {
        if let Some(known) = self.credentials.borrow().as_ref() {
            return Ok(Arc::clone(known));
        }
        let provider: AwsCredentialProvider = if let Some(keys) =
            credentials::find(&self.settings, variable)?
        {
            Arc::new(StaticCredentialProvider::new(keys))
        } else {
            // Without keys, `object_store` asks the cloud's metadata service.
            let store = self.builder.clone().with_http_connector(self.connector.clone()).build()?;
            Arc::clone(store.credentials())
        };
        self.credentials.replace(Some(Arc::clone(&provider)));
        Ok(provider)
    }

    /// Builds the store of one attempt. Only as a default header does `md5` come under the signature.
    fn store(&self, connector: &Connector, md5: Option<&str>) -> anyhow::Result<AmazonS3> {
        let mut builder = self.builder.clone().with_credentials(self.credentials()?);
        if let Some(md5) = md5 {
            let mut headers = HeaderMap::new();
            headers.insert("content-md5", md5.try_into()?);
            builder =
                builder.with_client_options(ClientOptions::new().with_default_headers(headers));
        }
        Ok(builder.with_http_connector(connector.clone()).build()?)
    }

    /// Repeats `request` until it succeeds or fails for good. `action` completes the words "cannot …".
    pub(super) fn send<T>(
        &self,
        action: &str,
        time: RetryTime,
        request: impl AsyncFn(&S3Attempt) -> anyhow::Result<T>,
    ) -> Result<T, BucketError> {
        self.block_on(self.repeat(action, time, None, request))
    }

    /// Works like [`Self::send`], for several actions at the same time. Returns their results in their order.
    pub(super) fn send_all<T>(
        &self,
        requests: Vec<(String, impl AsyncFn(&S3Attempt) -> anyhow::Result<T>)>,
        time: RetryTime,
    ) -> Vec<Result<T, BucketError>> {
        let count = requests.len();
        let sent = requests
            .into_iter()
            .map(async |(action, request)| self.repeat(&action, time, None, request).await);
        let results = self.block_on(async { Ok(join_all(sent).await) });
        results.unwrap_or_else(|error| (0..count).map(|_| Err(error.clone())).collect())
    }

    /// Works like [`Self::send`], for a request that stores `body`. It carries the body's checksum as `Content-MD5`.
    /// Object Lock would also take the `x-amz-checksum` headers, but older stores refuse them.
    pub(super) fn put<T>(
        &self,
        action: &str,
        body: Vec<u8>,
        request: impl AsyncFn(&AmazonS3, PutPayload) -> object_store::Result<T>,
    ) -> Result<T, BucketError> {
        let md5 = self.sends_md5.get().then(|| BASE64_STANDARD.encode(Md5::digest(&body)));
        let body = PutPayload::from(body);
        let request =
            async move |attempt: &S3Attempt| Ok(request(&attempt.store, body.clone()).await?);
        match self.block_on(self.repeat(action, RetryTime::Long, md5.as_deref(), &request)) {
            Err(error) if md5.is_some() && error.may_refuse_md5() => {
                let stored = self.send(action, RetryTime::Long, request)?;
                tracing::warn!(%error, "the bucket takes uploads only without Content-MD5");
                self.sends_md5.set(false);
                Ok(stored)
            }
            result => result,
        }
    }

    async fn repeat<T>(
        &self,
        action: &str,
        time: RetryTime,
        md5: Option<&str>,
        request: impl AsyncFn(&S3Attempt) -> anyhow::Result<T>,
    ) -> Result<T, BucketError> {
        let mut retries = Retries::new(time, self.has_worked.get());
        let mut failing_since = None;
        loop {
            let connector = self.connector.for_attempt(retries.stall_timeout);
            let result = match self.store(&connector, md5) {
                Ok(store) => request(&S3Attempt { store, connector: connector.clone() }).await,
                Err(error) => Err(error),
            };
            let error = match result {
                Ok(answer) => {
                    self.has_worked.set(true);
                    return Ok(answer);
                }
                Err(error) => error,
            };
            // Without a failed exchange, the answer was garbled or the credentials were out of reach.
            let other = || BucketErrorKind::Transient.because(plain(&with_causes(&*error)));
            let BucketError { kind, message } = connector.failure().unwrap_or_else(other);
            let message = format!("cannot {action} at {}: {message}", self.server);
            let failing_for = failing_since.get_or_insert_with(Instant::now).elapsed();
            let Some(pause) = retries.after(kind, failing_for) else {
                return Err(kind.because(message));
            };
            (self.report)(&format!("{message}; retrying in {pause:?}"));
            self.credentials.take();
            sleep(pause).await;
        }
    }

    fn block_on<T>(
        &self,
        work: impl Future<Output = Result<T, BucketError>>,
    ) -> Result<T, BucketError> {
        let stopped = async {
            match self.stop.clone() {
                Some(mut stop) => while stop.changed().await.is_ok() {},
                None => future::pending().await,
            }
        };
        let runtime = tokio::runtime::Builder::new_current_thread().enable_time().build();
        let runtime =
            runtime.map_err(|error| BucketErrorKind::Transient.because(error.to_string()))?;
        runtime.block_on(async {
            tokio::select! {
                biased;
                () = stopped => Err(BucketErrorKind::Stopped.because("the region is stopping")),
                result = work => result,
            }
        })
    }
}
