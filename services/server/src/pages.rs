//! Serves the demo's pages, from `services/demo`, below `/demo` on each region's API listener.
//!
//! The files hold no data, so they need no token. A page defines its own table when it is first opened.

use std::str::FromStr;

use actix_web::HttpResponse;
use actix_web::http::{Method, header};
use actix_web::web::Bytes;
use anyhow::Context as _;
use futures_util::future::LocalBoxFuture;
use serde::Serialize;
use serde_json::json;
use tombolo_api::mount::{Mount, MountRequest};
use tombolo_settings::TlsMode;
use tombolo_settings::{Settings, places};

const HTML: &str = "text/html; charset=utf-8";
const SCRIPT: &str = "text/javascript; charset=utf-8";
const TEXT: &str = "text/plain; charset=utf-8";

/// Each file's path, media type and content.
const FILES: [(&str, &str, &[u8]); 12] = [
    ("/notes", HTML, include_bytes!("../../demo/notes.html")),
    ("/editor", HTML, include_bytes!("../../demo/editor.html")),
    ("/style.css", "text/css; charset=utf-8", include_bytes!("../../demo/style.css")),
    ("/logo.svg", "image/svg+xml", include_bytes!("../../console/assets/logo.svg")),
    ("/notes.js", SCRIPT, include_bytes!("../../demo/notes.js")),
    ("/editor.js", SCRIPT, include_bytes!("../../demo/editor.js")),
    ("/connection.js", SCRIPT, include_bytes!("../../demo/connection.js")),
    ("/dom.js", SCRIPT, include_bytes!("../../demo/dom.js")),
    ("/worker.js", SCRIPT, include_bytes!("../../demo/worker.js")),
    ("/libraries/notes.js", SCRIPT, include_bytes!("../../demo/vendor/notes.min.js")),
    ("/libraries/editor.js", SCRIPT, include_bytes!("../../demo/vendor/editor.min.js")),
    ("/libraries/LICENSES.txt", TEXT, include_bytes!("../../demo/vendor/LICENSES.txt")),
];

/// The content security policy, which the regions' origins complete. The editor's library writes inline styles.
const POLICY: &str = "default-src 'none'; script-src 'self'; style-src 'self' 'unsafe-inline'; \
    img-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'; connect-src 'self'";

/// A region that the pages offer. It parses from `NAME=API_PORT`.
#[derive(Clone, Debug, Serialize)]
pub struct PageRegion {
    name: &'static str,
    city: &'static str,
    port: u16,
}

impl FromStr for PageRegion {
    type Err = anyhow::Error;

    fn from_str(text: &str) -> anyhow::Result<Self> {
        let (name, port) = text.split_once('=').context("expected NAME=PORT")?;
        let place = places::find(name.parse()?).context("unknown region")?;
        Ok(Self { name: place.name, city: place.city, port: port.parse()? })
    }
}

#[derive(Clone, Debug)]
pub(crate) struct DemoPages {
    regions_json: Bytes,
    policy: String,
}

impl DemoPages {
    /// Lets the pages of all `regions` call this one. Returns `None` outside a demo, where `regions` is empty.
    pub(crate) fn enable(
        regions: &[PageRegion],
        settings: &mut Settings,
    ) -> anyhow::Result<Option<Self>> {
        if regions.is_empty() {
            return Ok(None);
        }
        let (http, ws) =
            if settings.tls.api == TlsMode::Off { ("http", "ws") } else { ("https", "wss") };
        let mut policy = vec![POLICY.to_owned()];
        for PageRegion { port, .. } in regions {
            for host in ["127.0.0.1", "localhost"] {
                let origin = format!("{http}://{host}:{port}");
                settings.http.cors_allow_origins.push(origin.parse()?);
                policy.extend([origin, format!("{ws}://{host}:{port}")]);
            }
        }
        let regions = json!({"here": settings.region.name.as_str(), "regions": regions});
        Ok(Some(Self { regions_json: regions.to_string().into(), policy: policy.join(" ") }))
    }

    fn get(&self, path: &str) -> HttpResponse {
        let (media_type, content) = match (path, FILES.iter().find(|file| file.0 == path)) {
            (_, Some(&(_, media_type, content))) => (media_type, Bytes::from_static(content)),
            ("/regions.json", _) => ("application/json", self.regions_json.clone()),
            ("" | "/", _) => {
                let location = (header::LOCATION, "/demo/notes");
                return HttpResponse::Found().insert_header(location).finish();
            }
            _ => {
                let text = "Page not found; open /demo/notes or /demo/editor\n";
                return HttpResponse::NotFound().content_type(TEXT).body(text);
            }
        };
        HttpResponse::Ok()
            .content_type(media_type)
            .insert_header((header::CONTENT_SECURITY_POLICY, self.policy.as_str()))
            .insert_header((header::X_CONTENT_TYPE_OPTIONS, "nosniff"))
            .insert_header((header::CACHE_CONTROL, "no-cache"))
            .body(content)
    }
}

impl Mount for DemoPages {
    fn prefix(&self) -> &'static str {
        "/demo"
    }

    fn answer<'a>(&'a self, request: &'a mut MountRequest<'_>) -> LocalBoxFuture<'a, HttpResponse> {
        Box::pin(std::future::ready(match *request.method() {
            Method::GET | Method::HEAD => self.get(request.path()),
            _ => HttpResponse::MethodNotAllowed()
                .insert_header((header::ALLOW, "GET, HEAD"))
                .finish(),
        }))
    }
}
