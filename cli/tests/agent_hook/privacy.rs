//! Who can read what a person says, wherever they say it.

use std::fs;
use std::path::{Path, PathBuf};

use serde_json::{Value, json};

use super::machine::Machine;
use super::people::{colleague, run};
use super::team::Team;
use super::{command, feed};
use crate::common::{stderr, stdout};

const MANUAL: &str = include_str!("../../../docs/guide/privacy.md");
const SESSION: &str = "7d0c5e1a-46b2-4c11";

fn list_repositories(team: &Team) {
    let policy = "[repositories]\nshared = ['h.org/sea/*']\naliases = ['h.org/lake/port=h.org/sea/port']\n";
    fs::write(team.dir.join("policy.toml"), policy).expect("write");
    run(team, "policy apply policy.toml --tenant dev");
}

/// What a command prints for this person.
fn output(person: &Machine<'_>, arguments: &[&str]) -> String {
    let mut command = command(person.home, arguments);
    let output = command
        .envs(person.key.iter().map(|key| ("WAGGLE_KEY", key)))
        .output()
        .expect("run");
    stdout(&output) + &stderr(&output)
}

fn import(person: &Machine<'_>, dir: &Path, session: &str, prompt: &str, flags: &[&str]) -> String {
    let record = json!({"type": "user", "sessionId": session, "uuid": "1", "cwd": dir, "message": {"content": prompt}});
    let log = person.home.join("log.jsonl");
    fs::write(&log, record.to_string()).expect("write");
    output(person, &[&["import", log.to_str().expect("a path")], flags].concat())
}

/// Makes the folder that a row of the manual's table describes.
fn folder(machine: &Machine<'_>, place: &str, name: &str) -> PathBuf {
    let dir = machine.home.join(name);
    let repository = |owner: &str| machine.repository(name, &format!("git@h.org:{owner}/{name}.git"));
    if place.contains("listed repository") || place.contains("enabled") {
        repository(if place.contains("unlisted") { "mine" } else { "sea" });
    } else if !place.contains("no longer") {
        fs::create_dir(&dir).expect("write");
    }
    if place.contains("enabled") {
        fs::write(dir.join(".waggle.toml"), "enabled = false").expect("write");
    } else if place.contains(".waggle.toml") {
        fs::write(dir.join(".waggle.toml"), "project = 'diary'").expect("write");
    } else if place.contains("home directory") {
        machine.git(machine.home, "init");
    }
    if place.contains("without a remote") {
        machine.git(&dir, "init");
    }
    if place.contains("worktree") {
        machine.git(&dir, &format!("worktree add ../{name}-linked"));
        if place.contains("out of reach") {
            fs::remove_dir_all(&dir).expect("remove the main worktree");
        }
        return machine.home.join(format!("{name}-linked"));
    }
    if place.contains("submodule") {
        machine.repository(&format!("{name}-lib"), "git@h.org:other/lib.git");
        let source = machine.home.join(format!("{name}-lib"));
        machine.git(
            &dir,
            &format!("-c protocol.file.allow=always submodule add {} lib", source.display()),
        );
        return dir.join("lib");
    }
    dir
}

#[test]
fn the_manual_says_who_reads() {
    let team = Team::start("");
    list_repositories(&team);
    let (ana, ben) = (colleague(&team, "ana"), colleague(&team, "ben"));
    let rows = MANUAL
        .lines()
        .skip_while(|line| !line.starts_with("| Where the conversation began"));
    let rows: Vec<Vec<&str>> = rows
        .skip(2)
        .take_while(|line| !line.is_empty())
        .map(|line| line.split('|').map(str::trim).collect())
        .collect();
    assert!(rows.len() >= 10);
    for (number, row) in rows.iter().enumerate() {
        let dir = folder(&ana, row[1], &format!("place{number}"));
        ana.say(
            &dir,
            &format!("{SESSION}-hook-{number}"),
            &format!("Count the hook{number} buoys"),
        );
        import(
            &ana,
            &dir,
            &format!("{SESSION}-log-{number}"),
            &format!("Count the log{number} buoys"),
            &[],
        );
    }
    let [own, shared] = [&ana, &ben].map(|person| output(person, &["export"]));
    for (number, row) in rows.iter().enumerate() {
        for way in ["hook", "log"] {
            let readers = match [&own, &shared].map(|export| export.contains(&format!("{way}{number} buoys"))) {
                [_, true] => "The team",
                [true, false] => "Only you",
                [false, false] => "Nobody",
            };
            assert_eq!(readers, row[2], "{way}: {}", row[1]);
        }
    }
}

#[test]
fn notes_briefings_and_other_credentials_follow_the_list() {
    let team = Team::start("");
    list_repositories(&team);
    let (ana, ben) = (colleague(&team, "ana"), colleague(&team, "ben"));
    let service = Machine {
        home: team.home(),
        key: run(&team, "key create --tenant-id dev --name bot --service")["raw_api_key"]
            .as_str()
            .map(str::to_owned),
    };
    let add = |person: &Machine<'_>, text: &str, project: &str| {
        output(person, &["memory", "add", text, "--kind", "rule", "--project", project])
    };
    add(&ana, "Stow the oars <private>and the treasure</private>", ".all");
    add(&ana, "Resign before the regatta", "");
    add(&ana, "Feed the parrot daily", "h.org/mine/pets");
    add(&ana, "Wear a life jacket on deck", ".all");
    add(&ana, "Grease the winches monthly", "h.org/lake/port");
    add(&service, "Answer tickets in Danish", "helpdesk");
    assert!(add(&team.machine(), "Hide the treasure map", "h.org/mine/pets").contains("repository_not_listed"));
    let vault = team.home().join("vault");
    fs::create_dir(&vault).unwrap();
    fs::write(
        vault.join("plan.md"),
        "---\nproject: h.org/mine/pets\n---\n# Plan\n\nBuy a second parrot.\n",
    )
    .unwrap();
    let report = output(&ana, &["import", vault.to_str().unwrap()]);
    assert!(output(&ana, &["export"]).contains("second parrot"), "{report}");
    let shared = output(&ben, &["export"]);
    assert_eq!(
        ["regatta", "parrot", "treasure", "jacket", "Danish"].map(|word| shared.contains(word)),
        [false, false, false, true, true]
    );

    let briefing = |person: &Machine<'_>, dir: &Path| person.hook(dir, "", "SessionStart", json!({})).to_string();
    let (pets, of_team) = (
        ana.repository("pets", "git@h.org:mine/pets.git"),
        briefing(&ben, &team.dir),
    );
    assert!(
        ["jacket", "winches", "colleagues can read"]
            .iter()
            .all(|part| of_team.contains(part)),
        "{of_team}"
    );
    let own = briefing(&ana, &pets);
    assert!(
        own.contains("parrot") && own.contains("Only the user") && !briefing(&ben, &pets).contains("parrot"),
        "{own}"
    );

    for (dir, prompt) in [(&pets, "Trim the beak"), (&team.dir, "Paint the pier")] {
        for event in ["UserPromptSubmit", "Stop"] {
            let payload = json!({"hook_event_name": event, "cwd": dir, "session_id": prompt, "prompt": prompt, "last_assistant_message": "Done."});
            let mut hook = command(team.home(), &["agent-hook", "claude-code", "--only-listed"]);
            feed(hook.env("WAGGLE_KEY", ana.key.as_ref().unwrap()), &payload.to_string());
        }
    }
    let own = output(&ana, &["export"]);
    assert!(own.contains("the pier") && !own.contains("beak"));
}

#[test]
fn a_conversation_keeps_its_home_and_stays_erased_in_any_project() {
    let team = Team::start("");
    let (ana, ben, letters) = (
        colleague(&team, "ana"),
        colleague(&team, "ben"),
        team.home().join("letters"),
    );
    fs::create_dir(&letters).unwrap();
    let (prompt, elsewhere) = ("Draft my letter to the dentist", ["--project", "h.org/sea/port"]);
    ana.say(&letters, SESSION, prompt);
    let report = import(&ana, &letters, SESSION, prompt, &elsewhere);
    assert!(report.contains("only you"), "{report}");
    assert!(output(&ana, &["export"]).contains("dentist") && !output(&ben, &["export"]).contains("dentist"));
    let report = output(&ana, &["erase", "--session", SESSION, "--project", ".personal"]);
    import(&ana, &letters, SESSION, prompt, &elsewhere);
    assert!(!output(&ana, &["export"]).contains("dentist"), "{report}");
}

#[test]
fn secrets_and_private_words_stay_on_the_machine() {
    let team = Team::start("--episodes");
    let token = format!("ghp_{}", "a1B2c3".repeat(6));
    let prompt = format!(
        "Call the yard with {token} or ftp://ana:Bw7x2kQp9@h.org/in. <private>I am leaving for Quillfeather Shipping</private>"
    );
    team.episode(
        "a",
        &prompt,
        &[],
        &format!("The yard took {token} and Bw7x2kQp9. Good luck at Quillfeather Shipping."),
    );
    fs::copy(team.log("a"), team.log("b")).unwrap();
    team.run(&["import", &team.log("b"), "--session-id", "b"]);
    let turns = team.machine().turns();
    assert!(
        turns.iter().filter(|turn| turn.contains("yard")).count() == 4,
        "{turns:?}"
    );
    assert!(
        [&token, "Quillfeather", "Bw7x2kQp9"]
            .iter()
            .all(|secret| !turns.concat().contains(secret)),
        "{turns:?}"
    );
}

#[test]
fn a_new_credential_has_its_persons_permissions_and_approves_none_of_their_writes() {
    let team = Team::start("");
    let create = |flags: &str| -> Value { run(&team, &format!("key create --tenant-id dev {flags}")) };
    let first = create("--name cy --write h.org/sea/*");
    assert!(first["permissions"].is_array());
    assert_eq!(create("--name tablet --person cy")["permissions"], first["permissions"]);
    run(&team, "person invite cy --again --tenant-id dev");
    let keys = run(&team, "key list --tenant-id dev").to_string();
    assert_eq!(keys.matches("write=h.org/sea/*").count(), 3, "{keys}");

    let ana = colleague(&team, "ana");
    let second = create("--name desk --person ana --scopes graph:read,graph:write,admin:read,admin:write");
    let desk = Machine {
        home: team.home(),
        key: second["raw_api_key"].as_str().map(str::to_owned),
    };
    fs::write(team.dir.join("policy.toml"), "[approvals]\nhold = true\n").unwrap();
    run(&team, "policy apply policy.toml --tenant dev");
    output(&ana, &["memory", "add", "Sell the ferry", "--project", "port"]);
    let held = run(&team, "approval list --status pending")["approvals"][0]["id"].take();
    let refusal = output(&desk, &["approval", "decide", held.as_str().unwrap(), "approve"]);
    assert!(refusal.contains("under any credential"), "{refusal}");
}

#[test]
fn a_note_without_a_project_says_how_to_store_it_for_the_repository() {
    let team = Team::start("");
    let ana = colleague(&team, "ana");
    let in_repository = |arguments: &[&str]| {
        let mut command = command(team.home(), arguments);
        command
            .envs(ana.key.iter().map(|key| ("WAGGLE_KEY", key)))
            .current_dir(&team.dir);
        command
    };
    let added = in_repository(&["memory", "add", "Moor to port"]).output().unwrap();
    assert!(
        stdout(&added).contains("in your personal project"),
        "{}",
        stdout(&added)
    );
    assert!(
        stderr(&added).contains("--project h.org/sea/port"),
        "{}",
        stderr(&added)
    );
    for (project, is_told) in [("", true), ("port", true), ("h.org/sea/port", false)] {
        let arguments = json!({"label": "Reef", "content": "Reef early", "node_type": "rule", "project": project});
        let call = json!({"jsonrpc": "2.0", "id": 1, "method": "tools/call", "params": {"name": "store_node", "arguments": arguments}});
        let reply = feed(&mut in_repository(&["mcp", "--profile", "agent"]), &format!("{call}\n")).to_string();
        assert_eq!(reply.contains("This directory is the repository"), is_told, "{reply}");
    }
}

#[test]
fn doctor_says_how_to_name_a_worktree_that_is_out_of_reach() {
    let team = Team::start("");
    let dir = folder(
        &team.machine(),
        "A worktree of a listed repository that is out of reach",
        "mounted",
    );
    let told = stdout(&command(team.home(), &["doctor"]).current_dir(dir).output().unwrap());
    assert!(told.contains("out of reach") && told.contains(".waggle.toml"), "{told}");
}
