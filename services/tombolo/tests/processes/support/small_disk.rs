//! Mounts a small file system for one region's directory, so that a test can fill it.
//!
//! A test fails if the machine cannot mount its disk. Start its name with `on_tmpfs_` or `on_btrfs_`, so that
//! `ops/check` can leave it out there.

use std::fs::{self, File};
use std::io::{self, Write as _};
use std::path::{Path, PathBuf};
use std::process::Command;

use rustix::mount::{MountFlags, UnmountFlags, mount, unmount};

const SIZE: &std::ffi::CStr = c"size=64m";
const BTRFS_BYTES: u64 = 256 << 20;
/// The name of the file that fills the disk.
const BALLAST: &str = "ballast";
static PIECE: [u8; 64 << 10] = [0; 64 << 10];

/// A mounted file system. Dropping it unmounts it.
#[derive(Debug)]
pub(crate) struct SmallDisk(PathBuf);

impl SmallDisk {
    /// Creates `directory` and mounts a tmpfs on it.
    #[track_caller]
    pub(crate) fn mount(directory: &Path) -> Self {
        fs::create_dir(directory).unwrap();
        let mounted = mount("tmpfs", directory, "tmpfs", MountFlags::empty(), Some(SIZE));
        assert!(mounted.is_ok(), "this test needs the right to mount a tmpfs: {mounted:?}");
        Self(directory.to_owned())
    }

    /// Creates `directory` and mounts a btrfs image from beside it.
    #[track_caller]
    pub(crate) fn mount_btrfs(directory: &Path) -> Self {
        fs::create_dir(directory).unwrap();
        let image = directory.with_extension("btrfs");
        File::create(&image).unwrap().set_len(BTRFS_BYTES).unwrap();
        run(Command::new("mkfs.btrfs").arg("-q").arg(&image), "`mkfs.btrfs` of btrfs-progs");
        run(
            Command::new("mount").args(["-o", "loop"]).arg(&image).arg(directory),
            "the right to mount, a loop device and a kernel with btrfs",
        );
        Self(directory.to_owned())
    }

    /// Uses up all free space.
    pub(crate) fn fill(&self) {
        let ballast = File::options().create(true).append(true).open(self.0.join(BALLAST));
        let mut ballast = ballast.unwrap();
        let full = loop {
            // The last write may succeed in part.
            if let Err(error) = ballast.write_all(&PIECE) {
                break error;
            }
        };
        assert_eq!(full.kind(), io::ErrorKind::StorageFull);
    }

    /// Frees the space, if the disk was filled.
    pub(crate) fn free(&self) {
        match fs::remove_file(self.0.join(BALLAST)) {
            Err(error) if error.kind() != io::ErrorKind::NotFound => panic!("{error}"),
            _ => {}
        }
    }
}

impl Drop for SmallDisk {
    fn drop(&mut self) {
        // A lazy unmount keeps open files usable until they close.
        let unmounted = unmount(&self.0, UnmountFlags::DETACH);
        assert!(unmounted.is_ok() || std::thread::panicking(), "{unmounted:?}");
    }
}

/// Runs a command that must succeed. A failure names what is `needed` for it.
#[track_caller]
fn run(command: &mut Command, needed: &str) {
    let output = command.output();
    let has_succeeded = output.as_ref().is_ok_and(|output| output.status.success());
    assert!(has_succeeded, "this test needs {needed}: {output:?}");
}
