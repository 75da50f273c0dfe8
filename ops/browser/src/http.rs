//! One blocking HTTP client, for the regions and for the driver.

use std::sync::Arc;

use bytes::Bytes;
use thirtyfour::error::{WebDriverError, WebDriverResult};
use thirtyfour::session::http::{Body, HttpClient};
use ureq::Agent;
use ureq::http::{Request, Response};

use crate::wait::PATIENCE;

#[derive(Clone)]
pub(crate) struct Client(Agent);

impl Default for Client {
    fn default() -> Self {
        let config = Agent::config_builder().proxy(None).http_status_as_error(false);
        Self(config.timeout_global(Some(3 * PATIENCE)).build().into())
    }
}

impl Client {
    pub(crate) fn run(&self, request: Request<Body<'_>>) -> Result<Response<Bytes>, ureq::Error> {
        let response = match *request.body() {
            Body::Empty => self.0.run(request.map(|_| ())),
            Body::Json(json) => self.0.run(request.map(|_| json.to_string())),
        };
        let (head, mut body) = response?.into_parts();
        Ok(Response::from_parts(head, body.read_to_vec()?.into()))
    }
}

#[async_trait::async_trait]
impl HttpClient for Client {
    async fn send(&self, request: Request<Body<'_>>) -> WebDriverResult<Response<Bytes>> {
        self.run(request).map_err(|error| WebDriverError::HttpError(error.to_string()))
    }

    async fn new(&self) -> Arc<dyn HttpClient> {
        Arc::new(self.clone())
    }
}

/// Percent-encodes all but letters and digits.
pub fn encode(text: &str) -> String {
    let encode = |byte: u8| {
        if byte.is_ascii_alphanumeric() { char::from(byte).into() } else { format!("%{byte:02X}") }
    };
    text.bytes().map(encode).collect()
}
