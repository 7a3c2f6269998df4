//! Hooks, imports and `doctor` behind nginx.

use std::fs;
use std::net::{TcpListener, TcpStream};
use std::process::Command;

use serde_json::json;
use waggle_launcher::{Dev, Server};

use super::machine::Machine;
use super::team::await_text;
use super::{command, feed};
use crate::common::{stderr, stdout};
use crate::dev::start_dev;

/// A laptop that reaches its gateway through nginx.
struct Laptop {
    _nginx: Server,
    dev: Dev,
    url: String,
    home: tempfile::TempDir,
}

impl Laptop {
    /// `rules` are directives for every request to the gateway.
    fn behind(rules: &str) -> Self {
        let home = tempfile::tempdir().expect("a folder");
        let dev = start_dev(home.path());
        let free = TcpListener::bind("127.0.0.1:0").and_then(|socket| socket.local_addr());
        let (address, gateway) = (free.expect("a port"), dev.mcp_url.trim_end_matches("/mcp"));
        let folders =
            ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"].map(|name| format!("{name}_temp_path {name};"));
        let settings = format!(
            "daemon off; master_process off; pid nginx.pid; error_log stderr; events {{}}
             http {{ access_log off; {} server {{ listen {address};
                 location /login {{ default_type text/html; return 200 '<h1>Sign in</h1>'; }}
                 location / {{ {rules} proxy_pass {gateway}; }} }} }}",
            folders.concat()
        );
        fs::write(home.path().join("nginx.conf"), settings).expect("write");
        let mut nginx = Command::new("nginx");
        nginx.env("PATH", format!("{}:/usr/sbin", std::env::var("PATH").expect("a path")));
        nginx.args(["-e", "stderr", "-c", "nginx.conf", "-p"]).arg(home.path());
        let nginx = Server::start("nginx", &mut nginx, &home.path().join("nginx.log"))
            .expect("scripts/setup.sh --tests installs it");
        await_text("true", || TcpStream::connect(address).is_ok().to_string());
        let laptop = Self {
            _nginx: nginx,
            dev,
            url: format!("http://{address}"),
            home,
        };
        laptop.direct().project("port");
        laptop
    }

    fn direct(&self) -> Machine<'_> {
        Machine {
            home: self.home.path(),
            key: None,
        }
    }

    fn command(&self, arguments: &[&str]) -> Command {
        let mut command = command(self.home.path(), arguments);
        command
            .env("WAGGLE_URL", &self.url)
            .env("WAGGLE_KEY", &self.dev.api_key);
        command.current_dir(self.home.path().join("port"));
        command
    }

    fn output(&self, arguments: &[&str]) -> String {
        let output = self.command(arguments).output().expect("run");
        stdout(&output) + &stderr(&output)
    }

    fn say(&self, session: &str, prompt: &str) {
        for (event, field, text) in [
            ("UserPromptSubmit", "prompt", prompt),
            ("Stop", "last_assistant_message", "Done."),
        ] {
            let payload = json!({"hook_event_name": event, "cwd": self.home.path().join("port"), "session_id": session, field: text});
            feed(&mut self.command(&["agent-hook", "claude-code"]), &payload.to_string());
        }
    }

    fn import(&self, prompts: &[String]) -> String {
        let line = |(number, prompt): (usize, &String)| {
            json!({"type": "user", "sessionId": "log", "uuid": number.to_string(), "message": {"content": prompt}})
                .to_string()
        };
        let log = Vec::from_iter(prompts.iter().enumerate().map(line)).join("\n");
        fs::write(self.home.path().join("port/log.jsonl"), log).expect("write");
        self.output(&["import", "log.jsonl", "--project", "port"])
    }

    fn count(&self, word: &str) -> usize {
        self.direct().turns().iter().filter(|turn| turn.contains(word)).count()
    }
}

#[test]
fn recording_and_a_large_import_pass_the_default_limits() {
    let laptop = Laptop::behind("");
    laptop.say("one", "Count the buoys");
    let prompts = Vec::from_iter((0..6).map(|number| format!("Read chart {number}: {}", "fathom ".repeat(30_000))));
    let report = laptop.import(&prompts);
    assert_eq!((laptop.count("buoys"), laptop.count("Read chart")), (1, 6), "{report}");
}

#[test]
fn a_refused_message_holds_up_only_its_conversation() {
    let laptop = Laptop::behind("client_max_body_size 16k;");
    let large = format!("Read the chart: {}", "fathom ".repeat(4_000));
    laptop.say("one", &large);
    laptop.say("two", "Count the buoys");
    assert_eq!((laptop.count("Read the chart"), laptop.count("buoys")), (0, 1));
    for told in [laptop.output(&["doctor"]), laptop.import(&[large])] {
        assert!(told.contains("size limit"), "{told}");
    }
}

#[test]
fn a_login_page_is_named_and_a_saved_header_passes_it() {
    let laptop = Laptop::behind("if ($http_x_token != 'open sesame') { return 302 /login; }");
    laptop.say("one", "Count the buoys");
    for told in [
        laptop.output(&["doctor"]),
        laptop.import(&["Read the chart".to_owned()]),
    ] {
        assert!(told.contains("login page") && told.contains("--header"), "{told}");
    }
    assert_eq!(laptop.count("buoys"), 0);
    let connected = laptop.output(&["connect", "claude-code", "--header", "X-Token: open sesame"]);
    assert!(!connected.contains("sesame"), "{connected}");
    laptop.say("two", "Count the cleats");
    assert_eq!((laptop.count("buoys"), laptop.count("cleats")), (1, 1), "{connected}");
}
