//! A node's optional cross-encoder, and the limit on how many queries use it at once.

use std::path::Path;
use std::time::Duration;

use tokio::sync::Semaphore;
use waggle_encoder::folder::{FolderError, ModelFolder};
use waggle_encoder::{CrossEncoder, CrossEncoderError};

/// A loaded reranking model, for [`crate::Node::set_reranker`].
pub struct Reranker {
    pub(crate) name: String,
    pub(crate) model: CrossEncoder,
    pub(crate) time_max: Duration,
    /// One for every two cores, so that reranking leaves room for other calls. Nothing waits for a slot.
    pub(crate) slots: Semaphore,
}

/// Why a reranking model cannot be loaded.
#[derive(Debug, thiserror::Error)]
pub enum RerankerError {
    /// It is not installed, or its file cannot be read.
    #[error(transparent)]
    Folder(#[from] FolderError),
    /// The file is corrupt or holds another kind of model.
    #[error(transparent)]
    Model(#[from] CrossEncoderError),
}

impl Reranker {
    /// Loads a model that `waggle model pull` installed. Blocks.
    pub fn load(models_dir: Option<&Path>, name: &str) -> Result<Self, RerankerError> {
        let bytes = ModelFolder::locate(models_dir)?.read(name)?;
        let cores = std::thread::available_parallelism().map_or(1, usize::from);
        Ok(Self {
            name: name.to_owned(),
            time_max: Duration::MAX,
            model: CrossEncoder::from_packed(bytes)?,
            slots: Semaphore::new((cores / 2).max(1)),
        })
    }

    /// Limits the time spent on one query. Hits are scored best first.
    #[must_use]
    pub fn with_time_max(self, time_max: Duration) -> Self {
        Self { time_max, ..self }
    }
}
