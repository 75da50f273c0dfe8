//! The result of a page or an action, before the layout is put around it.

use std::time::Duration;

use askama::Template;

use crate::error::Error;
pub(crate) use crate::navigation::NavSection;
use crate::notices::SuccessNotice;
use crate::url::encode;

pub(crate) type PageResult = Result<Rendered, Error>;

/// A handler's answer.
#[derive(Debug)]
pub(crate) enum Rendered {
    Page(PageContent),
    /// A part of a page, for htmx.
    Fragment(String),
    /// Data for charts.
    Json(serde_json::Value),
    /// A finished action: the browser goes to `target`, which shows `notice`.
    Done {
        target: String,
        notice: SuccessNotice,
    },
}

/// The content of a whole page.
#[derive(Debug, Default)]
pub(crate) struct PageContent {
    pub(crate) section: Option<NavSection>,
    pub(crate) title: String,
    pub(crate) html: String,
    /// The shortest time between two updates, if the page is live.
    pub(crate) refresh: Option<Duration>,
    /// Parameters that the updates get beside those of the request, each with a leading `&`.
    pub(crate) live_query: String,
    pub(crate) failure: Option<ShownError>,
    /// The status, if it is not 200.
    pub(crate) status: Option<u16>,
}

/// An error as a page shows it.
#[derive(Debug)]
pub(crate) struct ShownError {
    pub(crate) title: String,
    pub(crate) detail: String,
    pub(crate) code: Option<String>,
    pub(crate) caution: Option<&'static str>,
    pub(crate) remedy: Option<String>,
}

impl Rendered {
    pub(crate) fn page(
        section: NavSection,
        title: impl Into<String>,
        content: &impl Template,
    ) -> PageResult {
        let title = title.into();
        let html = content.render()?;
        Ok(Self::Page(PageContent {
            section: Some(section),
            title,
            html,
            ..PageContent::default()
        }))
    }

    pub(crate) fn fragment(content: &impl Template) -> PageResult {
        Ok(Self::Fragment(content.render()?))
    }

    /// Redirects to `target`, which is relative to `/console/`.
    pub(crate) fn done(target: impl Into<String>, notice: impl Into<String>) -> PageResult {
        Ok(Self::Done {
            target: target.into(),
            notice: SuccessNotice { text: notice.into(), warning: None },
        })
    }

    /// Works like [`Self::done`], and adds the `warnings` of the call's answer.
    pub(crate) fn done_with_warnings(target: &str, text: String, warnings: &[String]) -> Self {
        let warning = (!warnings.is_empty()).then(|| format!("Warning: {}.", warnings.join("; ")));
        Self::Done { target: target.into(), notice: SuccessNotice { text, warning } }
    }

    /// A page that shows only `error`, in the section of `path`.
    pub(crate) fn error(path: &str, error: &Error) -> Self {
        let section = NavSection::of(path);
        let title = section.map_or("Console", NavSection::name).to_owned();
        Self::Page(PageContent { section, title, ..PageContent::default() }).failed(error)
    }

    /// Keeps the page's `data-live` elements up to date.
    pub(crate) fn live(self) -> Self {
        self.live_every(Duration::ZERO)
    }

    /// Like [`Self::live`], for a page whose data changes rarely.
    pub(crate) fn live_every(mut self, interval: Duration) -> Self {
        if let Self::Page(page) = &mut self {
            page.refresh = Some(interval);
        }
        self
    }

    /// Like [`Self::live`], for a page whose updates continue from the position `since`.
    pub(crate) fn live_since(mut self, since: &str) -> Self {
        if let Self::Page(page) = &mut self {
            page.live_query = format!("&since={}", encode(since));
        }
        self.live()
    }

    /// Shows `form` again below an action's `error`, or the error alone if the form cannot be built.
    pub(crate) fn refused(form: PageResult, error: Error) -> PageResult {
        match form {
            Ok(view) => Ok(view.failed(&error)),
            Err(_) => Err(error),
        }
    }

    /// Shows `error` above the page, and answers with its status.
    pub(crate) fn failed(mut self, error: &Error) -> Self {
        if let Self::Page(page) = &mut self {
            page.failure = Some(ShownError {
                title: error.title().to_owned(),
                detail: error.to_string(),
                code: error.code().map(str::to_owned),
                caution: error.caution(),
                remedy: error.remedy().map(str::to_owned),
            });
        }
        self.with_status(Some(error.status()))
    }

    /// Answers with the status of an error that the page itself shows.
    pub(crate) fn with_status(mut self, status: Option<u16>) -> Self {
        if let Self::Page(page) = &mut self {
            page.status = status;
        }
        self
    }
}
