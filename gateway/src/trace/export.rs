//! Exports a finished request as OpenTelemetry spans. Those of nodes are made here too, from the timings in their replies, so
//! that nodes need no route to a collector and no common clock.

use std::sync::OnceLock;
use std::time::{Duration, Instant, SystemTime};

use opentelemetry::trace::{
    Span as _, SpanBuilder, SpanKind, Status, TraceContextExt as _, TraceId, TracerProvider as _,
};
use opentelemetry::{Context, KeyValue};
use opentelemetry_otlp::{SpanExporter, WithHttpConfig as _};
use opentelemetry_sdk::Resource;
use opentelemetry_sdk::trace::{SdkTracer, SdkTracerProvider};
use waggle_proto::wire::call_timings::Phase as NodePhase;

use super::{Answer, Outcome, Phase, Record};

/// How long a stopping gateway waits for a collector, for each service.
const FLUSH_TIME_MAX: Duration = Duration::from_secs(1);

/// The default of OpenTelemetry.
const EXPORT_TIME_MAX: Duration = Duration::from_secs(10);

static SERVICES: OnceLock<Services> = OnceLock::new();

struct Services {
    gateway: Service,
    node: Service,
}

struct Service {
    provider: SdkTracerProvider,
    tracer: SdkTracer,
}

impl Service {
    /// Its spans leave from a thread of their own, through a bounded queue.
    fn new(name: String) -> Result<Self, String> {
        let mut exporter = SpanExporter::builder().with_http();
        if let Some(file) = exporter_setting("CERTIFICATE") {
            exporter = exporter.with_http_client(client_trusting(&file)?);
        }
        let provider = SdkTracerProvider::builder()
            .with_resource(Resource::builder().with_service_name(name).build())
            .with_batch_exporter(exporter.build().map_err(|error| error.to_string())?)
            .build();
        let tracer = provider.tracer("waggle");
        Ok(Self { provider, tracer })
    }
}

/// The library does not read the variable for the collector's CA.
fn client_trusting(file: &str) -> Result<reqwest::blocking::Client, String> {
    let failed = |error: &dyn std::fmt::Display| format!("OTEL_EXPORTER_OTLP_CERTIFICATE: {file}: {error}");
    let pem = std::fs::read(file).map_err(|error| failed(&error))?;
    let roots = reqwest::Certificate::from_pem_bundle(&pem).map_err(|error| failed(&error))?;
    let timeout = exporter_setting("TIMEOUT").and_then(|millis| millis.parse().ok());
    let builder = reqwest::blocking::Client::builder().tls_certs_only(roots);
    let builder = builder.timeout(timeout.map_or(EXPORT_TIME_MAX, Duration::from_millis));
    // A blocking client cannot be built on a thread of the runtime.
    let built = std::thread::spawn(move || builder.build()).join();
    built
        .map_err(|_| failed(&"its client could not be built"))?
        .map_err(|error| failed(&error))
}

fn service_name() -> Option<String> {
    variable("OTEL_SERVICE_NAME").or_else(|| {
        let attributes = variable("OTEL_RESOURCE_ATTRIBUTES")?;
        let mut pairs = attributes.split(',').filter_map(|pair| pair.split_once('='));
        let (_, name) = pairs.rfind(|(key, _)| key.trim() == "service.name")?;
        Some(
            percent_encoding::percent_decode_str(name.trim())
                .decode_utf8_lossy()
                .into_owned(),
        )
    })
}

fn variable(name: &str) -> Option<String> {
    std::env::var(name).ok().filter(|value| !value.trim().is_empty())
}

/// A setting of the exporter, for traces or for all signals.
fn exporter_setting(name: &str) -> Option<String> {
    variable(&format!("OTEL_EXPORTER_OTLP_TRACES_{name}")).or_else(|| variable(&format!("OTEL_EXPORTER_OTLP_{name}")))
}

/// Turns the export on if the environment asks for it. The error says why that failed.
pub(crate) fn start() -> Result<(), String> {
    let is_wanted = match variable("OTEL_TRACES_EXPORTER") {
        Some(exporters) => exporters.contains("otlp"),
        None => exporter_setting("ENDPOINT").is_some(),
    };
    let is_disabled = variable("OTEL_SDK_DISABLED").is_some_and(|value| value.eq_ignore_ascii_case("true"));
    if !is_wanted || is_disabled || is_on() {
        return Ok(());
    }
    if exporter_setting("PROTOCOL").is_some_and(|protocol| protocol != "http/protobuf") {
        return Err("OTEL_EXPORTER_OTLP_PROTOCOL must be http/protobuf, which collectors take at port 4318".to_owned());
    }
    waggle_config::certificates::install_provider();
    let name = service_name().unwrap_or_else(|| "waggle-gateway".to_owned());
    let node = Service::new(format!("{}-node", name.trim_end_matches("-gateway")))?;
    let gateway = Service::new(name)?;
    let _ = SERVICES.set(Services { gateway, node });
    tracing::info!("exporting traces by OTLP");
    Ok(())
}

/// Sends what is queued. Blocks.
pub(crate) fn finish() {
    let Some(Services { gateway, node }) = SERVICES.get() else {
        return;
    };
    for service in [gateway, node] {
        if let Err(error) = service.provider.shutdown_with_timeout(FLUSH_TIME_MAX) {
            tracing::warn!(%error, "the last spans were not exported");
        }
    }
}

pub(super) fn is_on() -> bool {
    SERVICES.get().is_some()
}

/// Places the instants of one request on the wall clock.
struct Timeline {
    end: Instant,
    wall: SystemTime,
}

impl Timeline {
    fn at(&self, instant: Instant) -> SystemTime {
        self.wall - self.end.saturating_duration_since(instant)
    }

    /// Returns the context for the span's children.
    fn add(&self, service: &Service, parent: &Context, span: SpanBuilder, began: Instant, ended: Instant) -> Context {
        let mut span = span
            .with_start_time(self.at(began))
            .start_with_context(&service.tracer, parent);
        span.end_with_timestamp(self.at(ended));
        parent.with_span(span)
    }
}

/// Returns the ID of the trace, if the export is on.
pub(super) fn send(record: &Record) -> Option<TraceId> {
    let services = SERVICES.get()?;
    #[expect(clippy::disallowed_methods, reason = "spans need more than milliseconds")]
    let timeline = Timeline {
        end: Instant::now(),
        wall: SystemTime::now(),
    };
    let parent = match record.parent.clone() {
        Some(parent) => Context::new().with_remote_span_context(parent),
        None => Context::new(),
    };
    let mut attributes = vec![
        KeyValue::new("waggle.request_id", record.request_id.clone()),
        KeyValue::new("waggle.surface", record.surface),
        KeyValue::new("waggle.code", record.code),
    ];
    attributes.extend(
        record
            .tenant
            .clone()
            .map(|tenant| KeyValue::new("waggle.tenant", tenant)),
    );
    attributes.extend(record.key_id.clone().map(|id| KeyValue::new("waggle.key_id", id)));
    let mut name = record.operation.unwrap_or(record.surface).to_owned();
    if let Some(tool) = record.tool {
        name = format!("tools/call {tool}");
        attributes.push(KeyValue::new("mcp.method.name", "tools/call"));
        attributes.push(KeyValue::new("gen_ai.operation.name", "execute_tool"));
        attributes.push(KeyValue::new("gen_ai.tool.name", tool));
    }
    if record.outcome != Outcome::Served {
        attributes.push(KeyValue::new("error.type", record.code));
    }
    let mut root = SpanBuilder::from_name(name)
        .with_kind(SpanKind::Server)
        .with_start_time(timeline.at(record.started))
        .with_attributes(attributes)
        .start_with_context(&services.gateway.tracer, &parent);
    if record.outcome == Outcome::Failed {
        root.set_status(Status::error(record.code));
    }
    root.end_with_timestamp(timeline.wall);
    let trace_id = root.span_context().trace_id();
    let root = parent.with_span(root);
    let mut answers: Vec<&Answer> = record.answers.iter().collect();
    for step in &record.steps {
        let span = match step.phase {
            Phase::Authentication => SpanBuilder::from_name("authenticate"),
            Phase::Queue => SpanBuilder::from_name("queue"),
            Phase::Node => SpanBuilder::from_name("call_node").with_kind(SpanKind::Client),
            Phase::Backoff => SpanBuilder::from_name("backoff"),
        };
        let context = timeline.add(&services.gateway, &root, span, step.began, step.ended);
        for answer in answers.extract_if(.., |answer| step.began <= answer.sent && answer.received <= step.ended) {
            add_node(&timeline, &services.node, &context, answer);
        }
    }
    Some(trace_id)
}

fn add_node(timeline: &Timeline, service: &Service, parent: &Context, answer: &Answer) {
    let total = Duration::from_micros(answer.timings.total_us);
    // The network is taken to be equally fast in both directions.
    let began = answer.sent + (answer.received - answer.sent).saturating_sub(total) / 2;
    let mut span = SpanBuilder::from_name("serve").with_kind(SpanKind::Server);
    if let Some((shard, node)) = answer.route {
        span = span.with_attributes([
            KeyValue::new("waggle.shard", i64::from(shard)),
            KeyValue::new("waggle.node", node.to_string()),
        ]);
    }
    let served = timeline.add(service, parent, span, began, began + total);
    for step in &answer.timings.steps {
        let name = match step.phase() {
            NodePhase::Wait => "wait",
            NodePhase::Embed => "embed",
            NodePhase::LoadIndex => "load_index",
            NodePhase::Commit => "commit",
            NodePhase::ConfirmRead => "confirm_read",
            NodePhase::Unknown => continue,
        };
        let start = began + Duration::from_micros(step.start_us);
        timeline.add(
            service,
            &served,
            SpanBuilder::from_name(name),
            start,
            start + Duration::from_micros(step.duration_us),
        );
    }
}
