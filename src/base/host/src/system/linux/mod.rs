//! The calls that only Linux has.

mod procfs;
mod syncfs;

use std::fs::File;
use std::io::{self, IoSliceMut};
use std::ops::Range;
use std::os::fd::{AsRawFd, BorrowedFd};
use std::path::Path;
use std::sync::{Arc, OnceLock};

use rustix::fs::{
    FallocateFlags, Mode, OFlags, PROC_SUPER_MAGIC, fallocate, fcntl_getfl, fcntl_setfl, fdatasync,
    fstatfs, fstatvfs, ioctl_getflags, sendfile, statfs,
};
use rustix::io::{Errno, ReadWriteFlags, preadv2, retry_on_intr};
use rustix::rand::{GetRandomFlags, getrandom};

use super::{ProcessUsage, System, WholeFileSystem};

/// From `fcntl.h`. The `libc` crate lacks it.
const F_SETSIG: libc::c_int = 10;
/// `FS_EXTENT_FL`, which only files of ext4 have.
const EXT4_EXTENTS: u32 = 0x8_0000;

const HUGE_PAGE: usize = 2 << 20;
/// The last twentieth of a disk and this many bytes are not reserved, because other files may need them sooner.
const UNRESERVED_BYTES: u64 = 64 << 20;

pub(super) struct Linux;

/// Whether this process uses [`Linux`].
pub(super) fn is_selected() -> bool {
    static IS_SELECTED: OnceLock<bool> = OnceLock::new();
    *IS_SELECTED
        .get_or_init(|| std::env::var_os("MILENA_PORTABLE").is_none_or(|value| value != "1"))
}

/// Whether `file` is one of `/proc`, wherever that is mounted.
pub(crate) fn is_in_procfs(file: &File) -> io::Result<bool> {
    Ok(fstatfs(file)?.f_type == PROC_SUPER_MAGIC)
}

impl System for Linux {
    fn sync_data(&self, file: &File) -> io::Result<()> {
        Ok(fdatasync(file)?)
    }

    fn read_cached(&self, file: &File, offset: u64, buffer: &mut [u8]) -> Result<usize, Errno> {
        let mut buffers = [IoSliceMut::new(buffer)];
        preadv2(file, &mut buffers, offset, ReadWriteFlags::NOWAIT)
    }

    fn reserve(&self, file: &File, range: Range<u64>) -> io::Result<()> {
        if !is_written_in_place(file) {
            return Err(io::ErrorKind::Unsupported.into());
        }

        let len = range.end - range.start;
        let stat = fstatvfs(file)?;
        let spare_blocks = stat.f_bavail.saturating_sub(stat.f_blocks / 20);
        if spare_blocks.saturating_mul(stat.f_frsize) < len + UNRESERVED_BYTES {
            return Err(io::ErrorKind::StorageFull.into());
        }

        // After `cp -a` on XFS, the file shares its blocks with the copy, and writing one needs space.
        let mut flags = FallocateFlags::KEEP_SIZE;
        if fstatfs(file).is_ok_and(|stat| name_of(&stat) == Some("xfs")) {
            flags |= FallocateFlags::UNSHARE_RANGE;
        }
        Ok(fallocate(file, flags, range.start, len)?)
    }

    fn open_uncached(&self, file: &File) -> Option<File> {
        if !is_written_in_place(file) {
            return None;
        }

        // This finds the file even after a rename.
        let path = format!("/proc/self/fd/{}", file.as_raw_fd());
        let flags = OFlags::WRONLY | OFlags::DIRECT | OFlags::CLOEXEC;
        Some(rustix::fs::open(path, flags, Mode::empty()).ok()?.into())
    }

    #[expect(
        unsafe_code,
        reason = "an allocator may return memory that has small pages already"
    )]
    fn huge_page(&self) -> io::Result<&'static mut [u8]> {
        let access = libc::PROT_READ | libc::PROT_WRITE;
        let flags = libc::MAP_PRIVATE | libc::MAP_ANONYMOUS;

        // SAFETY: the mapping is new, zeroed and never unmapped. It has twice the size, so it contains
        // an aligned page.
        unsafe {
            let mapped = libc::mmap(std::ptr::null_mut(), 2 * HUGE_PAGE, access, flags, -1, 0);
            if mapped == libc::MAP_FAILED {
                return Err(io::Error::last_os_error());
            }

            let page = mapped.map_addr(|address| address.next_multiple_of(HUGE_PAGE));
            libc::madvise(page, HUGE_PAGE, libc::MADV_HUGEPAGE);
            Ok(std::slice::from_raw_parts_mut(page.cast(), HUGE_PAGE))
        }
    }

    #[expect(unsafe_code, reason = "rustix does not support leases")]
    fn is_open_only_here(&self, file: &File) -> bool {
        // SAFETY: the descriptor stays open while `file` is borrowed, and no memory is passed.
        let set = |command, value: libc::c_int| unsafe {
            libc::fcntl(file.as_raw_fd(), command, value) == 0
        };

        // Only a file's last descriptor gets this lease. Whoever opens the file during a lease causes
        // a signal, and the default one would end the process.
        set(F_SETSIG, libc::SIGURG)
            && set(libc::F_SETLEASE, libc::F_WRLCK)
            && set(libc::F_SETLEASE, libc::F_UNLCK)
    }

    #[expect(unsafe_code, reason = "std does not tell the size of a page")]
    fn cached_piece_bytes_max(&self) -> Option<u64> {
        // SAFETY: no memory is passed.
        let page = u64::try_from(unsafe { libc::sysconf(libc::_SC_PAGESIZE) }).ok()?;

        // That is a huge page, usually 2 MiB.
        let entries_per_table = page / size_of::<u64>() as u64;
        Some(entries_per_table * page)
    }

    fn whole_file_system(&self, directory: &Path) -> Option<Arc<dyn WholeFileSystem>> {
        let whole = syncfs::Whole::open(directory).ok().flatten()?;
        Some(Arc::new(whole))
    }

    fn file_system_name(&self, directory: &Path) -> Option<&'static str> {
        name_of(&statfs(directory).ok()?)
    }

    fn lookup_access(&self) -> OFlags {
        // It needs no right to list a directory, only the right to pass through it.
        OFlags::PATH
    }

    fn send_file(
        &self,
        socket: BorrowedFd<'_>,
        file: &File,
        mut offset: u64,
        len: usize,
    ) -> Result<usize, Errno> {
        sendfile(socket, file, Some(&mut offset), len)
    }

    fn reset(&self, socket: BorrowedFd<'_>) -> Result<(), Errno> {
        // This dissolves the association. It fails only if the connection has already ended.
        rustix::net::connect_unspec(socket)
    }

    fn random(&self) -> io::Result<[u8; 8]> {
        let mut bytes = [0; 8];
        let mut filled = 0;
        while filled < bytes.len() {
            filled += retry_on_intr(|| getrandom(&mut bytes[filled..], GetRandomFlags::empty()))?;
        }
        Ok(bytes)
    }

    fn keep_access_time(&self, file: &File) {
        // Only the owner of the file may ask for that.
        let _ = fcntl_getfl(file).and_then(|flags| fcntl_setfl(file, flags | OFlags::NOATIME));
    }

    fn usage(&self) -> ProcessUsage {
        procfs::usage()
    }
}

fn name_of(stat: &rustix::fs::StatFs) -> Option<&'static str> {
    // The width of this field depends on the platform. Its values have 32 bits.
    let magic = stat.f_type as u32;
    Some(match magic {
        0xef53 => "ext4",
        0x5846_5342 => "xfs",
        0x9123_683e => "btrfs",
        0x2fc1_2fc1 => "zfs",
        0x0102_1994 => "tmpfs",
        0x8584_58f6 => "ramfs",
        0x794c_7630 => "overlay",
        0x6969 => "nfs",
        0xff53_4d42 | 0xfe53_4d42 => "smb",
        0x0102_1997 => "9p",
        0x6573_5546 => "fuse",
        _ => return None,
    })
}

/// Whether `file` is on a file system that overwrites its blocks. One that copies on write, such as
/// ZFS or btrfs, needs new space for each write, whatever was allocated before.
fn is_written_in_place(file: &File) -> bool {
    let name = fstatfs(file).ok().and_then(|stat| name_of(&stat));
    match name {
        Some("ext4" | "xfs" | "tmpfs") => true,
        // It hides the file system below it, but passes on the flags of a file.
        Some("overlay") => ioctl_getflags(file).is_ok_and(|flags| flags.bits() & EXT4_EXTENTS != 0),
        _ => false,
    }
}

/// Calls sync_file_range(2) for the whole file.
#[expect(unsafe_code, reason = "rustix does not support this system call")]
fn sync_range(file: &File, flags: libc::c_uint) -> io::Result<()> {
    let fd = file.as_raw_fd();
    // SAFETY: the descriptor stays open while `file` is borrowed, and no memory is passed.
    match unsafe { libc::sync_file_range(fd, 0, 0, flags) } {
        0 => Ok(()),
        _ => Err(io::Error::last_os_error()),
    }
}
