//! Three single servers join as offices, on their default ports in two network namespaces. `tests/manual` runs the guide's own blocks.

use anyhow::Result;
use waggle_tests::workspace;

use crate::deploying_page::run;

/// What the operators type, in the order of `second_office.sh`.
const BLOCKS: [&str; 8] = [
    "waggle site invite tokyo --as paris --team > invitation",
    "waggle site accept - < invitation",
    "waggle site show paris",
    "waggle site invite lima --team --transit > invitation\nwaggle site transit tokyo on",
    "waggle site transit paris on",
    "waggle site accept - < invitation",
    "waggle project add legal --tenant-id team\nwaggle site share tokyo legal --transit\nwaggle site share lima legal --transit",
    "waggle project add legal --tenant-id team\nwaggle site share paris legal --transit",
];

#[test]
fn single_servers_join_as_offices() -> Result<()> {
    let mut steps = String::new();
    for (number, block) in (1..).zip(BLOCKS) {
        steps += &format!("cat > {number}.sh <<'END'\n{block}\nEND\n");
    }
    steps += &format!(
        "script='{}'\n",
        workspace::root()
            .join("tests/tests/federation/second_office.sh")
            .display()
    );
    steps += r#"
        paris=127.0.0.1:7711 tokyo=127.0.0.1:7721
        export PARIS_PORT=${paris#*:} TOKYO_PORT=${tokyo#*:}
        if unshare -rn ip link add one type veth peer name other; then unshare -rn bash "$script" namespaces
        else bash "$script" loopback; fi"#;
    let output = run(&steps)?;
    for wanted in ["was not accepted", "Join on these terms?", "Joined paris", ".all sales"] {
        assert!(output.contains(wanted), "{wanted}: {output}");
    }
    Ok(())
}
