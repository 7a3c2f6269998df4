//! `waggle cluster`: making a cluster and letting nodes into it.

mod bootstrap;
mod grow;
mod recover;

use std::path::PathBuf;
use std::sync::Arc;

use anyhow::Result;
use serde_json::{Value, json};
use waggle_client::client::ClientArgs;
use waggle_client::output::OutputArgs;
use waggle_config::certificates::Role;
use waggle_config::checked;
use waggle_config::peer_tls::PeerTls;
use waggle_config::runtime::clock::{Clock, System};

use crate::roles;
use crate::roles::init::replication;

#[derive(clap::Subcommand)]
pub(crate) enum Verb {
    /// Create a cluster in the data directory of its first node, then exit. Run it once.
    Init(Init),
    /// Prepare a stopped `waggle standalone` and further machines for a cluster. Give it the server's own flags too.
    Grow(Box<roles::standalone::grow::Args>),
    /// Prepare a node or gateway from a shared seed before each start: certificates, secrets, and creating or joining
    /// the cluster. For Helm, Compose and similar tools.
    Bootstrap(bootstrap::Args),
    /// Issue a single-use token with which a new node can join. It is shown once.
    JoinToken(JoinToken),
    /// Create an operator key if the last one is lost, revoked or expired. Run it on a gateway's host; it needs no API
    /// key.
    OperatorKey(OperatorKey),
    /// Preview a placement change, and show the replica moves already in progress. Changes nothing.
    Plan(Shape),
    /// Show a placement change, then apply it. The cluster stays available.
    Apply(Shape),
    /// Build a new cluster from the data directories that survived the loss of a quorum. Shows what may be lost, and asks.
    Recover(recover::Args),
    /// Raise the cluster's format version once every node supports the next one. Irreversible: the previous release no
    /// longer starts.
    FinalizeUpgrade(FinalizeUpgrade),
}

#[derive(clap::Args)]
pub(crate) struct OperatorKey {
    /// The configuration file of a gateway.
    #[arg(long, value_name = "FILE", required_unless_present = "data")]
    config: Option<PathBuf>,
    /// The data directory of a running `waggle standalone` or `waggle dev`.
    #[arg(long, value_name = "DIR", conflicts_with = "config")]
    data: Option<PathBuf>,
    /// File to write the key to, readable only by its owner. Default: `operator-key`, or with --data the file
    /// `secrets/operator-key` there, which other commands read.
    #[arg(long, value_name = "FILE")]
    out: Option<PathBuf>,
    #[command(flatten)]
    cluster: roles::seeds::Expected,
    #[command(flatten)]
    output: OutputArgs,
}

#[derive(clap::Args)]
pub(crate) struct FinalizeUpgrade {
    /// Show what would happen, and change nothing.
    #[arg(long)]
    dry_run: bool,
    #[command(flatten)]
    client: ClientArgs,
    #[command(flatten)]
    output: OutputArgs,
}

#[derive(clap::Args)]
pub(crate) struct Shape {
    /// Replicas of each shard: 1, 3 or 5.
    #[arg(long, value_name = "NUMBER", value_parser = replication)]
    replication: Option<u32>,
    /// Data shards, at least as many as now. `apply` adds them and runs until they have their share of the slots.
    #[arg(long, value_name = "NUMBER", value_parser = clap::value_parser!(u32).range(1..=1024))]
    shards: Option<u32>,
    #[command(flatten)]
    client: ClientArgs,
    #[command(flatten)]
    output: OutputArgs,
}

#[derive(clap::Args)]
pub(crate) struct Init {
    /// The configuration file of the first node.
    #[arg(long, value_name = "FILE")]
    config: PathBuf,
    /// Number of data shards. More shards use more cores and nodes; a tenant is stored in one shard.
    #[arg(long, value_name = "NUMBER", default_value_t = 16, value_parser = clap::value_parser!(u32).range(1..=1024))]
    shards: u32,
    /// Replicas of each shard, once there are enough nodes: 1, 3 or 5.
    #[arg(long, value_name = "NUMBER", default_value_t = 3, value_parser = replication)]
    replication: u32,
    #[command(flatten)]
    output: OutputArgs,
}

#[derive(clap::Args)]
pub(crate) struct JoinToken {
    /// Lifetime of the token in seconds, at most a week.
    #[arg(long, value_name = "SECONDS", default_value_t = 3_600, value_parser = clap::value_parser!(u64).range(1..=604_800))]
    ttl: u64,
    #[command(flatten)]
    client: ClientArgs,
    #[command(flatten)]
    output: OutputArgs,
}

pub(crate) fn run(verb: Verb) -> Result<()> {
    match verb {
        Verb::Init(args) => init(&args),
        Verb::Grow(args) => roles::standalone::grow::run(&args),
        Verb::Bootstrap(args) => bootstrap::run(&args),
        Verb::OperatorKey(args) => operator_key(&args),
        Verb::Plan(args) => shape(&args, false),
        Verb::Apply(args) => shape(&args, true),
        Verb::Recover(args) => recover::run(&args),
        Verb::FinalizeUpgrade(args) => finalize_upgrade(&args),
        Verb::JoinToken(args) => {
            let made = args
                .client
                .admin()?
                .post("/api/admin/join-tokens", &json!({"ttl_seconds": args.ttl}))?;
            args.output
                .show(&made, || format!("{}\n", made["token"].as_str().unwrap_or_default()))
        }
    }
}

/// Shows a change of the cluster's shape; one that is wanted is shown before anything moves.
fn shape(args: &Shape, apply: bool) -> Result<()> {
    let client = args.client.admin()?;
    let ask = |apply: bool| {
        let body = json!({"replication": args.replication, "shards": args.shards, "apply": apply});
        client.post("/api/admin/cluster/plan", &body)
    };
    let plan = ask(false)?;
    let moves = plan["steps"].as_array().is_some_and(|steps| !steps.is_empty());
    if !apply {
        let next = match (moves, plan["replication"]["before"] == plan["replication"]["after"]) {
            _ if plan["shards"]["slots_to_move"].as_u64() > Some(0) => {
                "run `waggle cluster apply` with the same options to apply this\n"
            }
            (false, _) => "",
            (true, true) => "this proceeds automatically; `waggle shard list` shows progress\n",
            (true, false) => "run `waggle cluster apply` with the same options to apply this\n",
        };
        return args.output.show(&plan, || format!("{}{next}", outlook(&plan)));
    }
    // Not on standard output, which has one result.
    eprint!("{}", outlook(&plan));
    let mut done = ask(true)?;
    if let Some(shards) = args.shards {
        grow::until_even(&client, shards)?;
        done["shards"]["slots_to_move"] = json!(0);
        return args
            .output
            .show(&done, || format!("the slots are spread over {shards} data shards\n"));
    }
    args.output.show(&done, || {
        let how = if moves {
            "the change is in progress; `waggle shard list` shows its state"
        } else {
            "done"
        };
        format!("{how}\n")
    })
}

/// What a change does, for people.
fn outlook(plan: &Value) -> String {
    let (before, after) = (&plan["replication"]["before"], &plan["replication"]["after"]);
    let head = if before == after {
        format!("replicas of each shard: {before}\n")
    } else {
        format!("replicas of each shard: {before} -> {after}\n")
    };
    let possible = &plan["replication"]["possible"];
    // Releases before this one do not say.
    let fewer = |possible| possible > 0 && Some(possible) < after.as_u64();
    let lack = if possible.as_u64().is_some_and(fewer) {
        format!("the current nodes allow {possible}; the rest are added once {after} nodes host replicas\n")
    } else {
        String::new()
    };
    let steps = plan["steps"].as_array().map(Vec::as_slice).unwrap_or_default();
    let lines: String = steps
        .iter()
        .filter_map(Value::as_str)
        .map(|step| format!("  {step}\n"))
        .collect();
    let shards = &plan["shards"];
    let slots = match shards["slots_to_move"].as_u64() {
        None | Some(0) if steps.is_empty() => "nothing moves\n".to_owned(),
        None | Some(0) => String::new(),
        Some(slots) => format!(
            "data shards: {} -> {}; {slots} slots move\n",
            shards["before"], shards["after"]
        ),
    };
    format!("{head}{lack}{lines}{slots}")
}

fn operator_key(args: &OperatorKey) -> Result<()> {
    let mut out = args.out.clone().unwrap_or_else(|| PathBuf::from("operator-key"));
    if let Some(file) = &args.config {
        let config = checked::gateway(&crate::config_file::load(file))?;
        roles::operator_key::run(&config, &args.cluster, &out)?;
    } else if let Some(root) = &args.data {
        out = roles::operator_key::of_only_node(root, args.out.as_deref())?;
    }
    args.output.show(&json!({"operator_key_file": out}), || {
        format!(
            "the operator key is in {0}; use it with --key-file {0}. It does not expire\n",
            out.display()
        )
    })
}

fn finalize_upgrade(args: &FinalizeUpgrade) -> Result<()> {
    let body = json!({"dry_run": args.dry_run});
    let answer = args
        .client
        .admin()?
        .post("/api/admin/cluster/finalize-upgrade", &body)?;
    // Gateways are stateless, so the cluster has no list of them to check.
    if answer["format_version"]["before"] != answer["format_version"]["after"] {
        waggle_client::output::print_error(
            "warning: a gateway of the previous release would not be ready in the new format; upgrade every gateway",
        );
    }
    args.output.show(&answer, || {
        let (before, after) = (&answer["format_version"]["before"], &answer["format_version"]["after"]);
        match (before == after, args.dry_run) {
            (true, _) => format!(
                "format version: {before}\nthis is the newest version that every node supports; nothing to do\n"
            ),
            (false, false) => {
                format!("format version: {before} -> {after}\nnodes of the previous release can no longer start\n")
            }
            (false, true) => format!(
                "format version: {before} -> {after}\nevery node supports it; after `waggle cluster \
                 finalize-upgrade`, nodes of the previous release can no longer start\n"
            ),
        }
    })
}

fn init(args: &Init) -> Result<()> {
    let config = checked::node(&crate::config_file::load(&args.config))?;
    let clock: Arc<dyn Clock> = Arc::new(System::new());
    let tls = PeerTls::load(config.tls().clone(), Role::Node, Arc::clone(&clock))?;
    let made = roles::init::run(&config, tls.subject(), args.shards, args.replication, clock)?;
    let fields = json!({
        "cluster_id": made.cluster.to_string(),
        "node": made.node.0,
        "shards": made.shards,
        "replication": made.replication,
        "operator_key_file": made.operator_key,
        "pepper_file": made.pepper,
        "cluster_secret_file": made.cluster_secret,
    });
    args.output.show(&fields, || {
        format!(
            "created cluster {} with node {} and {} data shards\n\noperator key    {}\n\
             for gateways    {}\n                {}\n\nNext: start it with `waggle node --config {}`, copy the two \
             files to each gateway, start a gateway, and add nodes with `waggle cluster join-token`.\n",
            made.cluster,
            made.node.0,
            made.shards,
            made.operator_key.display(),
            made.pepper.display(),
            made.cluster_secret.display(),
            args.config.display(),
        )
    })
}
