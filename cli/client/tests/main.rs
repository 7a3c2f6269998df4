//! What the program for laptops says when something is wrong.

mod renewal;

use std::io::{BufRead as _, BufReader, Write as _};
use std::net::TcpListener;
use std::path::Path;
use std::process::{Command, Stdio};

use anyhow::{Context as _, Result};
use serde_json::json;
use waggle_client::command::SERVER_COMMANDS;

/// Nothing can listen on port 0.
const UNREACHABLE: &str = "http://127.0.0.1:0";

/// Returns the exit code, and all that was printed.
fn run(home: &Path, arguments: &[&str], input: &str) -> Result<(Option<i32>, String)> {
    let mut child = Command::new(env!("CARGO_BIN_EXE_waggle-client"))
        .args(arguments)
        .env_clear()
        .env("HOME", home)
        .env("WAGGLE_KEY", "not-a-real-key")
        .current_dir(home)
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()?;
    child.stdin.take().context("stdin")?.write_all(input.as_bytes())?;
    let output = child.wait_with_output()?;
    Ok((
        output.status.code(),
        String::from_utf8([output.stdout, output.stderr].concat())?,
    ))
}

/// The URL of a server that answers every request with this status.
fn gateway_answering(status: u16) -> Result<String> {
    let listener = TcpListener::bind("127.0.0.1:0")?;
    let url = format!("http://{}", listener.local_addr()?);
    std::thread::spawn(move || {
        for stream in listener.incoming().flatten() {
            let mut lines = BufReader::new(&stream).lines().map_while(Result::ok);
            lines.find(String::is_empty);
            drop(write!(
                &stream,
                "HTTP/1.1 {status} Refused\r\nx-request-id: 1\r\nconnection: close\r\ncontent-length: 0\r\n\r\n"
            ));
            // Closing before the request has been read would reset the connection.
            lines.for_each(drop);
        }
    });
    Ok(url)
}

#[test]
fn advice_names_no_command_of_the_server() -> Result<()> {
    let (home, unavailable) = (tempfile::tempdir()?, gateway_answering(503)?);
    for (options, advice) in [
        (&[][..], "waggle connect URL"),
        (&["--context", "other"], "waggle connect URL"),
        (&["--url", UNREACHABLE], "VPN"),
        (&["--url", &unavailable], "try again"),
    ] {
        for command in [&["memory", "list"][..], &["doctor"]] {
            let (code, text) = run(home.path(), &[command, options].concat(), "")?;
            assert!(code != Some(0) && text.contains(advice), "{text}");
            for name in SERVER_COMMANDS.split(' ') {
                assert!(!text.contains(&format!("waggle {name}")), "{text}");
            }
        }
    }
    Ok(())
}

#[test]
fn a_failed_sign_in_says_what_to_do() -> Result<()> {
    let home = tempfile::tempdir()?;
    for (url, advice) in [
        (UNREACHABLE.to_owned(), "VPN"),
        (gateway_answering(503)?, "try again"),
        (gateway_answering(404)? + "/studio", "root page"),
    ] {
        let (code, text) = run(home.path(), &["login", "--url", &url], "")?;
        assert!(code != Some(0) && text.contains(advice), "{text}");
    }
    Ok(())
}

#[test]
fn a_sign_in_that_has_ended_is_not_called_a_wrong_key() -> Result<()> {
    let (home, url) = (tempfile::tempdir()?, gateway_answering(401)?);
    let mut file = tempfile::NamedTempFile::new()?;
    let sign_in = json!({
        "gateway": url, "user": "", "resource": url, "client_id": "waggle", "token_endpoint": url,
        "access_token": "not-a-real-token", "renew_at": i64::MAX, "expires_at": i64::MAX, "scope": "",
    });
    write!(file, "{sign_in}")?;
    let path = file.path().display().to_string();
    let (_, text) = run(home.path(), &["memory", "list", "--url", &url, "--key-file", &path], "")?;
    assert!(text.contains(&format!("`waggle login --url {url}`")), "{text}");
    Ok(())
}

#[test]
fn after_a_key_is_signed_out_the_way_back_is_a_key() -> Result<()> {
    let home = tempfile::tempdir()?;
    let contexts = home.path().join(".config/waggle/contexts");
    let context = json!({
        "mcp_url": format!("{UNREACHABLE}/mcp"), "admin_url": UNREACHABLE, "tenant": "acme",
        "key_file": "key", "operator_key_file": "key", "data_dir": "",
    });
    std::fs::create_dir_all(&contexts)?;
    std::fs::write(contexts.join("login.json"), context.to_string())?;
    let (code, text) = run(home.path(), &["logout"], "")?;
    assert!(
        code == Some(0) && text.contains(&format!("connect {UNREACHABLE} --key-file")),
        "{text}"
    );
    Ok(())
}

#[test]
fn a_server_command_says_where_to_get_the_server() -> Result<()> {
    for arguments in [&["status"][..], &["help", "shard", "verify"]] {
        let (code, text) = run(tempfile::tempdir()?.path(), arguments, "")?;
        assert!(code == Some(2) && text.contains("make install"), "{text}");
    }
    Ok(())
}

#[test]
fn a_hook_tells_a_sign_out_from_a_wrong_path() -> Result<()> {
    let home = tempfile::tempdir()?;
    let start = json!({"hook_event_name": "SessionStart", "session_id": "one"}).to_string();
    for (file, cause) in [
        (".config/waggle/keys/0123", "you are signed out"),
        (".config/waggle/sign-ins/0123.json", "you are signed out"),
        (".config/waggle/my-key", "my-key"),
    ] {
        let file = home.path().join(file).display().to_string();
        let hook = ["agent-hook", "claude-code", "--url", UNREACHABLE, "--key-file", &file];
        let (code, text) = run(home.path(), &hook, &start)?;
        assert!(
            code == Some(0) && text.contains("systemMessage") && text.contains(cause),
            "{text}"
        );
    }
    Ok(())
}

#[test]
fn a_hook_with_wrong_arguments_shows_its_usage() -> Result<()> {
    let (code, text) = run(tempfile::tempdir()?.path(), &["agent-hook", "codex", "--wrong"], "")?;
    assert!(code == Some(2) && text.contains("Usage: waggle agent-hook"), "{text}");
    Ok(())
}
