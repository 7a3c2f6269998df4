"""Writes the Grafana dashboards. Usage: generate.py [DIRECTORY]"""

import json
import sys
from pathlib import Path

from grafana_foundation_sdk.builders import dashboard, prometheus, stat, timeseries
from grafana_foundation_sdk.cog.encoder import JSONEncoder
from grafana_foundation_sdk.models import dashboard as model

SOURCE = model.DataSourceRef(type_val="prometheus", uid="${datasource}")
JOBS = 'job=~"waggle-(node|gateway)"'
SERVER_ERRORS = 'outcome=~"service_unavailable|internal_error"'
RECALLS = 'operation=~"query_graph|prime_context|recall_for_prompt|search|get_context"'

Panel = stat.Panel | timeseries.Panel


def series(metric: str, *matchers: str) -> str:
    selector = ", ".join(['site=~"$site"', *matchers])
    return f"{metric}{{{selector}}}"


def rate(metric: str, by: str, *matchers: str) -> str:
    return f"sum by ({by}) (rate({series(metric, *matchers)}[$__rate_interval]))"


def events(metric: str, by: str, *matchers: str) -> str:
    """A counter has no series until its first event, and a rate misses what it had by its first scrape. So that is added."""
    counter = series(metric, *matchers)
    # A process whose scrapes have failed may have counted for long.
    known = f"unless on (job, instance) ({series('up', JOBS)} offset 1m == 0)"
    first = f"(({counter} unless {counter} offset 1m) {known}) / 60"
    return f"sum by ({by}) ({first} or rate({counter}[$__rate_interval])) or on () {zero_while('up', JOBS)}"


def zero_while(metric: str, *matchers: str) -> str:
    """Zero means calm only as long as somebody is scraped who could report trouble."""
    return f"0 * (max({series(metric, *matchers)}) > 0)"


def quantile(q: float, metric: str, by: str, *matchers: str) -> str:
    return f"histogram_quantile({q}, {rate(metric + '_bucket', by + ', le', *matchers)})"


def graph(title: str, unit: str, expr: str, legend: str = "{{instance}}") -> Panel:
    query = prometheus.Dataquery().expr(expr).legend_format(legend).ref_id("A")
    return timeseries.Panel().title(title).datasource(SOURCE).unit(unit).min(0).span(8).height(8).with_target(query)


def number(title: str, unit: str, expr: str, *, red_from: float | None = None, red_below: float | None = None) -> Panel:
    steps = [model.Threshold(color="green" if red_below is None else "red")]
    if red_below is not None:
        steps.append(model.Threshold(value=red_below, color="green"))
    if red_from is not None:
        steps.append(model.Threshold(value=red_from, color="red"))
    thresholds = dashboard.ThresholdsConfig().mode(model.ThresholdsMode.ABSOLUTE).steps(steps)
    query = prometheus.Dataquery().expr(expr).instant().ref_id("A")
    panel = stat.Panel().title(title).datasource(SOURCE).unit(unit).thresholds(thresholds)
    # Without a mapping, no data takes the colour of the lowest threshold.
    grey = model.ValueMappingResult(color="text", text="No data")
    no_data = model.DashboardSpecialValueMapOptions(match=model.SpecialValueMatch.NULL_AND_NAN, result=grey)
    return panel.mappings([model.SpecialValueMap(options=no_data)]).span(4).height(4).with_target(query)


def overview() -> list[Panel]:
    calls = "waggle_gateway_calls_total"
    on_leader = f"and {series('waggle_raft_is_leader')} == 1"
    lacking = f"{series('waggle_shard_replicas_healthy')} < bool {series('waggle_shard_voters')}"
    leaderless = f"max by (site, shard) ({series('waggle_raft_has_leader')}) == bool 0"
    free = f"{series('waggle_storage_available_bytes')} / {series('waggle_storage_capacity_bytes')}"
    conditions = f"max by (severity, name) ({series('waggle_condition')}) > 0"
    # As in the alert, an HTTPS certificate counts only in the last quarter of its life.
    in_time = f"{series('waggle_certificate_overdue_at_seconds')} > time()"
    expiry = f"min({series('waggle_certificate_expires_at_seconds')} unless {in_time}) - time()"
    return [
        graph("Conditions", "none", f"{conditions} or on () 0 * count({series('waggle_condition')})", "{{severity}} {{name}}").span(24).height(6),
        number("Processes down", "none", f"sum(1 - {series('up', JOBS)})", red_from=1),
        number("Shards without a leader", "none", f"sum({leaderless})", red_from=1),
        number("Shards missing a replica", "none", f"sum(({lacking}) {on_leader})", red_from=1),
        number("Halted replicas", "none", f"sum({series('waggle_raft_halted')})", red_from=1),
        number("Least free disk", "percentunit", f"min({free})", red_below=0.15),
        number("Next certificate expiry", "s", expiry, red_below=14 * 86400),
        graph("Calls", "reqps", rate(calls, "operation"), "{{operation}}"),
        graph("Server errors", "reqps", events(calls, "outcome", SERVER_ERRORS), "{{outcome}}"),
        graph("Request latency, p99", "s", quantile(0.99, "waggle_gateway_request_duration_seconds", "op"), "{{op}}"),
        graph("Latency by tool, p99", "s", quantile(0.99, "waggle_gateway_call_duration_seconds", "operation"), "{{operation}}"),
        graph("Rejected requests", "reqps", events("waggle_gateway_rejected_requests_total", "reason"), "{{reason}}"),
        graph("Requests in flight", "none", series("waggle_gateway_inflight_requests")),
        graph("Scheduler lag, p99", "s", quantile(0.99, "waggle_runtime_late_seconds", "instance")),
        graph("CPU cores used", "none", rate("process_cpu_seconds_total", "instance", JOBS)),
        graph("Resident memory", "bytes", series("process_resident_memory_bytes", JOBS)),
        graph("Open files", "none", series("process_open_fds", JOBS)),
    ]


def consensus() -> list[Panel]:
    shard = "{{site}} {{shard}}"
    applied = series("waggle_raft_applied_index")
    lag = f"max by (site, shard) ({applied}) - min by (site, shard) ({applied})"
    healthy = f"{series('waggle_shard_replicas_healthy')} and {series('waggle_raft_is_leader')} == 1"
    return [
        graph("Leaders per node", "none", f"sum by (instance) ({series('waggle_raft_is_leader')})"),
        graph("Healthy replicas", "none", healthy, shard),
        graph("Lag of the slowest replica, in entries", "none", lag, shard),
        graph("Proposals", "ops", rate("waggle_raft_propose_duration_seconds_count", "instance")),
        graph("Proposal latency, p99", "s", quantile(0.99, "waggle_raft_propose_duration_seconds", "instance")),
        graph("Log fsync, p99", "s", quantile(0.99, "waggle_raft_append_fsync_duration_seconds", "instance")),
        graph("Failed proposals", "ops", events("waggle_raft_proposals_failed_total", "reason"), "{{reason}}"),
        graph("Leader changes", "ops", events("waggle_raft_leader_changes_total", "instance")),
        graph("Snapshots", "ops", events("waggle_raft_snapshots_total", "direction"), "{{direction}}"),
        graph("Dormant replicas", "none", series("waggle_raft_dormant_replicas")),
        graph("Free disk", "bytes", series("waggle_storage_available_bytes")),
        graph("Data size", "bytes", series("waggle_storage_bytes", 'kind!="index"'), "{{instance}} {{kind}}"),
        graph("Size of each shard", "bytes", f"max by (site, shard) ({series('waggle_shard_size_bytes')})", shard),
        graph("Size of the last backup", "bytes", f"max by (site) ({series('waggle_backup_last_size_bytes')})", "{{site}}"),
        graph("Write stall", "bool_yes_no", series("waggle_storage_writes_stopped")),
        graph("Disk reserve reached", "bool_yes_no", series("waggle_storage_read_only")),
        graph("Age of the log write in progress", "s", series("waggle_storage_log_writing_seconds")),
    ]


def recall() -> list[Panel]:
    latency = "waggle_node_call_duration_seconds"
    calls = rate("waggle_gateway_calls_total", "operation, outcome", RECALLS)
    in_memory = series("waggle_storage_bytes", 'kind="index"')
    return [
        graph("Recall calls", "reqps", calls, "{{operation}} {{outcome}}"),
        graph("Query latency, median", "s", quantile(0.5, latency, "instance", 'call="query"')),
        graph("Query latency, p99", "s", quantile(0.99, latency, "instance", 'call="query"')),
        graph("Empty results", "reqps", events("waggle_empty_results_total", "reason"), "{{reason}}"),
        graph("Response size", "Bps", rate("waggle_gateway_response_bytes_total", "instance")),
        graph("Node latency by call, p99", "s", quantile(0.99, latency, "call"), "{{call}}"),
        graph("Texts without an embedding", "none", series("waggle_embedding_awaited")),
        graph("Encoder queue", "none", series("waggle_embedding_queue_length")),
        graph("Encoder failures", "ops", events("waggle_embedding_failures_total", "instance")),
        graph("Index memory", "bytes", in_memory),
        graph("Index memory, of its budget", "percentunit", f"{in_memory} / ignoring (kind) {series('waggle_index_budget_bytes')}"),
        graph("Memories", "none", f"sum by (site) ({series('waggle_memories')})", "{{site}}"),
        graph("Tenants with a loaded index", "none", series("waggle_index_tenants")),
    ]


def federation() -> list[Panel]:
    peer, directed = "{{site}}: {{peer}}", "{{site}}: {{peer}} {{direction}}"
    by = "site, peer, direction"

    def highest(metric: str) -> str:
        return f"max by ({by}) ({series(metric)})"

    return [
        graph("Connected", "bool_yes_no", highest("waggle_federation_connected"), peer),
        graph("Age of the oldest unacknowledged change", "s", highest("waggle_federation_lag_seconds"), peer),
        graph("Lag in records", "none", highest("waggle_federation_lag_records"), directed),
        graph("Records", "ops", rate("waggle_federation_records_total", by), directed),
        graph("Traffic", "Bps", rate("waggle_federation_bytes_total", by), directed),
        graph("Errors", "ops", events("waggle_federation_errors_total", "site, peer, code"), peer + " {{code}}"),
        graph("Unconfirmed deletions", "none", highest("waggle_federation_unconfirmed_deletions"), peer),
        graph("Records in quarantine", "none", highest("waggle_federation_quarantined_records"), peer),
        graph("Repaired records", "ops", events("waggle_federation_repaired_records_total", "site, peer"), peer),
    ]


def render(name: str, title: str, panels: list[Panel]) -> str:
    sites = dashboard.QueryVariable("site").label("Site").datasource(SOURCE).query(f"label_values(up{{{JOBS}}}, site)")
    sites = sites.multi(True).include_all(True).all_value(".*").refresh(model.VariableRefresh.ON_TIME_RANGE_CHANGED)
    others = dashboard.DashboardLink("Waggle").type(model.DashboardLinkType.DASHBOARDS).tags(["waggle"])
    board = (
        dashboard.Dashboard(f"Waggle: {title}")
        .uid(f"waggle-{name}")
        .tags(["waggle"])
        .time("now-1h", "now")
        .refresh("30s")
        .link(others.include_vars(True).keep_time(True))
        .with_variable(dashboard.DatasourceVariable("datasource").label("Data source").type("prometheus"))
        .with_variable(sites)
    )
    for panel_id, panel in enumerate(panels, start=1):
        board.with_panel(panel.id(panel_id))
    fields = json.loads(JSONEncoder().encode(board.build()))
    # One panel per line keeps diffs readable and the files short.
    lines = ",\n".join(f"  {json.dumps(panel, sort_keys=True)}" for panel in fields.pop("panels"))
    return f'{json.dumps(fields, sort_keys=True)[:-1]}, "panels": [\n{lines}\n]}}\n'


def main() -> None:
    directory = Path(sys.argv[1]) if len(sys.argv) > 1 else Path(__file__).parent / "dashboards"
    for name, title, panels in [
        ("overview", "overview", overview()),
        ("consensus", "consensus and storage", consensus()),
        ("recall", "recall", recall()),
        ("federation", "federation", federation()),
    ]:
        (directory / f"{name}.json").write_text(render(name, title, panels), encoding="utf-8")


if __name__ == "__main__":
    main()
