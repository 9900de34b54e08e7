//! Notices code that leaves the simulated world, so that its runs could differ.
//!
//! | the code uses | what happens |
//! | --- | --- |
//! | the clocks of std, or random numbers of the C library | madsim answers from the seed |
//! | a thread | madsim refuses it, and std panics |
//! | timers, sockets or tasks of tokio | tokio panics, since it has no runtime |
//! | a socket, or `thread::sleep` | with `replace-libc` on 64-bit Linux, a function here fails the run |
//! | anything else | `search.rs` compares two runs of a seed |

use std::cell::RefCell;
use std::sync::{Arc, OnceLock};

use milena_world::World;

/// The rule that an escape breaks.
pub(super) const RULE: &str = "escape";

/// The first escape of a run, for a thread that waits for it. The code may never return from there.
pub(super) type FirstEscape = Arc<OnceLock<&'static str>>;

thread_local! {
    /// The run of this thread, while that is of an application.
    static WATCHED: RefCell<Option<(World, FirstEscape)>> = const { RefCell::new(None) };
}

/// Watches this thread until it is dropped.
pub(super) struct Watch(());

/// Lets an escape on this thread fail `world`.
pub(super) fn watch(world: &World, first: &FirstEscape) -> Watch {
    WATCHED.set(Some((world.clone(), first.clone())));
    Watch(())
}

impl Drop for Watch {
    fn drop(&mut self) {
        WATCHED.set(None);
    }
}

/// The escape that has led to a panic with this message, if one has.
pub(super) fn behind_panic(message: &str) -> Option<String> {
    let is_in_std = message.contains("std/src/sys") && message.contains("thread");
    if is_in_std && message.contains("left: -1") {
        return Some(
            "the code starts a thread; use `Runtime::spawn` or `Runtime::blocking`".into(),
        );
    }

    let needs_tokio = message.contains("Tokio 1.x runtime");
    needs_tokio.then(|| format!("the code needs tokio's runtime; use `Runtime` instead: {message}"))
}

/// These take the place of the C library's functions in the whole program, as madsim's clocks do.
/// On other threads they only make the system call.
#[cfg(feature = "replace-libc")]
#[cfg(all(target_os = "linux", target_pointer_width = "64"))]
#[expect(unsafe_code, reason = "it replaces functions of the C library")]
mod c_library {
    use libc::{c_int, c_long, c_void, clockid_t, size_t, ssize_t, syscall, timespec};

    use super::{RULE, WATCHED};

    const SOCKET: &str = "the code uses a real socket; put a fake of its peer into the state of \
                          the simulation, or use `Runtime::network`";
    const SLEEP: &str = "the code sleeps in real time; use `Runtime::sleep`";

    /// Fails the run of this thread with `what`. False if the thread has none.
    fn report(what: &'static str) -> bool {
        let watched = WATCHED.try_with(|watched| watched.borrow().clone());
        let Ok(Some((world, first))) = watched else {
            return false;
        };

        first.get_or_init(|| what);
        world.fail(RULE, what);
        true
    }

    fn refuse() -> c_int {
        // SAFETY: the pointer is to the `errno` of this thread.
        unsafe { *libc::__errno_location() = libc::EPERM };
        -1
    }

    #[unsafe(no_mangle)]
    extern "C" fn socket(domain: c_int, kind: c_int, protocol: c_int) -> c_int {
        if report(SOCKET) {
            return refuse();
        }

        let [domain, kind, protocol] = [domain, kind, protocol].map(c_long::from);
        // SAFETY: the call takes no pointer.
        unsafe { syscall(libc::SYS_socket, domain, kind, protocol) as c_int }
    }

    /// For a connection that was opened before the run.
    #[unsafe(no_mangle)]
    unsafe extern "C" fn send(
        socket: c_int,
        bytes: *const c_void,
        length: size_t,
        flags: c_int,
    ) -> ssize_t {
        if report(SOCKET) {
            return refuse() as ssize_t;
        }

        let [socket, flags, no_address] = [socket, flags, 0].map(c_long::from);
        // SAFETY: the caller keeps the contract of send(2), which is sendto(2) without an address.
        unsafe {
            let call = libc::SYS_sendto;
            syscall(call, socket, bytes, length, flags, no_address, no_address) as ssize_t
        }
    }

    /// The thread sleeps all the same, or a loop around the call would take a whole core.
    #[unsafe(no_mangle)]
    unsafe extern "C" fn nanosleep(span: *const timespec, left: *mut timespec) -> c_int {
        report(SLEEP);

        // SAFETY: the caller keeps the contract of nanosleep(2).
        unsafe { syscall(libc::SYS_nanosleep, span, left) as c_int }
    }

    /// Unlike the others, it returns the number of its error.
    #[unsafe(no_mangle)]
    unsafe extern "C" fn clock_nanosleep(
        clock: clockid_t,
        flags: c_int,
        span: *const timespec,
        left: *mut timespec,
    ) -> c_int {
        report(SLEEP);

        let [clock, flags] = [clock, flags].map(c_long::from);
        // SAFETY: the caller keeps the contract of clock_nanosleep(2).
        unsafe {
            match syscall(libc::SYS_clock_nanosleep, clock, flags, span, left) {
                0 => 0,
                _ => *libc::__errno_location(),
            }
        }
    }
}
