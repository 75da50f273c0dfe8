//! Mounts a small file system for one region's directory, so that a test can fill it.
//!
//! Without the right to mount, or without btrfs tools, the check is skipped with a note on standard error.
//! Any other error fails the test.

use std::fs::{self, File};
use std::io::{self, Write as _};
use std::path::{Path, PathBuf};
use std::process::{Command, Output};

use rustix::io::Errno;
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
    /// Creates `directory` and mounts a tmpfs on it. Returns `None` if mounting is not allowed.
    pub(crate) fn mount(directory: &Path) -> Option<Self> {
        fs::create_dir(directory).unwrap();
        match mount("tmpfs", directory, "tmpfs", MountFlags::empty(), Some(SIZE)) {
            Ok(()) => Some(Self(directory.to_owned())),
            Err(error @ (Errno::PERM | Errno::ACCESS)) => skip(&format!("mounting: {error}")),
            Err(error) => panic!("{}: {error}", directory.display()),
        }
    }

    /// Mounts a btrfs image from beside the directory. Returns `None` without the permission or the tools.
    pub(crate) fn mount_btrfs(directory: &Path) -> Option<Self> {
        // Test the right to mount with a tmpfs first.
        drop(Self::mount(directory)?);
        let image = directory.with_extension("btrfs");
        File::create(&image).unwrap().set_len(BTRFS_BYTES).unwrap();
        match Command::new("mkfs.btrfs").arg("-q").arg(&image).output() {
            Err(error) if error.kind() == io::ErrorKind::NotFound => {
                return skip(&format!("mkfs.btrfs: {error}"));
            }
            made => assert_succeeded(&made.unwrap()),
        }
        let mounted =
            Command::new("mount").args(["-o", "loop"]).arg(&image).arg(directory).output();
        assert_succeeded(&mounted.unwrap());
        Some(Self(directory.to_owned()))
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

fn skip(reason: &str) -> Option<SmallDisk> {
    let message = format!("NOT CHECKED: no disk was filled up ({reason})\n");
    io::stderr().write_all(message.as_bytes()).unwrap();
    None
}

#[track_caller]
fn assert_succeeded(output: &Output) {
    assert!(output.status.success(), "{output:?}");
}
