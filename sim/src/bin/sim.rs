//! The simulator's command line.

use std::process::ExitCode;

use milena_world::Counting;
use mimalloc::MiMalloc;

/// A run allocates about a million times on its own thread. The system's allocator would take a
/// tenth of its time.
#[global_allocator]
static ALLOCATOR: Counting<MiMalloc> = Counting::new(MiMalloc);

fn main() -> ExitCode {
    // A panic of the simulated product is a result, which is caught, saved and shrunk. This is no
    // compile error, so that the whole workspace can be built with the profile of `milena`.
    if cfg!(panic = "abort") {
        eprintln!(
            "error: this simulator was built with `panic = \"abort\"` and cannot catch panics; \
             use `cargo sim` or `cargo campaign`"
        );
        return ExitCode::FAILURE;
    }

    milena_sim::command::main()
}
