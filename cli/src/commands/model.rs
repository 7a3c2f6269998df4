//! `waggle model`: installs embedding models from a hub or a directory.

mod check;
mod hub;

use std::io::Write as _;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result};
use serde_json::json;
use waggle_client::failure::{self, Failure};
use waggle_client::output::{OutputArgs, print_error};
use waggle_encoder::folder::{ModelFolder, short_name};
use waggle_encoder::pack::{PackOptions, pack_directory};
use waggle_encoder::{Encoder, KernelChoice};

#[derive(clap::Subcommand)]
pub(crate) enum Verb {
    /// Try the configured embedding model, or with --endpoint, --command or --preset, a curator's model.
    Check(Box<check::Args>),
    /// Install a model from Hugging Face or from a directory, replacing one of the same name.
    Pull {
        /// A Hugging Face name, such as sentence-transformers/paraphrase-multilingual-MiniLM-L12-v2, or a directory.
        #[arg(value_name = "NAME|DIR")]
        source: String,
        /// Where models are installed. Default: WAGGLE_MODELS_DIR, or ~/.cache/waggle/models.
        #[arg(long, value_name = "DIR")]
        models_dir: Option<PathBuf>,
        #[command(flatten)]
        output: OutputArgs,
    },
}

pub(crate) fn run(verb: Verb) -> Result<()> {
    let (source, models_dir, output) = match verb {
        Verb::Check(args) => return check::run(&args),
        Verb::Pull {
            source,
            models_dir,
            output,
        } => (source, models_dir, output),
    };
    let folder = ModelFolder::locate(models_dir.as_deref())?;
    let name = name_of(&source)?;
    let id = pull(&folder, &source, &name)?;
    let file = folder.path(&name)?.display().to_string();
    output.show(&json!({"name": name, "id": id, "file": file}), || {
        format!("name  {name}\nid    {id}\nfile  {file}\n")
    })
}

/// The value of `embedding.model` for what `--model` names, which is pulled if it must be. Blocks.
pub(crate) fn installed_name(
    embedding: &waggle_config::checked::embedding::EmbeddingConfig,
    source: &str,
) -> Result<String> {
    if !embedding.url.is_empty() || embedding.is_builtin() {
        return Ok(embedding.model.clone());
    }
    ensure(embedding.models_dir.as_deref(), source)?;
    name_of(source)
}

/// Pulls a model unless it is installed. Blocks; must be called outside a runtime.
pub(crate) fn ensure(models_dir: Option<&Path>, source: &str) -> Result<()> {
    let folder = ModelFolder::locate(models_dir)?;
    let name = name_of(source)?;
    if !folder.path(&name)?.exists() {
        pull(&folder, source, &name)?;
    }
    Ok(())
}

/// The name under which a source is installed.
pub(crate) fn name_of(source: &str) -> Result<String> {
    let resolved = if source.ends_with('.') {
        std::fs::canonicalize(source).ok()
    } else {
        None
    };
    let name = resolved.as_deref().and_then(Path::to_str).unwrap_or(source);
    short_name(name).map_err(|error| Failure::new(failure::USAGE, error.to_string()).into())
}

/// Returns the model ID. The file appears complete or not at all.
fn pull(folder: &ModelFolder, source: &str, name: &str) -> Result<String> {
    let directory = folder.directory();
    let writing = || format!("write to {}", directory.display());
    std::fs::create_dir_all(directory).with_context(writing)?;
    let (bytes, id) = if Path::new(source).is_dir() {
        pack(Path::new(source), name)?
    } else {
        let download = tempfile::tempdir_in(directory).with_context(writing)?;
        hub::download(source, download.path())?;
        pack(download.path(), name)?
    };
    let mut file = tempfile::NamedTempFile::new_in(directory).with_context(writing)?;
    file.write_all(&bytes).with_context(writing)?;
    // A node may run as another user than the one who pulls.
    let readable = std::fs::Permissions::from_mode(0o644);
    file.as_file().set_permissions(readable).with_context(writing)?;
    file.as_file().sync_all().with_context(writing)?;
    file.persist(folder.path(name)?).with_context(writing)?;
    Ok(id)
}

/// The packed bytes and the ID of the model in a directory.
fn pack(directory: &Path, name: &str) -> Result<(Vec<u8>, String)> {
    print_error(&format!("converting {name} to int8"));
    let options = PackOptions {
        name: name.to_owned(),
        ..PackOptions::default()
    };
    let packed = pack_directory(directory, &options).map_err(|error| {
        Failure::from_error(&anyhow::Error::from(error).context(format!("convert the model {name}"))).next(
            "a model that the built-in encoder cannot run works through an endpoint: serve it, and set embedding.url",
        )
    })?;
    for (file, sha256) in &packed.sources {
        print_error(&format!("sha256 {sha256}  {file}"));
    }
    let encoder = Encoder::from_packed(packed.bytes.clone().into(), KernelChoice::Detect)?;
    Ok((packed.bytes, encoder.model_id().to_owned()))
}
