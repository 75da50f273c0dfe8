//! Every request is matched against templates such as `/v1/links/{peer}/pause`, so a match must be cheap.
//!
//! The compiler splits each template at its variables, here into `/v1/links/`, the peer and `/pause`. A match
//! compares the fixed parts, and borrows the values from the path.

/// The most variables in one template.
const VARIABLE_SLOTS: usize = 2;

/// The encoded values of a path's variables, in the template's order.
pub(super) type PathValues<'a> = [&'a str; VARIABLE_SLOTS];

/// The meaning of a variable in a path. Its value is one segment, which may be empty.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Variable {
    Table,
    Key,
    Index,
    Resolver,
    Conflict,
    Token,
    Peer,
    Member,
    Space,
    /// A page of the console. This variable alone takes the rest of the path, with its slashes.
    Page,
}

#[derive(Clone, Copy, Debug)]
pub(super) struct Template {
    pub(super) text: &'static str,
    /// The fixed text before the first variable.
    prefix: &'static str,
    slots: [Option<VariableSlot>; VARIABLE_SLOTS],
}

#[derive(Clone, Copy, Debug)]
struct VariableSlot {
    variable: Variable,
    /// The fixed text up to the next variable or the end.
    suffix: &'static str,
}

impl Variable {
    /// Identifies a variable by its name. `{name}` and `{id}` also need the fixed text before them.
    #[expect(clippy::panic, reason = "it runs at compile time")]
    const fn named(before: &str, name: &str) -> Self {
        match (before.as_bytes(), name.as_bytes()) {
            (_, b"table") => Self::Table,
            (_, b"key") => Self::Key,
            (b"/indexes/", b"name") => Self::Index,
            (b"/v1/resolvers/", b"name") => Self::Resolver,
            (b"/v1/spaces/", b"name") => Self::Space,
            (b"/v1/conflicts/", b"id") => Self::Conflict,
            (b"/v1/tokens/", b"id") => Self::Token,
            (_, b"peer") => Self::Peer,
            (_, b"region") => Self::Member,
            (_, b"page") => Self::Page,
            _ => panic!("a template has an unknown variable; add it to `Variable`"),
        }
    }

    /// Returns the length of the variable's value, with which `rest` begins.
    fn value_len(self, rest: &str) -> usize {
        match self {
            Self::Page => rest.len(),
            _ => rest.find('/').unwrap_or(rest.len()),
        }
    }
}

impl Template {
    pub(super) const fn parse(text: &'static str) -> Self {
        let (prefix, mut rest) = split_once(text, b'{');
        let mut slots = [None; VARIABLE_SLOTS];
        let mut count = 0;
        let mut before = prefix;
        while !rest.is_empty() {
            let (name, after_name) = split_once(rest, b'}');
            let (suffix, after_suffix) = split_once(after_name, b'{');
            slots[count] = Some(VariableSlot { variable: Variable::named(before, name), suffix });
            count += 1;
            before = suffix;
            rest = after_suffix;
        }
        Self { text, prefix, slots }
    }

    pub(super) fn variables(&self) -> impl Iterator<Item = Variable> {
        self.slots.iter().map_while(Option::as_ref).map(|slot| slot.variable)
    }

    /// Returns the values of the variables if the whole of `path` matches.
    pub(super) fn capture<'a>(&self, path: &'a str) -> Option<PathValues<'a>> {
        let mut rest = path.strip_prefix(self.prefix)?;
        let mut values = PathValues::default();
        for (index, slot) in self.slots.iter().enumerate() {
            let Some(slot) = slot else { break };
            let (value, after_value) = rest.split_at(slot.variable.value_len(rest));
            values[index] = value;
            rest = after_value.strip_prefix(slot.suffix)?;
        }
        rest.is_empty().then_some(values)
    }
}

/// Returns the text before and after the first `delimiter`. Without one, the second part is empty.
const fn split_once(text: &str, delimiter: u8) -> (&str, &str) {
    let mut at = 0;
    while at < text.len() {
        if text.as_bytes()[at] == delimiter {
            return (text.split_at(at).0, text.split_at(at + 1).1);
        }
        at += 1;
    }
    (text, "")
}
