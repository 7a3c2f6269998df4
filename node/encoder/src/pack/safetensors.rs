//! Reads a model's weights, and checks them against its configuration.

use safetensors::tensor::TensorView;
use safetensors::{Dtype, SafeTensorError, SafeTensors};

use super::PackError;
use super::config::WEIGHTS_FILE;

pub(super) struct Tensors<'a>(SafeTensors<'a>);

impl<'a> Tensors<'a> {
    pub(super) fn parse(file: &'a [u8]) -> Result<Tensors<'a>, PackError> {
        let tensors = SafeTensors::deserialize(file).map_err(|error| PackError::Malformed {
            file: WEIGHTS_FILE,
            problem: match error {
                SafeTensorError::MetadataIncompleteBuffer => "its size is not what its header says".to_owned(),
                other => other.to_string(),
            },
        })?;
        Ok(Tensors(tensors))
    }

    /// Some exports put the model's own name in front of every tensor.
    fn find(&self, name: &str) -> Option<TensorView<'a>> {
        self.0
            .tensor(name)
            .or_else(|_| self.0.tensor(&format!("bert.{name}")))
            .ok()
    }

    /// A tensor of exactly this shape, in f32.
    pub(super) fn floats(&self, name: &str, shape: &[usize]) -> Result<Vec<f32>, PackError> {
        let wrong = |problem| PackError::Tensor {
            tensor: name.to_owned(),
            problem,
        };
        let tensor = self.find(name).ok_or(wrong("is missing"))?;
        if tensor.dtype() != Dtype::F32 {
            return Err(wrong("is not F32; convert the model first"));
        }
        if tensor.shape() != shape {
            return Err(wrong("has another shape than config.json says"));
        }
        let (quads, _) = tensor.data().as_chunks::<4>();
        let floats: Vec<f32> = quads.iter().map(|quad| f32::from_le_bytes(*quad)).collect();
        if floats.iter().any(|x| !x.is_finite()) {
            return Err(wrong("holds a number that is not finite"));
        }
        Ok(floats)
    }

    /// Rows of a matrix with `columns` columns, however many there are.
    pub(super) fn rows(&self, name: &str) -> usize {
        self.find(name)
            .and_then(|tensor| tensor.shape().first().copied())
            .unwrap_or(0)
    }
}
