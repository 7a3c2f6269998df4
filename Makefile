# The few things that people do with this repository. Each is a script in scripts/, which works without make, too.

.PHONY: help help-all generate run dist dist-client install test test-long test-api test-clients test-client-platforms test-installers test-deploy test-runtimes test-curator test-sdks test-upgrade test-models test-model-servers test-qdrant test-s3 test-soak fuzz check bench bench-calls bench-replicas bench-mem0 bench-cluster bench-encoder bench-large bench-day bench-interfaces bench-tenants bench-idle bench-failover bench-access bench-sign-in bench-hook bench-federation bench-transcripts bench-backup eval kills chaos model-pack

COMMON = run test check generate install dist dist-client bench
LIST = awk -F ':.*\#\# ' -v common=' $(COMMON) ' -v wanted=$(1) \
	'/^[a-z0-9 -]+:.*\#\# / && (index(common, " " $$1 " ") > 0) == wanted { printf "  make %-26s %s\n", $$1, $$2 }' $(MAKEFILE_LIST)

help:
	@$(call LIST,1)
	@printf '\n`make help-all` lists the long suites, the benchmarks and the other targets.\n'

help-all:
	@$(call LIST,0)

run: ## build and start a server on this machine; ARGS="--listen 127.0.0.1:7700 --data DIR" and the like go to `waggle dev`
	@bash scripts/run.sh $(ARGS)

dist: ## the binary (LTO, RocksDB linked statically), a tarball and a .deb
	@dir=$$(bash scripts/dist.sh) && bash scripts/package.sh "$$dir/waggle"

dist-client: ## the client's archives for Windows, macOS and Linux, for `gateway.downloads`; TARGETS, OUT choose
	@bash scripts/dist-client.sh

install: ## build it and install it with man pages and completions; PREFIX chooses where
	@dir=$$(bash scripts/dist.sh) && bash scripts/install.sh "$$dir/waggle" "$(PREFIX)"

test: ## all that must be green before a change lands
	@bash scripts/test.sh

check: ## the quick part of the tests: format, lint, clippy and tidy rules
	@bash scripts/check.sh

generate: ## regenerate references, pinned responses, compatibility lists and API types
	@bash scripts/generate.sh

test-long: ## the Rust tests that take minutes each: rolling restarts, kills during a restore, federation under faults
	@TEST_LONG=1 TEST_STEPS=tests bash scripts/test.sh

test-api: ## send generated requests to every REST operation; API_SEED, API_EXAMPLES choose
	@bash scripts/test-api.sh

test-clients: ## six real coding clients against a scripted model, in a network namespace
	@bash scripts/test-clients.sh

test-client-platforms: ## the client's archives: Windows under Wine, ARM Linux under qemu; TARGETS, WAGGLE_BIN choose
	@bash scripts/test-client-platforms.sh

test-installers: ## the gateway's install.sh and install.ps1; the latter needs pwsh or micromamba
	@bash scripts/test-installers.sh

test-deploy: ## slow tests of deploy/ and the packages, with Prometheus, Helm and nginx; DEPLOY_STEPS chooses
	@bash scripts/test-deploy.sh

test-runtimes: ## the .deb, Compose and Helm in real systemd, Docker and Kubernetes; as root; RUNTIMES chooses
	@bash scripts/test-runtimes.sh

test-curator: ## `waggle curate` against llama.cpp and a tiny model; needs micromamba
	@bash scripts/test-curator.sh

test-sdks: ## the Python and TypeScript packages, installed, inside real agent frameworks
	@bash scripts/test-sdks.sh

test-upgrade: ## roll a loaded cluster from the last release to this tree
	@bash scripts/test-upgrade.sh

test-models: ## download the multilingual model and check recall with it; CASES names a JSONL file
	@bash scripts/test-models.sh $(CASES)

test-model-servers: ## the curator and embeddings against llama.cpp and Ollama at their defaults; needs micromamba
	@bash scripts/test-model-servers.sh

test-qdrant: ## the Qdrant contract tests, against QDRANT_URL or a local stand-in
	@bash scripts/test-qdrant.sh

test-s3: ## back up to and restore from a local SeaweedFS; needs weed or micromamba
	@bash scripts/test-s3.sh

test-soak: ## show that a node's memory and disk level off, in up to 90 minutes; BIN=waggle skips the build
	@python3 -B scripts/soak.py "$(or $(BIN),$$(WAGGLE_PROFILE=quick bash scripts/dist.sh)/waggle)" $(ARGS)

fuzz: ## fuzz text analysers, file readers and decoders; FUZZ_SECONDS, FUZZ_TARGETS choose
	@bash scripts/fuzz.sh

bench: ## load on a release build; BENCH_SIZES, BENCH_CLIENTS, BENCH_SECONDS choose
	@bash scripts/bench.sh $(ARGS)

bench-calls bench-replicas: ## CPU per call, and one tenant on three nodes; DATA=locomo10.json
	@bin=$$(bash scripts/dist.sh -p waggle-tests --bins --features tools) && WAGGLE_BIN=$$bin/waggle "$$bin/waggle-bench" $(@:bench-%=%) "$(DATA)"

bench-mem0: ## store and search beside mem0 on pgvector; DATA=locomo10.json; needs micromamba
	@bash scripts/bench-mem0.sh "$(DATA)"

bench-cluster: ## three nodes beside etcd; BENCH_CLIENTS, BENCH_SECONDS, BENCH_ROUNDS, BENCH_OPERATIONS choose
	@bash scripts/bench-cluster.sh $(ARGS)

bench-encoder: ## the encoder beside ONNX Runtime, one thread; ARGS="--kernel avx2" chooses
	@bash scripts/bench-encoder.sh $(ARGS)

bench-large: ## one tenant of up to a million memories; DATA=locomo10.json or any text, BENCH_SIZES chooses
	@bash scripts/bench-large.sh $(DATA)

bench-day: ## a working day of 200 people on their year; DATA=locomo10.json or any text, BENCH_DATA keeps the cluster
	@bash scripts/bench-large.sh "$(DATA)" day

bench-interfaces: ## each feature through each interface; DATA=locomo10.json or any text, ARGS="--data YEAR"; BIN=waggle skips the build
	@bash scripts/bench-interfaces.sh "$(or $(BIN),$$(bash scripts/dist.sh)/waggle)" "$(DATA)" $(ARGS)

bench-tenants: ## very many small tenants on three nodes; BENCH_SMALL_TENANTS chooses
	@bash scripts/bench-tenants.sh

bench-idle: ## what three nodes cost while nobody asks anything; IDLE_SHARDS, IDLE_SETTLE, IDLE_SECONDS choose
	@bash scripts/bench-idle.sh

bench-failover: ## how long clients wait when nodes are killed and restarted; FAILOVER_CLIENTS, FAILOVER_KILLS choose
	@bash scripts/bench-failover.sh

bench-access: ## cost of permissions and audit, and one tenant's overload; BIN=waggle skips the build, ARGS="--baseline OLD_WAGGLE"
	@python3 scripts/bench-access.py "$(or $(BIN),$$(bash scripts/dist.sh)/waggle)" $(ARGS)

bench-sign-in: ## a call with an access token over one with a key; BIN=waggle skips the build
	@bash scripts/with-dev.sh "$(or $(BIN),$$(bash scripts/dist.sh)/waggle)" -- python3 scripts/bench-sign-in.py $(ARGS)

bench-hook: ## CPU time of a prompt hook, over HTTP and HTTPS; CLIENTS="BASELINE PROGRAM..."; BIN=waggle skips the build
	@python3 scripts/bench-hook.py "$(or $(BIN),$$(bash scripts/dist.sh)/waggle)" $(CLIENTS) $(ARGS)

bench-federation: ## catch-up rate, lag and memory of two sites; BENCH_SIZES chooses
	@bash scripts/bench-federation.sh $(ARGS)

bench-transcripts: ## sweep cost, decode memory, hook latency; ARGS names text files to compress
	@bash scripts/bench-transcripts.sh $(ARGS)

bench-backup: ## memory of backup and restore, and restore time against an import; BENCH_SIZES and WAGGLE_BIN choose
	@bin=$${WAGGLE_BIN:-$$(bash scripts/dist.sh)/waggle} && python3 scripts/bench-backup.py --binary "$$bin" --sizes "$${BENCH_SIZES:-10000,100000}" $(ARGS)

eval: ## recall quality; DATA names a folder of conversation sets, or locomo10.json
	@DATA="$(DATA)" bash scripts/eval.sh $(ARGS)

kills: ## kill -9 under load, 200 times; WAGGLE_KILLS=n for another number, WAGGLE_SEED=n to repeat a run
	@bash scripts/kills.sh

chaos: ## a cluster under faults: SECONDS=60 SEED=1 RUNS=1, further options in ARGS (docs/develop/chaos.md)
	@CHAOS_SECONDS="$(SECONDS)" CHAOS_SEED="$(SEED)" CHAOS_RUNS="$(RUNS)" bash scripts/chaos.sh $(ARGS)

model-pack: ## pack the sentence model again (only for who changes the model): MODEL=directory, OUT=file
	@MODEL="$(MODEL)" OUT="$(OUT)" bash scripts/model-pack.sh
