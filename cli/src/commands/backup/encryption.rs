//! Encryption of a backup's parts with age. Creating a backup needs only public keys.

#![expect(
    deprecated,
    reason = "X25519 is what `age-keygen` makes and every release of age reads"
)]

use std::io::{Read as _, Write as _};
use std::path::{Path, PathBuf};

use age::x25519::Identity;
use anyhow::{Context as _, Result};
use waggle_client::failure::{self, Failure};
use waggle_domain::base::encoding::{LineEndings, decode};

pub(super) type Recipient = age::x25519::Recipient;

const FILE_BYTES_MAX: u64 = 1 << 20;

pub(super) fn recipient(text: &str) -> Result<Recipient, String> {
    text.trim()
        .parse()
        .map_err(|_| "expected an X25519 public key of age, such as `waggle backup keygen` prints".to_owned())
}

pub(super) fn encrypt(recipients: &[Recipient], plain: &[u8]) -> Result<Vec<u8>> {
    let recipients = recipients.iter().map(|recipient| recipient as &dyn age::Recipient);
    let mut writer = age::Encryptor::with_recipients(recipients)?.wrap_output(Vec::new())?;
    writer.write_all(plain)?;
    Ok(writer.finish()?)
}

#[derive(clap::Args, Clone, Default)]
pub(crate) struct IdentityArgs {
    /// The private keys for encrypted backups, one a line.
    #[arg(long, value_name = "FILE")]
    identity_file: Option<PathBuf>,
}

#[derive(Default)]
pub(super) struct Identities(Vec<Identity>);

impl IdentityArgs {
    pub(super) fn read(&self) -> Result<Identities> {
        let Some(path) = &self.identity_file else {
            return Ok(Identities::default());
        };
        read_identities(path)
            .map_err(|error| Failure::new(failure::CONFIGURATION, format!("read {}: {error:#}", path.display())).into())
    }
}

fn read_identities(path: &Path) -> Result<Identities> {
    let mut bytes = Vec::new();
    std::fs::File::open(path)?
        .take(FILE_BYTES_MAX)
        .read_to_end(&mut bytes)?;
    let text = decode(&bytes, LineEndings::Normalize)?;
    let lines = (1..)
        .zip(text.lines().map(str::trim))
        .filter(|(_, line)| !line.is_empty() && !line.starts_with('#'));
    let parse = |(number, line): (u32, &str)| {
        line.parse()
            .ok()
            .with_context(|| format!("line {number} is not a private key of age"))
    };
    let keys: Vec<Identity> = lines.map(parse).collect::<Result<_>>()?;
    anyhow::ensure!(!keys.is_empty(), "it has no key");
    Ok(Identities(keys))
}

impl Identities {
    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Fails unless one of the keys opens what was encrypted to `recipients`.
    pub(super) fn check(&self, backup: &str, recipients: &[String]) -> Result<()> {
        if recipients.is_empty()
            || self
                .0
                .iter()
                .any(|key| recipients.contains(&key.to_public().to_string()))
        {
            return Ok(());
        }
        let cause = if self.is_empty() {
            "no key was given"
        } else {
            "the given key is another one"
        };
        let what = format!("backup {backup} is encrypted to {}, and {cause}", recipients.join(", "));
        Err(Failure::new(failure::CONFIGURATION, what)
            .next("pass its private key with --identity-file")
            .into())
    }

    pub(super) fn decrypt(&self, encrypted: &[u8]) -> Result<Vec<u8>> {
        let keys = self.0.iter().map(|key| key as &dyn age::Identity);
        let mut plain = Vec::new();
        age::Decryptor::new_buffered(encrypted)?
            .decrypt(keys)?
            .read_to_end(&mut plain)?;
        Ok(plain)
    }
}

#[derive(clap::Args)]
pub(crate) struct Keygen {
    /// A new file for the private key. Keep it apart from the backups.
    #[arg(long, value_name = "FILE")]
    out: PathBuf,
}

pub(super) fn keygen(args: &Keygen) -> Result<()> {
    use std::os::unix::fs::OpenOptionsExt as _;

    use age::secrecy::ExposeSecret as _;

    let key = Identity::generate();
    let text = format!(
        "# public key: {}\n{}\n",
        key.to_public(),
        key.to_string().expose_secret()
    );
    let created = std::fs::File::options()
        .write(true)
        .create_new(true)
        .mode(0o600)
        .open(&args.out);
    created
        .and_then(|mut file| file.write_all(text.as_bytes()).and_then(|()| file.sync_all()))
        .with_context(|| format!("create {}", args.out.display()))?;
    waggle_client::output::print(&format!("{}\n", key.to_public()))
}
