//! Signing in leads back to the page that the browser asked for.
//!
//! The login's parameter `next` names that page. Anyone can write it into a link, so it is never used as it is:
//! the target is built again from a path of this console and from encoded parameters.

use askama::Template;

use crate::navigation::NavSection;
use crate::url::with_query;

/// The document for a browser without a session. It runs no script.
#[derive(Template)]
#[template(path = "login.html")]
pub(crate) struct LoginPage<'a> {
    pub(crate) region: &'a str,
    pub(crate) base: &'a str,
    /// The target of its form.
    pub(crate) action: String,
    pub(crate) message: Option<&'a str>,
    pub(crate) version: &'a str,
}

/// The page that `next` names in the `query` of a login, relative to `/console/`.
pub fn page_after_login(query: &str) -> Option<String> {
    let (_, next) = form_urlencoded::parse(query.as_bytes()).find(|(name, _)| name == "next")?;
    let (path, query) = next.split_once('?').unwrap_or((&next, ""));
    own_page(path, query)
}

/// The link to `path`, if that is a path of the console. It leaves out a token, which no page may show.
pub(crate) fn own_page(path: &str, query: &str) -> Option<String> {
    NavSection::of(path)?;
    if !path.bytes().all(|byte| matches!(byte, b'a'..=b'z' | b'-' | b'/')) {
        return None;
    }
    let pairs = form_urlencoded::parse(query.as_bytes()).filter(|(name, _)| name != "token");
    Some(pairs.fold(path.to_owned(), |link, (name, value)| with_query(&link, &[(&name, &value)])))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::url::encode;

    fn after(next: &str) -> Option<String> {
        page_after_login(&format!("next={}", encode(next)))
    }

    #[test]
    fn a_login_leads_to_the_page_with_its_parameters() {
        for page in ["map", "failover?table=orders", "items/item?table=t&key=a%2F%26%20b"] {
            assert_eq!(after(page).as_deref(), Some(page));
        }
        assert_eq!(after("links?token=s3cret&at=a\r\nb").as_deref(), Some("links?at=a%0D%0Ab"));
    }

    #[test]
    fn a_login_leads_nowhere_but_to_this_console() {
        for next in [
            "",
            "https://other.example/",
            "//other.example",
            "/\\other.example",
            "/console/tables",
            "../v1/tokens",
            "tables/../../v1/tokens",
            "tables/%2e%2e/%2e%2e/metrics",
            "tables/\\\\other.example",
            "javascript:alert(1)",
            "login",
            "events",
        ] {
            assert_eq!(after(next), None, "{next}");
        }
    }
}
