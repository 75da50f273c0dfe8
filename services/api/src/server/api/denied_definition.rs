//! An application checks its tables at every start, with a token that may not change them.
//!
//! Its definition is refused like any call without the right. But if the token may read the table's definition, the
//! refusal lists the differences. The client then knows whether anything had to change. This module changes nothing.

use tombolo_region::RequestError;

use super::{Api, RoutedCall};
use crate::data::tables;
use crate::http::route::{Route, Verb};
use crate::problem::{AccessRefusal, Problem};
use crate::request::ApiRequest;

impl Api {
    /// Adds the differences to `refusal`, if it denies the definition of a table that the caller may see.
    pub(super) async fn explain_denial(
        &self,
        request: &mut ApiRequest<'_>,
        RoutedCall { route, verb, .. }: RoutedCall,
        refusal: Problem,
    ) -> Problem {
        let error = match refusal {
            Problem::Request(error @ RequestError::Forbidden(_))
                if route == Route::Table && verb == Verb::Put && self.may_see_table(request) =>
            {
                error
            }
            refusal => return refusal,
        };
        // A region that lacks its data cannot compare, but another one can.
        if let Err(problem) = self.check_caught_up(route, Verb::Get) {
            self.record_refusal(request, Some(route.template()), AccessRefusal::Forbidden, &error);
            return problem;
        }
        let cx = self.cx();
        let comparison = match (request.name(), request.json(cx).await) {
            (Ok(name), Ok(text)) => tables::compare(cx, &name, &text),
            _ => None,
        };
        match comparison {
            Some(comparison) => Problem::Redefinition { error, comparison },
            None => Problem::Request(error),
        }
    }

    /// Returns true if the caller would be admitted to a `GET` of the path's table.
    fn may_see_table(&self, request: &ApiRequest<'_>) -> bool {
        let Some(principal) = &request.context.principal else { return false };
        let Some(rule) = Route::Table.rule(Verb::Get) else { return false };
        let space = self.cx().region.settings().space_name();
        request.name().is_ok_and(|name| rule.admit(principal, space, Some(&name)).is_ok())
    }
}
