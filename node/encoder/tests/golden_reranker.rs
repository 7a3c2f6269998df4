//! The cross-encoder against logits of the original f32 model, from scripts/encoder/rerank_reference.py.

use serde_json::Value;
use waggle_encoder::CrossEncoder;
use waggle_encoder::folder::ModelFolder;

/// Room for int8 rounding. Logits span about 20.
const TOLERANCE: f64 = 0.6;

#[test]
#[ignore = "needs a downloaded model: make test-models"]
fn logits_match_the_original_model() {
    let folder = ModelFolder::locate(None).unwrap();
    let bytes = folder.read("cross-encoder/ms-marco-MiniLM-L6-v2").unwrap();
    let model = CrossEncoder::from_packed(bytes).unwrap();
    let cases: Vec<Value> = serde_json::from_str(include_str!("golden/rerank.json")).unwrap();
    for case in cases {
        let logit = model.score(case["query"].as_str().unwrap(), case["passage"].as_str().unwrap());
        let error = f64::from(logit) - case["logit"].as_f64().unwrap();
        assert!(error.abs() < TOLERANCE, "{logit} for {case}");
    }
}
