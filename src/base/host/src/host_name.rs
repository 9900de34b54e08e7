//! The fully qualified name of this machine, as printed by `hostname --fqdn`.

use std::ffi::CStr;
use std::io;
use std::ptr;

/// Asks the system's resolver for the canonical host name. Blocks. Fails if the name has no
/// address.
pub(crate) fn canonical() -> io::Result<String> {
    let own = rustix::system::uname().nodename().to_owned();
    let shown = own.to_string_lossy();
    canonical_of(&own).map_err(|error| {
        io::Error::new(
            error.kind(),
            format!("this machine's host name {shown:?} has no address: {error}"),
        )
    })
}

#[expect(
    unsafe_code,
    reason = "the standard library does not return the canonical name"
)]
fn canonical_of(name: &CStr) -> io::Result<String> {
    // SAFETY: getaddrinfo(3) requires that all unused fields are zero.
    let mut hints: libc::addrinfo = unsafe { std::mem::zeroed() };
    hints.ai_flags = libc::AI_CANONNAME;
    hints.ai_socktype = libc::SOCK_STREAM;
    let mut found: *mut libc::addrinfo = ptr::null_mut();

    // SAFETY: `name` ends with a zero byte, and `hints` and `found` outlive the call.
    let code = unsafe { libc::getaddrinfo(name.as_ptr(), ptr::null(), &hints, &mut found) };
    if code != 0 {
        // SAFETY: the text is static.
        let reason = unsafe { CStr::from_ptr(libc::gai_strerror(code)) };
        return Err(io::Error::new(
            io::ErrorKind::NotFound,
            reason.to_string_lossy().into_owned(),
        ));
    }

    // SAFETY: after a success `found` is a list of at least one entry, whose first has the
    // canonical name; the name is copied before the list is freed, once.
    let canonical = unsafe {
        let first = (*found).ai_canonname;
        let canonical =
            (!first.is_null()).then(|| CStr::from_ptr(first).to_string_lossy().into_owned());
        libc::freeaddrinfo(found);
        canonical
    };
    Ok(canonical.unwrap_or_else(|| name.to_string_lossy().into_owned()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_are_made_canonical_and_unknown_ones_fail() {
        assert_eq!(canonical_of(c"localhost").unwrap(), "localhost");
        assert_eq!(canonical_of(c"127.0.0.1").unwrap(), "127.0.0.1");
        assert!(canonical_of(c"").is_err());
    }
}
