//! Finds the product's constants by name, so that a moved file changes no reference to them.

use super::arithmetic::evaluate;
use super::quantity::{duration, quantity};
use crate::Tree;
use crate::code::{code, is_word, line_of, without_tests};

/// The product's folders. Limits of tools, tests and the simulation are not listed.
const PRODUCT: [&str; 12] = [
    "shared/",
    "regions/settings/",
    "regions/memory/",
    "regions/tls/",
    "regions/functions/",
    "regions/text/",
    "regions/storage/",
    "regions/postgres/",
    "regions/actors/",
    "regions/region/",
    "regions/redis-executor/",
    "services/",
];

/// The longest chain of constants that refer to each other. It ends a circle of names.
const DEPTH_MAX: usize = 8;

/// One `const` item.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Constant<'a> {
    pub(super) file: &'a str,
    pub(super) line: usize,
    pub(super) name: String,
    /// The type of the enclosing `impl`, or an empty string.
    owner: String,
    is_duration: bool,
    expression: String,
}

/// All constants of the product, outside its tests.
#[derive(Debug)]
pub(super) struct Constants<'a>(Vec<Constant<'a>>);

impl<'a> Constants<'a> {
    pub(super) fn of(tree: &'a Tree) -> Self {
        let is_product = |path: &str| {
            PRODUCT.iter().any(|part| path.starts_with(part))
                && path.contains("/src/")
                && !path.ends_with("/tests.rs")
        };
        let mut found = Vec::new();
        for (file, text) in tree.texts_ending(".rs").filter(|(path, _)| is_product(path)) {
            let code = without_tests(&code(text));
            found.extend(code.match_indices("const ").filter_map(|(at, _)| read(file, &code, at)));
        }
        Self(found)
    }

    /// The constants that are limits: their names end in `_MAX`.
    pub(super) fn limits(&self) -> impl Iterator<Item = &Constant<'a>> {
        self.0.iter().filter(|constant| constant.name.ends_with("_MAX"))
    }

    /// Finds the one constant that `reference` names, such as `scan::LIMIT_MAX`.
    pub(super) fn find(&self, reference: &str) -> Result<&Constant<'a>, String> {
        match self.matching(reference)[..] {
            [constant] => Ok(constant),
            [] => Err(format!("there is no constant `{reference}`")),
            ref many => {
                let files = many.iter().map(|one| one.file).collect::<Vec<_>>().join(", ");
                Err(format!(
                    "`{reference}` is ambiguous ({files}): write `type_or_file::{reference}`"
                ))
            }
        }
    }

    /// The constant's value as the manual writes it.
    pub(super) fn written(&self, constant: &Constant<'_>) -> Result<String, String> {
        let Constant { name, expression, .. } = constant;
        match self.value(constant, DEPTH_MAX) {
            Some(ms) if constant.is_duration => Ok(duration(ms)),
            Some(value) => Ok(quantity(name, value)),
            None => Err(format!("cannot evaluate `{name}` = `{}`", expression.trim())),
        }
    }

    fn matching(&self, reference: &str) -> Vec<&Constant<'a>> {
        let mut parts = reference.rsplit("::");
        let name = parts.next().unwrap_or_default();
        let is_in = |constant: &Constant<'_>, place: &str| {
            constant.owner == place || constant.file.split(['/', '.']).any(|part| part == place)
        };
        let is_named = |constant: &&Constant<'_>| {
            constant.name == name && parts.clone().all(|place| is_in(constant, place))
        };
        self.0.iter().filter(is_named).collect()
    }

    /// A name in the expression means the constant of the same file, or else the only one of that name.
    fn value(&self, constant: &Constant<'_>, depth: usize) -> Option<i128> {
        let depth = depth.checked_sub(1)?;
        evaluate(&constant.expression, &|name| {
            let mut found = self.matching(&name.replace("Self", &constant.owner));
            if found.len() > 1 {
                found.retain(|other| other.file == constant.file);
            }
            let [only] = found[..] else { return None };
            self.value(only, depth)
        })
    }
}

/// Reads the `const NAME: TYPE = EXPRESSION;` that begins at byte `at`.
fn read<'a>(file: &'a str, code: &str, at: usize) -> Option<Constant<'a>> {
    let (name, rest) = code[at..].strip_prefix("const ")?.split_once(':')?;
    let (kind, rest) = rest.split_once('=')?;
    let outer = code[..at].lines().rfind(|line| line.starts_with(['i', '}']));
    let owner = outer.and_then(|line| line.strip_prefix("impl ")?.strip_suffix(" {"));
    name.chars().all(is_word).then(|| Constant {
        file,
        line: line_of(code, at),
        name: name.to_owned(),
        owner: owner.unwrap_or_default().to_owned(),
        is_duration: kind.trim() == "Duration",
        expression: rest.split(';').next().unwrap_or_default().to_owned(),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_type_a_file_or_a_folder_tells_equal_names_apart() {
        let key = "impl Key {\n    const BYTES_MAX: usize = 512;\n}\n\
                   impl Name {\n    const BYTES_MAX: usize = 2 * Key::BYTES_MAX;\n}\n\
                   const WAIT: Duration = Duration::from_secs(90);\nconst LOOP: u8 = LOOP;";
        let tree = Tree::sample([
            ("shared/x/src/key.rs", key),
            ("shared/y/src/page.rs", "const BYTES_MAX: usize = 4 << 20;"),
        ]);
        let constants = Constants::of(&tree);
        let written = |name| constants.find(name).and_then(|found| constants.written(found));
        assert_eq!(written("Key::BYTES_MAX").unwrap(), "512 bytes");
        assert_eq!(written("x::Name::BYTES_MAX").unwrap(), "1 KiB");
        assert_eq!(written("page::BYTES_MAX").unwrap(), "4 MiB");
        assert_eq!(written("WAIT").unwrap(), "90 s");
        assert!(written("key::BYTES_MAX").unwrap_err().contains("is ambiguous"));
        assert_eq!(written("Name::WAIT").unwrap_err(), "there is no constant `Name::WAIT`");
        assert_eq!(written("LOOP").unwrap_err(), "cannot evaluate `LOOP` = `LOOP`");
    }
}
