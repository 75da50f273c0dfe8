//! Percent-encoding for links and REST targets.

/// Encodes `text` as one path segment or query value.
pub(crate) fn encode(text: &str) -> String {
    // The form encoding writes a space as `+`, which is literal in a path.
    form_urlencoded::byte_serialize(text.as_bytes()).collect::<String>().replace('+', "%20")
}

/// Appends `pairs` to the query of `target`.
pub(crate) fn with_query(target: &str, pairs: &[(&str, &str)]) -> String {
    let mut url = target.to_owned();
    for (name, value) in pairs {
        url.push(if url.contains('?') { '&' } else { '?' });
        url.extend([&encode(name), "=", &encode(value)]);
    }
    url
}

/// The relative URL of `/console/`, as seen from the request path `path`.
pub(crate) fn base(path: &str) -> String {
    match path.strip_prefix("/console/") {
        Some(rest) => format!("./{}", "../".repeat(rest.matches('/').count())),
        None => "console/".to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_cannot_leave_their_place() {
        assert_eq!(encode("a b+c/ü?#"), "a%20b%2Bc%2F%C3%BC%3F%23");
        assert_eq!(with_query("items", &[("a", "&"), ("b", "")]), "items?a=%26&b=");
        assert_eq!(with_query("items?a=1", &[("b", "2")]), "items?a=1&b=2");
    }

    #[test]
    fn the_base_is_relative_at_every_depth() {
        let paths = ["/console", "/console/", "/console/map", "/console/links/pause"];
        assert_eq!(paths.map(base), ["console/", "./", "./", "./../"]);
    }
}
