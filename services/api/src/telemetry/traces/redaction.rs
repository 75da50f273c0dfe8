//! A span describes a request's URL without the names, keys and tokens in it.

const REDACTED: &str = "REDACTED";
/// The parameters whose values are numbers or fixed words.
const SHOWN: [&str; 8] =
    ["consistency", "wait_ms", "max_staleness_ms", "r", "w", "timeout_ms", "scope", "ttl_ms"];
/// The most parameters in a span. Each queued span holds its own copy.
const PARAMETERS_MAX: usize = 16;
/// A longer value is no number and no fixed word.
const VALUE_BYTES_MAX: usize = 20;

/// The path of a request to the route with this template.
pub(super) fn path(template: &str) -> String {
    let segments = template.split('/').map(|it| if it.starts_with('{') { REDACTED } else { it });
    segments.collect::<Vec<_>>().join("/")
}

pub(super) fn query(query: &str) -> String {
    let pairs = query.split('&').take(PARAMETERS_MAX).map(|pair| {
        let (name, value) = pair.split_once('=').unwrap_or((pair, ""));
        if SHOWN.contains(&name) && value.len() <= VALUE_BYTES_MAX {
            pair.to_owned()
        } else if crate::http::vocabulary::PARAMETERS.contains(&name) {
            format!("{name}={REDACTED}")
        } else {
            REDACTED.to_owned()
        }
    });
    pairs.collect::<Vec<_>>().join("&")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_query_shows_a_bounded_number_of_options_and_no_data() {
        assert_eq!(
            query("w=2&key=ann&session=t&ann"),
            "w=2&key=REDACTED&session=REDACTED&REDACTED"
        );
        assert_eq!(query(&format!("w={}", "9".repeat(VALUE_BYTES_MAX + 1))), "w=REDACTED");
        assert_eq!(query(&"r=1&".repeat(100)), ["r=1"; PARAMETERS_MAX].join("&"));
    }
}
