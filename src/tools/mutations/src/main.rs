//! Prints the sites of the repository in the current folder, as JSON.

use std::path::Path;
use std::process::ExitCode;

fn main() -> ExitCode {
    match milena_mutations::list(Path::new(".")) {
        Ok(listing) => {
            println!("{listing}");
            ExitCode::SUCCESS
        }
        Err(problem) => {
            eprintln!("error: {problem}");
            ExitCode::FAILURE
        }
    }
}
