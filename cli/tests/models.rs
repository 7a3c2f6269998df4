//! Other embedding models: pulling one, using an endpoint, and re-embedding after a change.

use std::path::Path;
use std::process::Command;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::{Duration, Instant};

use axum::http::{StatusCode, Uri};
use axum::{Json, Router};
use serde_json::{Map, Value, json};
use tokio::runtime::Runtime;
use waggle_launcher::Dev;

use crate::common::{run, stderr, stdout, waggle};

/// The binary, with a hub and a model directory that belong to the test.
fn command(home: &Path, hub: &str) -> Command {
    let mut command = waggle(home);
    command.env("HF_ENDPOINT", hub).env_remove("HF_TOKEN");
    command.env("WAGGLE_MODELS_DIR", home.join("models"));
    command
}

fn start(home: &Path, mock: &str, arguments: &[&str], variables: &[(&str, &str)]) -> Dev {
    let mut dev = command(home, mock);
    dev.envs(variables.iter().copied());
    Dev::start_command(dev, &home.join("data"), arguments).expect("start the server")
}

/// Serves on loopback until the runtime is dropped.
fn serve(routes: Router) -> (Runtime, String) {
    let runtime = Runtime::new().expect("a runtime");
    let listener = runtime.block_on(tokio::net::TcpListener::bind("127.0.0.1:0"));
    let listener = listener.expect("a port");
    let url = format!("http://{}", listener.local_addr().expect("an address"));
    runtime.spawn(async move { axum::serve(listener, routes).await });
    (runtime, url)
}

fn add(home: &Path, content: &str) {
    let output = run(home, &["memory", "add", content]);
    assert!(output.status.success(), "{}", stderr(&output));
}

/// Searches until `content` is the first hit and the warnings mention `warning`.
fn finds(home: &Path, query: &str, content: &str, warning: &str) {
    let deadline = Instant::now() + Duration::from_secs(30);
    loop {
        let output = run(home, &["memory", "search", query, "--json"]);
        let found: Value = serde_json::from_str(&stdout(&output)).unwrap_or_default();
        let warnings = found["warnings"].to_string();
        if found["nodes"][0]["content"] == content && warnings.contains(warning) {
            return;
        }
        assert!(Instant::now() < deadline, "{query}: {found} {}", stderr(&output));
    }
}

#[test]
fn stored_text_follows_the_model_to_an_endpoint_and_back() {
    const LANTERN: &str = "The lantern hangs by the door";
    const INVOICES: &str = "Invoices need two signatures";
    let dimensions = Arc::new(AtomicUsize::new(0));
    let returned = Arc::clone(&dimensions);
    let embed = move |Json(request): Json<Value>| {
        let mut data = Vec::new();
        for (index, text) in request["input"].as_array().into_iter().flatten().enumerate() {
            let text = text.as_str().unwrap_or_default();
            let is_lantern = text.contains("lantern") || text.contains("zork");
            let mut embedding = vec![0.0_f32; returned.load(Ordering::Relaxed)];
            embedding
                .iter_mut()
                .skip(700 + usize::from(is_lantern))
                .take(1)
                .for_each(|value| *value = 1.0);
            data.push(json!({"index": index, "embedding": embedding}));
        }
        std::future::ready(Json(json!({"data": data})))
    };
    let (_runtime, mock) = serve(Router::new().route("/v1/embeddings", axum::routing::post(embed)));
    let directory = tempfile::tempdir().expect("temporary directory");
    let home = directory.path();

    let server = start(home, &mock, &[], &[]);
    add(home, LANTERN);
    drop(server);

    let url = format!("{mock}/v1");
    let server = start(
        home,
        &mock,
        &["--model", "mock"],
        &[("WAGGLE__EMBEDDING__URL", url.as_str())],
    );
    add(home, INVOICES);
    finds(home, "signatures", INVOICES, "zero or not finite");
    dimensions.store(768, Ordering::Relaxed);
    finds(home, "zork", LANTERN, "");
    finds(home, "frobnitz", INVOICES, "");
    drop(server);

    let _server = start(home, &mock, &[], &[]);
    finds(home, "lamp hung near entrance", LANTERN, "");
}

/// A one-layer model with a Unigram tokenizer, in which "zork" has the embedding of "lantern".
fn write_model(directory: &Path) {
    let words = ["<s>", "<unk>", "</s>", "▁lantern", "▁invoice", "▁zork"];
    let config = json!({
        "model_type": "bert", "hidden_act": "gelu", "hidden_size": 384, "num_attention_heads": 12,
        "intermediate_size": 64, "num_hidden_layers": 1, "layer_norm_eps": 1e-12, "max_position_embeddings": 16,
        "vocab_size": 8,
    });
    let vocabulary = words.map(|word| json!([word, -1.0]));
    let tokenizer = json!({
        "version": "1.0", "added_tokens": [],
        "pre_tokenizer": {"type": "Metaspace", "replacement": "▁", "add_prefix_space": true},
        "post_processor": {"type": "BertProcessing", "cls": ["<s>", 0], "sep": ["</s>", 2]},
        "model": {"type": "Unigram", "unk_id": 1, "vocab": vocabulary},
    });
    let mut shapes: Vec<(String, Vec<usize>)> = Vec::new();
    for (name, rows) in [("word", 8), ("position", 16), ("token_type", 2)] {
        shapes.push((format!("embeddings.{name}_embeddings.weight"), vec![rows, 384]));
    }
    for (name, shape) in [
        ("embeddings.LayerNorm", vec![384]),
        ("encoder.layer.0.attention.self.query", vec![384, 384]),
        ("encoder.layer.0.attention.self.key", vec![384, 384]),
        ("encoder.layer.0.attention.self.value", vec![384, 384]),
        ("encoder.layer.0.attention.output.dense", vec![384, 384]),
        ("encoder.layer.0.attention.output.LayerNorm", vec![384]),
        ("encoder.layer.0.intermediate.dense", vec![64, 384]),
        ("encoder.layer.0.output.dense", vec![384, 64]),
        ("encoder.layer.0.output.LayerNorm", vec![384]),
    ] {
        shapes.push((format!("{name}.bias"), vec![shape[0]]));
        shapes.push((format!("{name}.weight"), shape));
    }
    let (mut table, mut data, mut state) = (Map::new(), Vec::<u8>::new(), 1_u32);
    for (name, shape) in shapes {
        let mut values = vec![1.0_f32; shape.iter().product()];
        if !name.ends_with("LayerNorm.weight") {
            let scale = if name.contains("word") { 1.0 } else { 0.01 };
            for value in &mut values {
                state = state.wrapping_mul(1_664_525).wrapping_add(1_013_904_223);
                *value = (f32::from(state.to_be_bytes()[0]) / 128.0 - 1.0) * scale;
            }
        }
        if name.contains("word") {
            values.copy_within(3 * 384..4 * 384, 5 * 384);
        }
        let start = data.len();
        data.extend(values.iter().flat_map(|value| value.to_le_bytes()));
        table.insert(
            name,
            json!({"dtype": "F32", "shape": shape, "data_offsets": [start, data.len()]}),
        );
    }
    let table = Value::Object(table).to_string().into_bytes();
    let weights = [(table.len() as u64).to_le_bytes().to_vec(), table, data].concat();
    std::fs::create_dir_all(directory).expect("a directory");
    std::fs::write(directory.join("config.json"), config.to_string()).expect("write");
    std::fs::write(directory.join("tokenizer.json"), tokenizer.to_string()).expect("write");
    std::fs::write(directory.join("model.safetensors"), weights).expect("write");
}

#[test]
fn a_pulled_model_is_used_and_a_bad_one_is_named() {
    let directory = tempfile::tempdir().expect("temporary directory");
    let home = directory.path();
    let source = home.join("tiny");
    write_model(&source);
    let served = source.clone();
    let hub = move |uri: Uri| {
        let file = uri.path().strip_prefix("/test/Tiny/resolve/main/");
        let bytes = file.and_then(|file| std::fs::read(served.join(file)).ok());
        std::future::ready(bytes.ok_or(StatusCode::NOT_FOUND))
    };
    let (_runtime, mock) = serve(Router::new().fallback(hub));

    let server = start(home, &mock, &["--model", "test/Tiny"], &[]);
    add(home, "lantern");
    add(home, "invoice");
    finds(home, "zork", "lantern", "");
    drop(server);

    let installed = home.join("models/tiny.wgl");
    let packed = std::fs::read(&installed).expect("the installed model");
    let refused = |name: &str, cause: &str| {
        let output = command(home, &mock).args(["model", "pull", name]).output();
        let output = output.expect("start the binary");
        assert!(
            !output.status.success() && stderr(&output).contains(cause),
            "{}",
            stderr(&output)
        );
    };
    refused("test/absent", "no config.json");
    let weights = std::fs::read(source.join("model.safetensors")).expect("read");
    std::fs::write(source.join("model.safetensors"), &weights[..weights.len() / 2]).expect("write");
    refused(source.to_str().expect("UTF-8"), "its size is not what its header says");
    assert!(std::fs::read(&installed).is_ok_and(|kept| kept == packed));

    std::fs::write(&installed, &packed[..packed.len() / 2]).expect("write");
    let _server = start(home, &mock, &["--model", "tiny"], &[]);
    add(home, "The ferry leaves at noon");
    finds(home, "ferry", "The ferry leaves at noon", "bytes and should have");
}

#[test]
fn a_bad_text_affects_no_other_and_the_floor_follows_the_model() {
    let embed = async |Json(request): Json<Value>| {
        let mut data = Vec::new();
        for text in request["input"]
            .as_array()
            .into_iter()
            .flatten()
            .filter_map(Value::as_str)
        {
            match text {
                _ if text.len() > 600 => return Err((StatusCode::INTERNAL_SERVER_ERROR, "input is too large")),
                _ if text.contains("forbidden") => return Err((StatusCode::BAD_REQUEST, "content_filter")),
                _ => {}
            }
            // Unrelated texts have a cosine of 0.8.
            let mut embedding = vec![0.0_f32; 1024];
            let is_lantern = text.contains("lantern") || text == "query: zork";
            let own = if is_lantern {
                1
            } else {
                2 + text.bytes().map(usize::from).sum::<usize>() % 380
            };
            (embedding[0], embedding[own]) = (2.0, 1.0);
            data.push(json!({"index": data.len(), "embedding": embedding}));
        }
        Ok(Json(json!({"data": data})))
    };
    let (_runtime, mock) = serve(Router::new().route("/embeddings", axum::routing::post(embed)));
    let directory = tempfile::tempdir().expect("temporary directory");
    let home = directory.path();
    let settings = [
        ("WAGGLE__EMBEDDING__URL", mock.as_str()),
        ("WAGGLE__EMBEDDING__QUERY_PREFIX", "query:"),
    ];
    let _server = start(home, &mock, &["--model", "mock"], &settings);
    let long = ["A lantern hangs here."; 27].join(" ");
    add(home, "A forbidden word");
    add(home, &long);
    finds(home, "zork", &long, "null");
    let unrelated = stdout(&run(home, &["memory", "search", "soup", "--json"]));
    assert!(unrelated.contains("no_match"), "{unrelated}");
}

#[test]
fn the_curator_learns_what_a_server_takes() {
    let chat = async |Json(request): Json<Value>| {
        let tokens = request["messages"].to_string().len() / 4;
        let note = json!({"kind": "rule", "content": "Ferry tickets are refundable for nine days.", "turn": 0, "quote": "refundable for nine days"});
        let (read, text, finish) = match request["model"].as_str().unwrap_or_default() {
            "unknown" => return Err((StatusCode::NOT_FOUND, "pull it first")),
            "plain" if request["response_format"].is_object() => {
                return Err((StatusCode::BAD_REQUEST, "no response_format here"));
            }
            "strict" if tokens > 2048 => return Err((StatusCode::BAD_REQUEST, "above the context size")),
            "silent" if tokens > 2048 => (2048, json!({"add": []}).to_string(), "stop"),
            "thinker" if request["max_tokens"].as_u64() < Some(9_000) => (tokens, String::new(), "length"),
            _ => (tokens, json!({"add": [note]}).to_string(), "stop"),
        };
        Ok(Json(
            json!({"choices": [{"message": {"content": text}, "finish_reason": finish}], "usage": {"prompt_tokens": read}}),
        ))
    };
    let (_runtime, mock) = serve(Router::new().route("/v1/chat/completions", axum::routing::post(chat)));
    let home = tempfile::tempdir().expect("temporary directory");
    for (model, said) in [
        ("plain", "works"),
        ("thinker", "works"),
        ("strict", "at most"),
        ("silent", "at most 1536"),
        ("unknown", "pull it first"),
    ] {
        let output = run(
            home.path(),
            &[
                "model",
                "check",
                "--endpoint",
                &format!("{mock}/v1?api-version=1"),
                "--model",
                model,
            ],
        );
        assert!(
            stdout(&output).contains(said) && output.status.success() != (model == "unknown"),
            "{model}: {}",
            stdout(&output)
        );
    }
}
