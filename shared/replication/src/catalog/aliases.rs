//! Two tables have one name if both sides of a split consensus group have defined it.
//!
//! The larger id keeps the name, and every other table is served under an [`Alias`]. An agreed renaming would need a
//! working group and a new format, so aliases are derived from the tables and never stored. Equal catalogs thus have
//! equal aliases, in whichever order their changes arrived. The price is that an alias ends when the other table is
//! dropped.
//!
//! The catalog puts the alias into the definition that it hands out, so its readers need not know of aliases.

use std::sync::Arc;

use super::Catalog;
use crate::alias::Alias;
use crate::{TableDefinition, TableId, TableName};

impl Catalog {
    /// Returns true if `table` is neither dropped nor renamed, so that a write by its name still reaches it.
    pub fn serves(&self, table: &TableDefinition) -> bool {
        self.by_id(&table.id).is_some_and(|present| present.name == table.name)
    }

    /// Renames the tables that are affected when a table defined as `name` is added or removed.
    pub(super) fn assign_aliases(&mut self, name: &TableName) {
        if self.aliases.is_empty() && self.by_name.len() == self.tables.len() {
            return;
        }
        let mut affected = self.by_name.get(name).cloned().unwrap_or_default();
        if Alias::parse(name.as_str()).is_some() {
            // A defined name takes precedence over an alias.
            affected.extend(self.aliases.values());
        }
        for id in affected {
            self.rename(id);
        }
    }

    fn rename(&mut self, id: TableId) {
        let Ok(at) = self.position(&id) else { return };
        let table = &self.tables[at];
        self.aliases.remove(&table.name);
        let original = table.defined_name();
        let is_hidden = self.by_name.get(original).and_then(|ids| ids.last()) != Some(&id);
        let is_free =
            |name: &TableName| !self.by_name.contains_key(name) && !self.aliases.contains_key(name);
        let alias = if is_hidden { Alias::candidates(original, id).find(is_free) } else { None };
        let name = alias.as_ref().unwrap_or(original).clone();
        self.aliases.extend(alias.map(|alias| (alias, id)));
        if name != table.name {
            self.tables[at] = Arc::new(TableDefinition::clone(table).served_as(name));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::super::tests::{at, definition, of};
    use super::*;
    use crate::Consistency;

    /// Returns the name of the table with this sequence number, and asserts that the name leads to it.
    fn name(catalog: &Catalog, seq: u64) -> String {
        let table = catalog.by_id(&definition(seq, "a").id).unwrap();
        assert_eq!(catalog.by_name(table.name.as_str()), Some(table));
        table.name.to_string()
    }

    #[test]
    fn each_table_of_one_name_is_served_alike_in_any_order_of_arrival() {
        let catalog = of(&[(1, "a"), (2, "a"), (3, "a")]);
        assert_eq!(catalog, of(&[(3, "a"), (1, "a"), (2, "a")]));
        assert_eq!(catalog, of(&[]).joined(&at(0), &catalog, &at(3)));
        assert!(name(&catalog, 1).starts_with("a-") && name(&catalog, 2).starts_with("a-"));
        assert_eq!(name(&catalog, 3), "a");
        assert!(catalog.iter().all(|table| table.defined_name().as_str() == "a"));
        assert!(!catalog.serves(&definition(1, "a")) && catalog.serves(&definition(3, "a")));
    }

    #[test]
    fn the_table_that_remains_has_the_name() {
        for (dropped, left) in [(1, 2), (2, 1)] {
            let mut catalog = of(&[(1, "a"), (2, "a")]);
            assert!(catalog.remove(&definition(dropped, "a").id));
            assert_eq!(catalog, of(&[(left, "a")]));
        }
    }

    #[test]
    fn an_alias_gives_way_to_a_table_of_that_name() {
        let clash = of(&[(1, "a"), (2, "a")]);
        let alias = name(&clash, 1);
        let mut catalog = of(&[(1, "a"), (2, "a"), (3, &alias)]);
        assert_eq!(catalog, of(&[(3, &alias), (2, "a"), (1, "a")]));
        assert_eq!(name(&catalog, 3), alias);
        assert_ne!(name(&catalog, 1), alias);
        catalog.remove(&definition(3, "a").id);
        assert_eq!(catalog, clash);
    }

    #[test]
    fn a_redefined_table_keeps_its_alias() {
        let mut catalog = of(&[(1, "a"), (2, "a")]);
        let alias = name(&catalog, 1);
        let mut next = definition(1, "a");
        next.shape.consistency = Consistency::Session;
        catalog.redefine(&next);
        assert_eq!(catalog.by_name(&alias).unwrap().shape.consistency, Consistency::Session);
    }
}
