//! No route, tool or command stays outside the histories unnoticed. The table of routes is that of the sweep, in `company/calls.rs`.

use std::collections::BTreeSet;

use anyhow::{Result, ensure};
use waggle_tests::company::calls::InHistories::{self, Exempt, Reader, Step};
use waggle_tests::company::{calls, sweep};
use waggle_tests::workspace;

use crate::operations;
use crate::readers::READERS;

/// Commands, separated by commas. An operation runs the command, or calls the route that the command calls.
#[rustfmt::skip]
const COMMANDS: &[(InHistories, &str)] = &[
    (Step("store"), "memory add"),
    (Step("edit"), "memory edit"),
    (Step("delete"), "memory delete"),
    (Step("talk"), "ingest-transcript-handoff"),
    (Step("undo"), "trash restore"),
    (Step("empty_trash"), "trash empty"),
    (Step("erase_text"), "erase"),
    (Step("restrict"), "project add"),
    (Step("add_member"), "project members"),
    (Step("open"), "project open"),
    (Step("rename"), "project rename"),
    (Step("finish_project"), "project finish"),
    (Step("remove_project"), "project remove"),
    (Step("add_page"), "import"),
    (Step("remove_source"), "source remove"),
    (Step("export"), "export"),
    (Step("back_up"), "backup create"),
    (Step("roll_back"), "backup restore-tenant"),
    (Step("change_tenant"), "tenant create, create-tenant"),
    (Step("restart"), "dev"),
    (Step("prune"), "retention prune, retention set, prune-retention, set-retention"),
    (Step("disconnect"), "site pause, site invite, site accept, site share, site show"),
    (Step("reconnect"), "site resume"),
    (Reader("notes"), "memory list"),
    (Reader("search"), "memory search"),
    (Reader("replay"), "memory show, replay"),
    (Reader("trash"), "trash list"),
    (Exempt("It runs in a coding client or its repository, which the histories lack. They send what its hooks send."),
     "agent-hook, connect, disconnect, setup, init, mcp, memory recheck, project confirm"),
    (Exempt("It only calls routes that the table of routes exempts."),
     "approval decide, approval list, approval show, curate, curate undo, page confirm, page edit, page export, page hide, page pin, \
      page restore, page retire, page show, page trap, page unpin, source list, source show, transcript delete, transcript list, \
      transcript put, transcript stats, transcript sweep, redaction scan"),
    (Exempt("It moves a whole export between the server and another store."), "pull, push, share, migrate-sqlite"),
    (Exempt("The model's tenant, audiences and policy stay as they are."),
     "tenant delete, audience team, policy apply"),
    (Exempt("The model's link stays as it is. The test of operators' actions in `federation` changes one at random."),
     "site evict, site names, site quarantine drop, site quarantine list, site quarantine retry, site remove, site rotate-key, \
      site transit, site trust, site unshare, site verify"),
    (Exempt("It is about a whole cluster or its backups, which chaos and the tests of recovery cover."),
     "backup drill, backup keygen, backup list, backup restore, backup take-over, backup undo-restore, backup verify, cluster apply, \
      cluster bootstrap, cluster finalize-upgrade, cluster grow, cluster init, cluster join-token, cluster operator-key, \
      cluster plan, cluster recover, gateway, node, nodes decommission, nodes drain, nodes list, nodes replace, nodes resume, nodes show, serve, \
      shard leader-transfer, shard list, shard move, shard moves, shard show, shard verify, standalone, demo"),
    (Exempt("It neither changes nor returns the text of a stored note or turn."),
     "abhi diff, abhi inspect, abhi merge, abhi validate, audience list, audit export, audit list, audit retention, audit verify, \
      cert create-ca, cert create-gateway, cert create-node, cert list, cert renew, completions, config check, config env, config show, \
      create-api-key, debug bundle, doctor, explain, features, hooks check, hooks transcript-extractor, key create, key list, key revoke, \
      key rotate, list-api-keys, list-audit-events, list-retention-runs, login, logout, man-pages, model check, model pull, person add, \
      person demote, person edit, person invite, person list, person promote, person remove, policy explain, policy show, \
      project describe, project list, quota set, quota show, redaction test, retention runs, \
      retention status, retention-status, revoke-api-key, site list, status, tenant list, tenant show, top, version, whoami"),
];

#[test]
fn every_route_tool_and_command_names_its_operation_or_its_exemption() -> Result<()> {
    let routes = sweep::uncovered()?;
    ensure!(
        routes.is_empty(),
        "add these routes to tests/src/company/calls.rs: {routes:?}"
    );

    let flags = std::fs::read_to_string(workspace::root().join("tests/compatibility/flags.txt"))?;
    let is_command = |line: &&str| !line.contains(" -") && !line.contains(" ARG") && !line.contains('$');
    let all = Vec::from_iter(
        flags
            .lines()
            .filter(is_command)
            .filter_map(|line| line.strip_prefix("waggle ")),
    );
    let known = BTreeSet::from_iter(COMMANDS.iter().flat_map(|(_, commands)| commands.split(", ")));
    let is_group = |command: &str| all.iter().any(|other| other.starts_with(&format!("{command} ")));
    let missing = Vec::from_iter(
        all.iter()
            .filter(|command| !known.contains(**command) && !is_group(command)),
    );
    ensure!(missing.is_empty(), "add these commands to COMMANDS: {missing:?}");

    let commands = COMMANDS.iter().map(|(place, commands)| (*commands, *place));
    for (what, place) in calls::in_histories().into_iter().chain(commands) {
        let exists = match place {
            Step(name) => operations::named(name).is_ok(),
            Reader(name) => READERS.iter().any(|reader| reader.name == name),
            Exempt(why) => !why.is_empty(),
        };
        ensure!(exists, "{what} names no operation, reader or reason");
    }
    Ok(())
}
