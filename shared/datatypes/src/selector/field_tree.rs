//! A selector may name a hundred fields of a long value. Their paths form a tree, so that one pass finds them all.

use super::collation::characters;
use super::steps::{Metered, Steps};
use crate::json::parts;

/// The number of the value itself.
pub(super) const WHOLE: usize = 0;

/// The fields that a condition reads, by number.
pub(super) struct FieldTree(Vec<Children>);

/// The numbers of the fields directly below one, sorted by name and by position.
#[derive(Default)]
struct Children {
    members: Vec<(String, usize)>,
    elements: Vec<(usize, usize)>,
}

impl FieldTree {
    pub(super) fn new() -> Self {
        Self(vec![Children::default()])
    }

    pub(super) fn len(&self) -> usize {
        self.0.len()
    }

    /// Returns the names of the outermost fields.
    pub(super) fn names(&self) -> impl Iterator<Item = &str> {
        self.0[WHOLE].members.iter().map(|(name, _)| name.as_str())
    }

    /// Returns the number of the field `name` below `parent`, and adds it if it is new.
    pub(super) fn child(&mut self, parent: usize, name: String) -> usize {
        let new = self.0.len();
        let Children { members, elements } = &mut self.0[parent];
        let at = match members.binary_search_by(|(known, _)| known.cmp(&name)) {
            Ok(at) => return members[at].1,
            Err(at) => at,
        };
        if let Ok(position) = name.parse() {
            elements
                .insert(elements.partition_point(|(known, _)| *known < position), (position, new));
        }
        members.insert(at, (name, new));
        self.0.push(Children::default());
        new
    }

    /// Notes in `found` that `field` has `value`, and finds the fields below it.
    pub(super) fn find<'v>(
        &self,
        field: usize,
        value: &'v str,
        found: &mut [Option<&'v str>],
        steps: &mut Steps,
    ) -> Metered<'static, ()> {
        found[field] = Some(value);
        let Children { members, elements } = &self.0[field];
        match value.as_bytes().first() {
            Some(b'{') => {
                let mut parts = parts(&value[1..]);
                let mut missing = members.len();
                while missing > 0
                    && let (Some(quoted), Some(member)) = (parts.next(), parts.next())
                {
                    steps.read(member.len())?;
                    let name = characters(quoted, steps)?;
                    if let Ok(at) = members.binary_search_by(|(known, _)| known.as_str().cmp(&name))
                    {
                        self.find(members[at].1, member, found, steps)?;
                        missing -= 1;
                    }
                }
            }
            Some(b'[') => {
                let mut wanted = elements.iter().peekable();
                let mut parts = parts(&value[1..]).enumerate();
                while wanted.peek().is_some()
                    && let Some((position, element)) = parts.next()
                {
                    steps.read(element.len())?;
                    // Both `1` and `01` name the second element.
                    while let Some((_, child)) = wanted.next_if(|(known, _)| *known == position) {
                        self.find(*child, element, found, steps)?;
                    }
                }
            }
            _ => {}
        }
        Ok(())
    }
}
