//! The records of erased texts.

use serde::{Deserialize, Serialize};
use waggle_domain::base::id::ErasedId;
use waggle_domain::base::time::Millis;
use waggle_domain::governance::erasure::text::{ErasedText, TextHash};

use crate::json::Text;

/// Those in force, and as many lifted ones.
const RECORDS_MAX: usize = 2 * ErasedText::KEPT_MAX;
/// Of the whole list, also if a tool has indented it.
pub(crate) const BYTES_MAX: usize = 512 * RECORDS_MAX;

#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct ErasedTextShape {
    erased_at: Text<Millis>,
    hash: Option<HashShape>,
    receipt: Text<ErasedId>,
}

#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct HashShape {
    checksum: u16,
    digest: String,
    length: u32,
    salt: String,
}

pub(crate) fn to_shapes(records: &[ErasedText]) -> Vec<ErasedTextShape> {
    let mut shapes = Vec::new();
    for record in records {
        shapes.push(ErasedTextShape {
            erased_at: Text(record.erased_at),
            hash: record.hash.map(|hash| HashShape {
                checksum: hash.checksum,
                digest: hex::encode(hash.digest),
                length: hash.length,
                salt: hex::encode(hash.salt),
            }),
            receipt: Text(record.id),
        });
    }
    shapes
}

pub(crate) fn from_shapes(shapes: Vec<ErasedTextShape>) -> Result<Vec<ErasedText>, String> {
    if shapes.len() > RECORDS_MAX {
        return Err(format!("more than {RECORDS_MAX} records of erased texts"));
    }
    let mut records = Vec::new();
    for shape in shapes {
        records.push(ErasedText {
            id: shape.receipt.0,
            erased_at: shape.erased_at.0,
            hash: shape.hash.as_ref().map(hash_of).transpose()?,
        });
    }
    Ok(records)
}

fn hash_of(shape: &HashShape) -> Result<TextHash, String> {
    let bytes = |digits: &str| {
        hex::FromHex::from_hex(digits).map_err(|_| "a salt or a digest has 32 hexadecimal digits".to_owned())
    };
    Ok(TextHash {
        salt: bytes(&shape.salt)?,
        digest: bytes(&shape.digest)?,
        length: shape.length,
        checksum: shape.checksum,
    })
}
