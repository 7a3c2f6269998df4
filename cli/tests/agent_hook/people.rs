//! Hooks outside a repository, under approvals, and through a restore.

use serde_json::{Value, json};

use super::machine::Machine;
use super::team::Team;

pub(super) fn run(team: &Team, line: &str) -> Value {
    let arguments: Vec<&str> = line.split(' ').chain(["--json"]).collect();
    serde_json::from_str(&team.run(&arguments)).expect(line)
}

pub(super) fn colleague<'a>(team: &'a Team, name: &str) -> Machine<'a> {
    let key = run(team, &format!("key create --tenant-id dev --name {name}"));
    Machine {
        home: team.home(),
        key: key["raw_api_key"].as_str().map(str::to_owned),
    }
}

fn hold_everything(team: &Team) {
    std::fs::write(team.dir.join("policy.toml"), "[approvals]\nhold = true\n").expect("a policy");
    run(team, "policy apply policy.toml --tenant dev");
}

#[test]
fn a_conversation_outside_a_repository_is_personal_and_survives_a_rollback() {
    let team = Team::start("");
    let (ana, ben, folder) = (
        colleague(&team, "ana"),
        colleague(&team, "ben"),
        team.home().join("Letters"),
    );
    std::fs::create_dir(&folder).expect("a folder");
    let briefing = |machine: &Machine<'_>| machine.hook(&folder, "", "SessionStart", json!({})).to_string();
    ana.say(&folder, "a", "We decided to use Kafka for events.");
    ana.confirm_suggestions(&folder);
    assert!(briefing(&ana).contains("Kafka") && !briefing(&ben).contains("Kafka"));
    assert_eq!(team.machine().turns(), [""; 0]);

    team.machine()
        .say(&folder, "b", "An unclaimed key keeps the folder's name");
    assert!(team.machine().turns()[0].starts_with("Letters user"));
    run(&team, "whoami --claim");
    team.machine().say(&folder, "c", "A claimed one does not");
    assert!(team.machine().turns()[2].starts_with(".personal/"));

    run(&team, "backup create --data ../data --to b");
    ana.say(&folder, "d", "We decided to use Redis for sessions.");
    ben.say(&team.dir, "e", "A later conversation");
    hold_everything(&team);
    run(&team, "backup restore-tenant --from b --tenant dev --replace dev");
    assert!(briefing(&ana).contains("Kafka") && !briefing(&ana).contains("Redis"));
    assert_eq!(team.machine().turns().len(), 4);
}

#[test]
fn a_held_conversation_is_one_approval_and_stays_in_the_spool() {
    let team = Team::start("");
    let ana = colleague(&team, "ana");
    hold_everything(&team);
    ana.say(&team.dir, "a", "We decided to use Kafka for events.");
    ana.say(&team.dir, "a", "Now set up the broker");
    let approve_the_only_one = || {
        let pending = run(&team, "approval list --status pending")["approvals"].take();
        assert!(
            pending[1].is_null() && pending[0]["preview"].to_string().contains("broker"),
            "{pending}"
        );
        team.run(&[
            "approval",
            "decide",
            pending[0]["id"].as_str().expect("an ID"),
            "approve",
        ]);
    };
    // An approval that ends without a rejection loses nothing, because the hook asks again.
    run(&team, "quota set --tenant-id dev --stored-bytes 0");
    approve_the_only_one();
    assert_eq!(team.machine().turns(), [""; 0]);
    run(&team, "quota set --tenant-id dev --stored-bytes 1000000");
    let greeting = ana.hook(&team.dir, "b", "SessionStart", json!({}))["systemMessage"].take();
    assert!(!greeting.to_string().contains("approv"), "{greeting}");
    approve_the_only_one();
    assert_eq!(
        ana.hook(&team.dir, "c", "SessionStart", json!({}))["systemMessage"],
        greeting
    );
    assert!(team.page()["others"].to_string().contains("Kafka"));
    assert_eq!(team.machine().turns().len(), 4);
}
