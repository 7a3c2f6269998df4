//! Embeds the pages that error messages refer to, for `waggle explain`, and the commit.

use std::error::Error;
use std::fmt::Write as _;
use std::path::{Path, PathBuf};
use std::{env, fs};

const ERROR_PAGES: &str = "../docs/errors";
const OTHER_PAGES: [&str; 8] = [
    "../docs/guide/doctor.md",
    "../docs/guide/signing-in.md",
    "../docs/operate/backup.md",
    "../docs/operate/certificates.md",
    "../docs/operate/failures.md",
    "../docs/operate/recovery.md",
    "../docs/operate/repair.md",
    "../docs/operate/startup-errors.md",
];

fn git(arguments: &[&str]) -> Option<String> {
    let output = std::process::Command::new("git").args(arguments).output().ok()?;
    output
        .status
        .success()
        .then(|| String::from_utf8_lossy(&output.stdout).trim().to_owned())
}

/// `WAGGLE_COMMIT` serves builds without a Git directory, such as the container image.
fn commit() -> Option<String> {
    println!("cargo:rerun-if-env-changed=WAGGLE_COMMIT");
    if let Some(given) = env::var("WAGGLE_COMMIT").ok().filter(|given| !given.is_empty()) {
        return Some(given);
    }
    // An unpacked archive may be inside an unrelated repository.
    git(&["ls-files", "--error-unmatch", "build.rs"])?;
    let files = git(&["rev-parse", "--git-path", "HEAD", "--git-path", "logs/HEAD"])?;
    for file in files.lines().filter(|file| Path::new(file).exists()) {
        println!("cargo:rerun-if-changed={file}");
    }
    git(&["rev-parse", "HEAD"])
}

fn main() -> Result<(), Box<dyn Error>> {
    println!(
        "cargo:rustc-env=WAGGLE_BUILD_COMMIT={:.8}",
        commit().as_deref().unwrap_or("unknown")
    );
    // The compiler tracks the content of each page; this catches new pages.
    println!("cargo:rerun-if-changed={ERROR_PAGES}");
    let mut pages = Vec::new();
    for entry in fs::read_dir(ERROR_PAGES)? {
        pages.push(entry?.path());
    }
    pages.retain(|page| page.extension().is_some_and(|extension| extension == "md"));
    pages.sort();
    pages.extend(OTHER_PAGES.map(PathBuf::from));

    let mut table = String::from("&[\n");
    for page in &pages {
        let name = page.file_stem().unwrap_or_default().to_string_lossy();
        let path = format!("/{}", page.display());
        writeln!(
            table,
            "({name:?}, include_str!(concat!(env!(\"CARGO_MANIFEST_DIR\"), {path:?}))),"
        )?;
    }
    table.push(']');
    fs::write(Path::new(&env::var("OUT_DIR")?).join("pages.rs"), table)?;
    Ok(())
}
