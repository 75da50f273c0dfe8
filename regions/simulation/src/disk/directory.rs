//! Each folder has live and durable entries.

use std::{collections::BTreeMap, io};

use crate::Random;

/// Maps file names to inodes.
type Names = BTreeMap<String, u64>;

#[derive(Clone, Debug)]
enum UnsyncedName {
    Link { name: String, inode: u64 },
    Unlink { name: String },
    Rename { from: String, to: String },
}

/// The live and durable entries of a folder, and its unsynced changes.
#[derive(Clone, Debug, Default)]
pub(super) struct Directory {
    live: Names,
    durable: Names,
    unsynced: Vec<UnsyncedName>,
}

impl Directory {
    pub(super) fn find(&self, name: &str) -> io::Result<u64> {
        self.live.get(name).copied().ok_or_else(|| io::ErrorKind::NotFound.into())
    }

    pub(super) fn names(&self) -> Vec<String> {
        self.live.keys().cloned().collect()
    }

    /// Returns the linked inodes.
    pub(super) fn inodes(&self) -> impl Iterator<Item = u64> {
        self.live.values().copied()
    }

    pub(super) fn link(&mut self, name: &str, inode: u64) -> io::Result<()> {
        if self.live.contains_key(name) {
            return Err(io::ErrorKind::AlreadyExists.into());
        }
        self.change(UnsyncedName::Link { name: name.to_owned(), inode });
        Ok(())
    }

    pub(super) fn unlink(&mut self, name: &str) -> io::Result<()> {
        self.find(name)?;
        self.change(UnsyncedName::Unlink { name: name.to_owned() });
        Ok(())
    }

    pub(super) fn rename(&mut self, from: &str, to: &str) -> io::Result<()> {
        self.find(from)?;
        self.change(UnsyncedName::Rename { from: from.to_owned(), to: to.to_owned() });
        Ok(())
    }

    pub(super) fn sync(&mut self) {
        self.durable.clone_from(&self.live);
        self.unsynced.clear();
    }

    /// Keeps a prefix of the unsynced changes half the time, like a journaling file system. Otherwise keeps
    /// or loses each independently.
    pub(super) fn power_cut(&mut self, random: &mut Random) {
        let count = self.unsynced.len() as u64;
        let in_order = random.one_in(2);
        let reached = random.below(count + 1);
        for (index, change) in (0..).zip(std::mem::take(&mut self.unsynced)) {
            if if in_order { index < reached } else { random.one_in(2) } {
                apply(&mut self.durable, change);
            }
        }
        self.live.clone_from(&self.durable);
    }

    fn change(&mut self, change: UnsyncedName) {
        apply(&mut self.live, change.clone());
        self.unsynced.push(change);
    }
}

/// Applies a change. A rename does nothing if its source was lost with an earlier change.
fn apply(names: &mut Names, change: UnsyncedName) {
    match change {
        UnsyncedName::Link { name, inode } => {
            names.insert(name, inode);
        }
        UnsyncedName::Unlink { name } => {
            names.remove(&name);
        }
        UnsyncedName::Rename { from, to } => {
            if let Some(inode) = names.remove(&from) {
                names.insert(to, inode);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    fn outcomes(directory: &Directory) -> BTreeSet<Vec<String>> {
        (0..200)
            .map(|seed| {
                let mut directory = directory.clone();
                directory.power_cut(&mut Random::new(seed));
                directory.names()
            })
            .collect()
    }

    fn sets<const N: usize>(sets: [&[&str]; N]) -> BTreeSet<Vec<String>> {
        sets.iter().map(|set| set.iter().map(ToString::to_string).collect()).collect()
    }

    #[test]
    fn unsynced_names_may_be_there_or_not_each_by_itself() {
        let mut directory = Directory::default();
        directory.link("a", 1).unwrap();
        directory.link("b", 2).unwrap();
        assert_eq!(outcomes(&directory), sets([&[], &["a"], &["b"], &["a", "b"]]));
    }

    #[test]
    fn a_rename_leaves_the_old_name_or_the_new_but_never_both() {
        let mut directory = Directory::default();
        directory.link("a", 1).unwrap();
        directory.sync();
        directory.rename("a", "b").unwrap();
        assert_eq!(outcomes(&directory), sets([&["a"], &["b"]]));
    }

    #[test]
    fn synced_names_stay_and_synced_removals_stay_away() {
        let mut directory = Directory::default();
        directory.link("a", 1).unwrap();
        directory.link("b", 2).unwrap();
        directory.unlink("a").unwrap();
        directory.sync();
        assert_eq!(outcomes(&directory), sets([&["b"]]));
    }
}
