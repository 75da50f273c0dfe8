"""Tells Schemathesis of the one answer that the OpenAPI documents give for all calls at once."""

import urllib.parse

import schemathesis

PATH_BYTES_MAX = 8192


@schemathesis.hook
def filter_failure(_context, _failure, _case, response):
    """Keeps every failure, except for a 414 to a path that is too long."""
    path = urllib.parse.urlsplit(response.request.url).path
    return not (response.status_code == 414 and len(path) > PATH_BYTES_MAX)
