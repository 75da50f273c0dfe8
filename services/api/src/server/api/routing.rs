//! This module finds the call that a request makes, or explains why there is no such call.

use super::RoutedCall;
use crate::http::route::{self, ListenerKind, PATH_BYTES_MAX, Route, Verb};
use crate::problem::Problem;
use crate::request::ApiRequest;

pub(super) fn find_call(request: &ApiRequest<'_>) -> Result<RoutedCall, Problem> {
    let path = request.uri.path();
    if path.len() > PATH_BYTES_MAX {
        return Err(Problem::PathTooLong { bytes_max: PATH_BYTES_MAX });
    }
    let verb = Verb::from_method(request.method);
    let Some(route) = request.route() else {
        return Err(match Route::parse(path, ListenerKind::Admin) {
            Some(route) if !request.listener.serves(route) => {
                Problem::AdminPath { path: path.to_owned() }
            }
            _ => Problem::NoSuchRoute { escaped: route::escaped(path, verb) },
        });
    };
    if let Some(verb) = verb
        && let Some(rule) = route.rule(verb)
    {
        return Ok(RoutedCall { route, verb, rule });
    }
    let problem = Problem::MethodNotAllowed {
        method: request.method.clone(),
        allow: route.allow(),
        escaped: route::escaped(path, verb),
    };
    Err(match (route, verb) {
        (Route::Tables, Some(Verb::Post)) => {
            problem.advised("Define a table with a PUT of its own path, which ends in its name.")
        }
        _ => problem,
    })
}
