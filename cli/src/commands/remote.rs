//! `waggle push`, `pull` and `share`: an .abhi file through Google Drive, S3 or a directory.

mod drive;
mod oauth;

use std::fs::File;
use std::io::{Read as _, Seek as _, Write as _};
use std::path::Path;

use anyhow::{Context as _, Result, anyhow, ensure};
use serde_json::{Value, json};
use waggle_client::client::{ClientArgs, block_on};
use waggle_client::commands::transfer::How;
use waggle_client::commands::transfer::progress::Progress;
use waggle_client::commands::transfer::report::lines;
use waggle_client::failure::{self, Failure};
use waggle_client::output::{Detail, OutputArgs};
use waggle_config::limits::UPLOAD_BYTES_MAX;
use waggle_config::runtime::clock::{Clock as _, System};
use waggle_formats::abhi::{self, Encryption};

use crate::commands::backup::location::Location;
use drive::{Drive, DriveArgs};

const PASSPHRASE: &str = "WAGGLE_ABHI_PASSPHRASE";
/// No file is moved that an import would refuse.
const FILE_BYTES_MAX: u64 = UPLOAD_BYTES_MAX as u64;

#[derive(clap::Args)]
pub(crate) struct Push {
    /// A directory, or s3://BUCKET/PREFIX, instead of Google Drive.
    #[arg(long, value_name = "LOCATION", conflicts_with = "folder_id")]
    to: Option<String>,
    /// The name of the file there [default: waggle-TIME.abhi].
    #[arg(long, value_name = "NAME", value_parser = file_name)]
    remote_name: Option<String>,
    /// Only this project.
    #[arg(long)]
    project: Option<String>,
    /// Only what this agent said or gave evidence for.
    #[arg(long)]
    agent_id: Option<String>,
    /// Only what is derived from this conversation.
    #[arg(long)]
    session_id: Option<String>,
    /// What to do about texts that look like a credential.
    #[arg(long, default_value = "refuse", value_parser = ["refuse", "redact", "include"])]
    secrets: String,
    /// Short for --secrets include.
    #[arg(long, conflicts_with = "secrets")]
    force: bool,
    /// Upload the file as plain text.
    #[arg(long)]
    no_encrypt: bool,
    /// The environment variable with the passphrase.
    #[arg(long, value_name = "NAME", default_value = PASSPHRASE)]
    passphrase_env: String,
    #[command(flatten)]
    google: DriveArgs,
    #[command(flatten)]
    client: ClientArgs,
    #[command(flatten)]
    output: OutputArgs,
}

#[derive(clap::Args)]
pub(crate) struct Pull {
    /// The path of a file, s3://BUCKET/PREFIX/NAME, or the ID, link or name of a file in Google Drive.
    file: String,
    #[command(flatten)]
    how: How,
    /// The original Waggle's name for --strategy.
    #[arg(long, hide = true, conflicts_with = "strategy",
          value_parser = ["skip-existing", "overwrite", "branch"])]
    import_strategy: Option<String>,
    /// The environment variable with the passphrase of an encrypted file.
    #[arg(long, value_name = "NAME", default_value = PASSPHRASE)]
    passphrase_env: String,
    #[command(flatten)]
    google: DriveArgs,
    #[command(flatten)]
    client: ClientArgs,
    #[command(flatten)]
    output: OutputArgs,
    #[command(flatten)]
    detail: Detail,
}

#[derive(clap::Args)]
pub(crate) struct Share {
    /// The ID, link or name of a file in Google Drive.
    file: String,
    #[command(flatten)]
    google: DriveArgs,
    #[command(flatten)]
    output: OutputArgs,
}

fn file_name(text: &str) -> Result<String, String> {
    if text.is_empty()
        || text.len() > 200
        || text.starts_with('.')
        || text.contains(|c: char| c == '/' || c.is_control())
    {
        return Err("use 1 to 200 bytes, without '/' or a leading '.'".to_owned());
    }
    Ok(text.to_owned())
}

pub(crate) fn push(args: &Push) -> Result<()> {
    let client = args.client.public()?;
    let passphrase = (!args.no_encrypt).then(|| passphrase(&args.passphrase_env, ", or pass --no-encrypt"));
    let passphrase = passphrase.transpose()?;
    let secrets = if args.force { "include" } else { args.secrets.as_str() };
    let mut query = vec![("format", "abhi".to_owned()), ("secrets", secrets.to_owned())];
    for (name, value) in [
        ("project", &args.project),
        ("agent_id", &args.agent_id),
        ("session_id", &args.session_id),
    ] {
        query.extend(value.clone().map(|value| (name, value)));
    }

    let progress = Progress::start();
    progress.step("exporting", None);
    let mut file = temporary()?;
    client.download("/api/graph/export", &query, &mut file)?;
    if let Some(passphrase) = &passphrase {
        progress.step("encrypting", None);
        file = encrypted(file, passphrase)?;
    }
    file.rewind()?;
    let bytes = file.metadata()?.len();
    ensure!(
        bytes <= FILE_BYTES_MAX,
        "the export has {bytes} bytes and an import takes {FILE_BYTES_MAX}; push each --project on its own"
    );
    let name = args.remote_name.clone().unwrap_or_else(|| {
        let now = System::new().wall().to_string();
        format!("waggle-{}.abhi", now.replace(['-', ':'], ""))
    });
    let mut report = match &args.to {
        Some(location) => {
            progress.step("uploading", None);
            put(location, &name, &file)?
        }
        None => block_on(async {
            // Signing in writes to stderr, too.
            progress.step("", None);
            let mut drive = Drive::open(&args.google).await?;
            progress.step("uploading", Some(&file));
            drive.upload(&name, &file).await
        })?,
    };
    drop(progress);
    report["remote_name"] = json!(name);
    report["bytes"] = json!(bytes);
    report["encrypted"] = json!(passphrase.is_some());
    args.output.show(&report, || lines(&report))
}

pub(crate) fn pull(mut args: Pull) -> Result<()> {
    let client = args.client.public()?;
    let progress = Progress::start();
    let mut file = if Path::new(&args.file).is_file() {
        File::open(&args.file).with_context(|| format!("read {}", args.file))?
    } else if args.file.contains('/') && !args.file.starts_with("https://") {
        progress.step("downloading", None);
        get(&args.file)?
    } else {
        block_on(async {
            let mut drive = Drive::open(&args.google).await?;
            progress.step("downloading", None);
            let (id, mut file) = (drive.find(&args.file).await?, temporary()?);
            drive.download(&id, &mut file).await?;
            Ok(file)
        })?
    };
    file.rewind()?;
    if abhi::is_encrypted(&mut file) {
        let passphrase = passphrase(&args.passphrase_env, "")?;
        progress.step("decrypting", None);
        file = abhi::decrypt(file, &passphrase, temporary()?).with_context(|| format!("read {}", args.file))?;
    }
    if let Some(strategy) = args.import_strategy {
        args.how.strategy = strategy;
    }
    let mut query = args.how.query();
    query.push(("format", "backup".to_owned()));
    file.rewind()?;
    progress.step("importing", Some(&file));
    let report = client.upload("/api/graph/import", &query, file)?;
    drop(progress);
    waggle_client::commands::transfer::report::show(&report, args.output.with(args.detail))
}

pub(crate) fn share(args: &Share) -> Result<()> {
    if args.file.contains('/') && !args.file.starts_with("https://") {
        return Err(Failure::new(failure::USAGE, "only a file in Google Drive can be shared").into());
    }
    let report = block_on(async {
        let mut drive = Drive::open(&args.google).await?;
        let id = drive.find(&args.file).await?;
        drive.share(&id).await
    })?;
    args.output.show(&report, || lines(&report))
}

fn passphrase(variable: &str, otherwise: &str) -> Result<String> {
    let found = std::env::var(variable).ok().filter(|text| !text.is_empty());
    found.ok_or_else(|| {
        Failure::new(failure::USAGE, "the file needs a passphrase")
            .next(format!("set {variable}{otherwise}"))
            .into()
    })
}

fn encrypted(mut plain: File, passphrase: &str) -> Result<File> {
    plain.rewind()?;
    let (sealed, mut failed) = (temporary()?, None);
    let mut random = |bytes: &mut [u8]| failed = failed.or(getrandom::fill(bytes).err());
    let mut encryption = Encryption {
        passphrase,
        random: &mut random,
    };
    abhi::encrypt(plain, &mut encryption, &sealed).context("encrypt the export")?;
    match failed {
        Some(error) => Err(anyhow!("take randomness from the operating system: {error}")),
        None => Ok(sealed),
    }
}

fn put(location: &str, name: &str, mut file: &File) -> Result<Value> {
    // The file holds the tenant's text.
    rustix::process::umask(rustix::fs::Mode::from_raw_mode(0o077));
    let mut bytes = Vec::new();
    file.read_to_end(&mut bytes)?;
    Location::open(location, true)?.put("", name, bytes)?;
    Ok(json!({"location": format!("{}/{name}", location.trim_end_matches('/'))}))
}

fn get(url: &str) -> Result<File> {
    let (location, name) = url.rsplit_once('/').unwrap_or((".", url));
    if name.is_empty() || location.ends_with(":/") {
        let what = format!("'{url}' names no file; use s3://BUCKET/PREFIX/NAME or a path");
        return Err(Failure::new(failure::USAGE, what).into());
    }
    let bytes = Location::open(location, false)?.get("", name, FILE_BYTES_MAX)?;
    let bytes = bytes.ok_or_else(|| Failure::new(failure::NOT_FOUND, format!("{url} does not exist")))?;
    let mut file = temporary()?;
    file.write_all(&bytes).context("write a temporary file")?;
    Ok(file)
}

fn temporary() -> Result<File> {
    tempfile::tempfile().context("make a temporary file")
}
