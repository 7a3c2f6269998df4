#!/usr/bin/env bash
# usage: [MODEL=directory] [NAME=all-minilm-l6-v2] [OUT=file] scripts/model-pack.sh
# Packs the sentence model for the encoder. Whoever changes the model runs this once and commits the result; a build, a
# start and a test never do. MODEL holds model.safetensors, tokenizer.json and config.json; without it, they are fetched
# from the model's authors at Hugging Face, and compared with the sums that the packed model was made from.
set -euo pipefail
source "$(dirname "$0")/env.sh"
source "$(dirname "$0")/steps.sh"
cd "$WAGGLE_ROOT"
repository=sentence-transformers/all-MiniLM-L6-v2
name=${NAME:-all-minilm-l6-v2}
out=${OUT:-$WAGGLE_CACHE/model/$name.wgl}
model=${MODEL:-}

if [ -z "$model" ]; then
    model=$WAGGLE_CACHE/model/source
    client=$WAGGLE_CACHE/model/client
    if [ ! -x "$client/bin/hf" ]; then
        say "installing the client of Hugging Face"
        python3 -m venv "$client"
        "$client/bin/pip" install --quiet --disable-pip-version-check huggingface_hub
    fi
    say "fetching $repository (91 MB)"
    "$client/bin/hf" download "$repository" model.safetensors tokenizer.json config.json --local-dir "$model" > /dev/null
    cat > "$model/sums" << SUMS
53aa51172d142c89d9012cce15ae4d6cc0ca6895895114379cacb4fab128d9db  $model/model.safetensors
be50c3628f2bf5bb5e3a7f17b1f74611b2561a3a27eeab05e5aa30f411572037  $model/tokenizer.json
953f9c0d463486b10a6871cc2fd59f223b2c70184f49815e7efbcab5d8908b41  $model/config.json
SUMS
    if command -v sha256sum > /dev/null; then sha256sum --quiet -c "$model/sums"; else shasum -a 256 -c "$model/sums"; fi
    say "the files are the known ones"
fi
mkdir -p "$(dirname "$out")"
say "packing $model as $name"
cargo run --quiet --release -p waggle-encoder --features tools --bin waggle-model-pack -- "$model" "$name" "$out"
say "wrote $out, $(waggle_sha256 < "$out" | cut -c1-64)"
say "to use it: copy it over node/encoder/model/, and run the golden test of waggle-encoder"
