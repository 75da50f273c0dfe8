//! The prefix `/spaces/NAME` selects a request's space.
//!
//! Nothing is decoded or normalized. So `/spaces/eu/../v1/tables` is an unknown path in `eu`, and never one in `default`.

use actix_web::http::Uri;
use tombolo_replication::space::SpaceName;

use crate::http::route::SPACES;
use crate::problem::{Problem, excerpt};

/// Returns the space that `uri` names, and the URI without its prefix.
pub(super) fn split(uri: &Uri) -> Result<(SpaceName, Uri), Problem> {
    let unknown = || Problem::NoSuchRoute { escaped: None };
    let target = uri.path_and_query().and_then(|target| target.as_str().strip_prefix(SPACES));
    let target = target.ok_or_else(unknown)?;
    let (name, rest) = target.split_at(target.find(['/', '?']).unwrap_or(target.len()));
    let name = name.parse().map_err(|_| Problem::NoSuchSpace { name: excerpt(name) })?;
    // The receiver of a relayed request would obey a second prefix.
    if rest.starts_with(SPACES) {
        return Err(unknown());
    }
    let rest = if rest.starts_with('/') { rest.parse() } else { format!("/{rest}").parse() };
    let mut parts = uri.clone().into_parts();
    parts.path_and_query = Some(rest.map_err(|_| unknown())?);
    Ok((name, Uri::from_parts(parts).map_err(|_| unknown())?))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_one_exact_prefix_is_removed() {
        for (sent, expected) in [
            ("/spaces/eu/v1/tables?a=/b", "eu /v1/tables?a=/b"),
            ("https://host/spaces/eu/docs", "eu https://host/docs"),
            ("/spaces/eu", "eu /"),
            ("/spaces/eu?a=/v1/tables", "eu /?a=/v1/tables"),
            ("/spaces/eu//v1/tables", "eu //v1/tables"),
            ("/spaces/eu/../default/v1", "eu /../default/v1"),
            ("/spaces/default/spaces/eu/v1", "no_such_route"),
            ("/spaces/eu/spaces/default/v1", "no_such_route"),
            ("/spaces//v1/tables", "no_such_space"),
            ("/spaces/../v1/tables", "no_such_space"),
            ("/spaces/%64efault/v1", "no_such_space"),
            ("/spaces/eu%2Fv1/tables", "no_such_space"),
            ("/spaces/EU/v1", "no_such_space"),
        ] {
            let found = match split(&Uri::from_static(sent)) {
                Ok((name, uri)) => format!("{name} {uri}"),
                Err(problem) => problem.entry().code.to_owned(),
            };
            assert_eq!(found, expected, "{sent}");
        }
    }

    #[test]
    fn any_accepted_target_is_its_prefix_and_its_rest() {
        const PIECES: [&str; 11] =
            ["", "/", "eu", "default", "/spaces/", "..", "?", "%2F", "%", ";", "\\"];
        let mut targets = vec![SPACES.to_owned()];
        for _ in 0..4 {
            targets = targets
                .iter()
                .flat_map(|start| PIECES.map(|piece| format!("{start}{piece}")))
                .collect();
        }
        let mut accepted = 0;
        for sent in targets {
            let Ok((name, rest)) = split(&sent.parse().unwrap()) else { continue };
            let after = sent.strip_prefix(&format!("{SPACES}{name}")).unwrap();
            let slash = if after.is_empty() || after.starts_with('?') { "/" } else { "" };
            assert_eq!(rest.to_string(), format!("{slash}{after}"), "{sent}");
            assert!(split(&rest).is_err(), "{sent}");
            accepted += 1;
        }
        assert!(accepted > 500, "{accepted}");
    }
}
