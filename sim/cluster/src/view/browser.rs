//! Runs a browser without a window, if the machine has one, for pictures and tests of the page.
//! Nothing else needs it.

use std::io;
use std::path::{Path, PathBuf};
use std::process::{Command, Output};

/// The names of suitable browsers.
const NAMES: [&str; 4] = ["chromium", "chromium-browser", "google-chrome", "chrome"];
/// The size of a picture in pixels.
const SIZE: &str = "--window-size=1280,760";
/// The page is one local file, so the browser has no reason to use the network.
const OFFLINE: [&str; 6] = [
    "--no-first-run",
    "--disable-background-networking",
    "--disable-component-update",
    "--disable-sync",
    "--disable-quic",
    "--host-resolver-rules=MAP * ~NOTFOUND",
];

/// A suitable browser, if one is in the path.
pub fn browser() -> Option<PathBuf> {
    let path = std::env::var_os("PATH")?;
    std::env::split_paths(&path)
        .flat_map(|folder| NAMES.map(|name| folder.join(name)))
        .find(|file| file.is_file())
}

/// The elements of the page at `file` as text, after its scripts ran with `fragment` in the
/// address.
pub fn dump(browser: &Path, file: &Path, fragment: &str) -> io::Result<String> {
    let output = run(browser, file, fragment, &["--dump-dom"])?;
    Ok(String::from_utf8_lossy(&output.stdout).into_owned())
}

/// Writes a picture of the page as PNG.
pub fn picture(browser: &Path, file: &Path, fragment: &str, out: &Path) -> io::Result<()> {
    let screenshot = format!("--screenshot={}", out.display());
    let options = [
        screenshot.as_str(),
        "--hide-scrollbars",
        "--force-device-scale-factor=1",
    ];
    let output = run(browser, file, fragment, &options)?;
    if out.is_file() {
        return Ok(());
    }

    let stderr = String::from_utf8_lossy(&output.stderr);
    Err(io::Error::other(format!(
        "{} wrote no picture: {stderr}",
        browser.display()
    )))
}

fn run(browser: &Path, file: &Path, fragment: &str, what: &[&str]) -> io::Result<Output> {
    let file = std::path::absolute(file)?;
    Command::new(browser)
        // containers seldom allow a sandbox, and the page is our own
        .args([
            "--headless=new",
            "--no-sandbox",
            "--disable-gpu",
            "--virtual-time-budget=8000",
            SIZE,
        ])
        .args(OFFLINE)
        .args(what)
        .arg(format!("file://{}#{fragment}", file.display()))
        .output()
}
