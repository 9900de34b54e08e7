//! `cargo xtask dist`: compiles the programs for each platform, or takes finished ones, and packs
//! them. The same commit, compilers and system packages give the same bytes.

mod binary;
mod build;
mod debian;
mod image;
mod image_system;
#[cfg(test)]
mod install_tests;
mod licenses;
mod npm;
mod options;
mod platform;
mod programs;
mod system;
mod tools;
mod tree;
mod wheel;
mod zip;

use std::path::Path;

use build::{Build, VERSION, source_time};
use image::Image;
use options::{Kind, Options};
use platform::System;
use programs::Programs;
use system::{empty_directory, names_in, output, read, write};
use tree::{Tree, gzip, sha256};

/// Each shell with the place of its completion script below `usr/share`.
const COMPLETIONS: [(&str, &str); 3] = [
    ("bash", "bash-completion/completions/milena"),
    ("fish", "fish/vendor_completions.d/milena.fish"),
    ("zsh", "zsh/vendor-completions/_milena"),
];

/// What has been packed so far.
#[derive(Default)]
struct Packages {
    /// Names and contents.
    files: Vec<(String, Vec<u8>)>,
    images: Vec<Image>,
}

/// Writes the packages and their checksums to `target/dist`.
pub fn run(root: &Path, arguments: &[&str]) -> Result<(), String> {
    let options = Options::parse(arguments)?;
    let time = source_time(root)?;

    // A missing tool should not show only after the long build for another platform.
    for source in &options.sources {
        if source.prebuilt.is_none() {
            binary::check_tools(source.platform)?;
        }
    }

    let mut packages = Packages::default();
    for source in &options.sources {
        let build = Build::new(root, source.platform)?;
        let programs = match &source.prebuilt {
            Some(directory) => Programs::find(source.platform, directory)?,
            None => Programs::compile(&build)?,
        };
        pack_platform(&build, &programs, &options, &mut packages)?;
    }

    let Packages { mut files, images } = packages;
    if images.len() > 1 {
        let together = image::pack_together(&images, time);
        files.push((format!("milena-{VERSION}-linux.oci.tar"), together));
    }
    if options.wants(Kind::Npm) {
        files.push(npm::pack_code(root, time)?);
    }
    if options.wants(Kind::Chart) {
        files.push((format!("milena-{VERSION}-chart.tgz"), chart(root, time)?));
    }

    if files.is_empty() {
        return Err("these kinds of packages exist only for Linux".to_owned());
    }
    write_with_checksums(root, files)
}

/// Adds the packages of one platform.
fn pack_platform(
    build: &Build,
    programs: &Programs,
    options: &Options,
    packages: &mut Packages,
) -> Result<(), String> {
    let name = format!("milena-{VERSION}-{}", build.platform);
    let is_linux = build.platform.system == System::Linux;
    if let Some(glibc) = programs.glibc() {
        println!(
            "{}: the programs run with glibc 2.{glibc} or newer",
            build.platform
        );
    }

    // The Debian package is for servers, so it has no simulator.
    let mut server = Tree::default();
    server.program("usr/bin/milena", programs.milena.bytes.clone());
    licenses::add(build, programs, &mut server)?;
    let mut both = server.clone();
    both.program("usr/bin/milena-sim", programs.simulator.bytes.clone());

    if options.wants(Kind::Archive) {
        let mut files = both.clone();
        add_help(build, &programs.milena.path, &mut files)?;
        tools::add_off_the_path(&mut files);
        let archive = gzip(&files.moved("usr", &name).tar(build.time));
        packages.files.push((format!("{name}.tar.gz"), archive));
    }

    if options.wants(Kind::Wheel) {
        let wheel = wheel::pack(build, &both, programs.glibc())?;
        packages.files.push(wheel);
    }

    if options.wants(Kind::Npm) {
        packages.files.push(npm::pack_programs(build, &both));
    }

    if is_linux && options.wants(Kind::Image) {
        let image = Image::new(build, both, programs.glibc())?;
        let archive = image.pack(build.time);
        packages.files.push((format!("{name}.oci.tar"), archive));
        packages.images.push(image);
    }

    if is_linux && options.wants(Kind::Debian) {
        add_help(build, &programs.milena.path, &mut server)?;
        tools::add_off_the_path(&mut server);
        let package = debian::pack(build, server, programs.milena.glibc)?;
        let architecture = build.platform.processor.architecture();
        let name = format!("milena_{VERSION}_{architecture}.deb");
        packages.files.push((name, package));
    }
    Ok(())
}

fn write_with_checksums(root: &Path, packages: Vec<(String, Vec<u8>)>) -> Result<(), String> {
    let dist = empty_directory(root.join("target/dist"))?;
    let mut checksums = String::new();
    for (name, bytes) in packages {
        checksums += &format!("{}  {name}\n", sha256(&bytes));
        write(&dist.join(name), &bytes)?;
    }
    write(&dist.join("SHA256SUMS"), checksums.as_bytes())?;

    print!("{}:\n{checksums}", dist.display());
    Ok(())
}

/// Adds the completions and the manual pages, which the binary itself writes.
fn add_help(build: &Build, binary: &Path, tree: &mut Tree) -> Result<(), String> {
    for (shell, path) in COMPLETIONS {
        let script = output(build.platform.command(binary).args(["completions", shell]))?;
        tree.file(&format!("usr/share/{path}"), script);
    }

    let pages = build.scratch.join("man");
    output(build.platform.command(binary).arg("man").arg(&pages))?;
    for name in names_in(&pages)? {
        let page = gzip(&read(&pages.join(&name))?);
        tree.file(&format!("usr/share/man/man1/{name}.gz"), page);
    }
    Ok(())
}

/// The Helm chart as an archive.
fn chart(root: &Path, time: u64) -> Result<Vec<u8>, String> {
    let mut tree = Tree::default();
    for folder in ["milena", "milena/templates"] {
        let source = root.join("deploy/helm").join(folder);
        for name in names_in(&source)? {
            let path = source.join(&name);
            if path.is_file() {
                tree.file(&format!("{folder}/{name}"), read(&path)?);
            }
        }
    }
    Ok(gzip(&tree.tar(time)))
}
