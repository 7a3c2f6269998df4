//! Every coding client's log of the same work gives the same episode. "Zebra" marks what the user did not type.

use std::io::Cursor;

use serde_json::{Value, json};
use waggle_domain::base::time::Millis;
use waggle_domain::graph::episode::CODING_CLIENTS;
use waggle_formats::foreign::{convert_episodes, detect, typed_text};

const PROMPT: &str = "Rebuild the tide tables";
const ANSWER: &str = "They need a gauge.";

fn read(records: &[Value]) -> Vec<String> {
    let mut log = Cursor::new(records.iter().map(|record| format!("{record}\n")).collect::<String>());
    let (detected, mut out) = (detect(&mut log).unwrap().unwrap(), Vec::new());
    for conversation in convert_episodes(
        &mut log,
        detected,
        Millis(2_000_000_000_000),
        &mut out,
        Default::default(),
    )
    .unwrap()
    .0
    {
        assert!(CODING_CLIENTS.contains(&conversation.agent_id.as_str()) && !conversation.session_id.is_empty());
    }
    let messages = serde_json::Deserializer::from_slice(&out)
        .into_iter::<Value>()
        .map(Result::unwrap);
    messages
        .map(|message| {
            format!(
                "{}: {}",
                message["role"].as_str().unwrap(),
                typed_text(message["content"].as_str().unwrap())
            )
        })
        .collect()
}

#[track_caller]
fn assert_episode(records: &[Value]) {
    let activity = "tool: Activity:\nfailed command: make tides\nerror: no gauge\nedited: gauge.toml";
    let without = |turn: &String| turn.replace(&format!("\nthen: {ANSWER}"), "");
    assert_eq!(
        Vec::from_iter(read(records).iter().map(without)),
        [&format!("user: {PROMPT}"), &format!("assistant: {ANSWER}"), activity]
    );
}

#[test]
fn cline() {
    let state = "<environment_details>\n# Current Working Directory (/port) Files\nzebra\n</environment_details>";
    let user = |texts: &[&str]| json!({"role": "user", "content": texts.iter().chain(&[state]).map(|text| json!({"type": "text", "text": text})).collect::<Vec<_>>()});
    let assistant = |text: &str| json!({"role": "assistant", "content": text});
    assert_episode(&[json!([
        user(&[&format!("<task>\n{PROMPT}\n</task>\n<file_content><task>zebra</task></file_content>")]),
        assistant("<read_file><path>a</path></read_file>"),
        user(&["[read_file for 'a'] Result:", "<feedback>zebra</feedback>"]),
        assistant("<execute_command><command>make tides</command></execute_command>"),
        user(&["[execute_command for 'make tides'] Result:\nCommand failed with exit code 2.\nOutput:\nno gauge"]),
        {"role": "assistant", "content": [{"type": "tool_use", "name": "write_to_file", "input": {"absolutePath": "/port/gauge.toml", "content": "zebra"}}]},
        {"role": "user", "content": [{"type": "tool_result", "content": "<task>zebra</task>"}]},
        assistant(&format!("<thinking>zebra</thinking><attempt_completion><result>{ANSWER}</result></attempt_completion>")),
    ])]);
}

#[test]
fn opencode() {
    let mut export = json!({"info": {"id": "ses_1", "directory": "/port"}, "messages": [
        {"info": {"role": "user"}, "parts": [{"type": "text", "text": PROMPT}, {"type": "text", "text": "zebra", "synthetic": true}]},
        {"info": {"role": "assistant"}, "parts": [
            {"type": "tool", "tool": "bash", "state": {"input": {"command": "make tides"}, "output": "no gauge", "metadata": {"exit": 2}}},
            {"type": "tool", "tool": "write", "state": {"input": {"filePath": "/port/gauge.toml", "content": "zebra"}}},
            {"type": "reasoning", "text": "zebra"},
            {"type": "text", "text": ANSWER},
        ]},
        {"info": {"role": "assistant", "summary": true}, "parts": [{"type": "text", "text": "zebra"}]},
    ]});
    assert_episode(std::slice::from_ref(&export));
    export["info"]["parentID"] = json!("ses_0");
    assert_eq!(read(&[export])[0], format!("system: {PROMPT}"));
}

#[test]
fn qwen() {
    let record =
        |kind: &str, parts: Value| json!({"sessionId": "s", "cwd": "/port", "type": kind, "message": {"parts": parts}});
    assert_episode(&[
        record(
            "user",
            json!([{"text": PROMPT}, {"text": "<qwen:user-prompt-submit-context>zebra"}]),
        ),
        record(
            "assistant",
            json!([{"functionCall": {"id": "1", "name": "run_shell_command", "args": {"command": "make tides"}}}]),
        ),
        record(
            "tool_result",
            json!([{"functionResponse": {"id": "1", "response": {"output": "no gauge\nError: (none)\nExit Code: 2"}}}]),
        ),
        record(
            "assistant",
            json!([{"functionCall": {"id": "2", "name": "edit", "args": {"file_path": "/port/gauge.toml"}}}]),
        ),
        record(
            "assistant",
            json!([{"text": "zebra", "thought": true}, {"text": ANSWER}]),
        ),
    ]);
}

#[test]
fn copilot() {
    let terminal = json!({"kind": "terminal", "commandLine": {"original": "make tides"}, "terminalCommandState": {"exitCode": 2}, "terminalCommandOutput": {"text": "\u{1b}[31mno gauge"}});
    let first = json!({"requestId": "r1", "message": {"text": PROMPT}, "variableData": "zebra", "response": [
        {"value": "One moment.", "baseUri": {"path": "/port/"}},
        {"kind": "toolInvocationSerialized", "toolSpecificData": terminal},
    ]});
    let second = json!({"confirmation": "Continue", "message": {"text": "zebra"}, "response": [
        {"kind": "textEditGroup", "uri": {"path": "/port/gauge.toml"}}, {"value": "\n```\n"}, {"value": ANSWER},
    ]});
    assert_episode(&[json!({"responderUsername": "GitHub Copilot", "requests": [first, second]})]);
    assert_episode(&[
        json!({"kind": 0, "v": {"requests": [first, {"message": {"text": "zebra"}}]}}),
        json!({"kind": 2, "k": ["requests"], "i": 1, "v": [second]}),
        json!({"kind": 1, "k": ["requests", 99, "result"], "v": 1}),
    ]);
}

#[test]
fn codex() {
    let item = |payload: Value| json!({"type": "response_item", "payload": payload});
    let prompt = format!("# Files mentioned by the user:\n\n## zebra.md\n\n## My request for Codex:\n{PROMPT}\n");
    let mut log = [
        json!({"type": "session_meta", "payload": {"id": "s", "cwd": "/port", "source": "vscode"}}),
        json!({"type": "event_msg", "payload": {"type": "user_message", "message": prompt}}),
        item(
            json!({"type": "function_call", "name": "exec_command", "call_id": "1", "arguments": r#"{"cmd": "make tides"}"#}),
        ),
        item(
            json!({"type": "function_call_output", "call_id": "1", "output": "Wall time: 1 s\nProcess exited with code 2\nOutput:\nno gauge"}),
        ),
        item(
            json!({"type": "custom_tool_call", "name": "apply_patch", "call_id": "2", "input": "*** Add File: gauge.toml\n+zebra"}),
        ),
        json!({"type": "event_msg", "payload": {"type": "agent_message", "message": ANSWER}}),
    ];
    assert_episode(&log);
    log[0]["payload"]["source"] = json!({"subagent": "review"});
    assert!(read(&log).is_empty());
}

#[test]
fn gemini_and_pi() {
    let result = |output: &str| json!([{"functionResponse": {"response": {"output": output}}}]);
    assert_episode(&[json!({"sessionId": "s", "projectHash": "p", "messages": [
        {"type": "user", "content": PROMPT},
        {"type": "user", "content": "I ran the following shell command: zebra"},
        {"type": "gemini", "content": ANSWER, "toolCalls": [
            {"name": "run_shell_command", "args": {"command": "make tides"}, "result": result("no gauge\nExit Code: 2")},
            {"name": "write_file", "args": {"file_path": "gauge.toml"}, "result": result("zebra")},
        ]},
    ]})]);
    let entry = |message: Value| json!({"type": "message", "message": message});
    assert_episode(&[
        json!({"type": "session", "id": "s", "cwd": "C:\\port"}),
        entry(json!({"role": "user", "content": PROMPT})),
        entry(json!({"role": "assistant", "content": [
            {"type": "toolCall", "id": "1", "name": "bash", "arguments": {"command": "make tides"}},
            {"type": "toolCall", "id": "2", "name": "edit", "arguments": {"path": "C:\\port\\gauge.toml"}},
        ]})),
        entry(json!({"role": "toolResult", "toolCallId": "1", "isError": true, "content": [{"text": "no gauge"}]})),
        entry(json!({"role": "assistant", "content": ANSWER})),
    ]);
}

fn claude(kind: &str, content: Value) -> Value {
    json!({"type": kind, "sessionId": "s", "cwd": "/port", "message": {"content": content}})
}

fn claude_tool(name: &str, input: Value, output: &str, is_error: bool) -> [Value; 2] {
    [
        claude(
            "assistant",
            json!([{"type": "tool_use", "id": name, "name": name, "input": input}]),
        ),
        claude(
            "user",
            json!([{"type": "tool_result", "tool_use_id": name, "content": output, "is_error": is_error}]),
        ),
    ]
}

#[test]
fn a_reply_is_the_persons_and_an_approved_plan_the_agents() {
    let log = [
        &[claude("user", json!(PROMPT))][..],
        &claude_tool(
            "AskUserQuestion",
            json!({"questions": [{"question": "Which datum?"}]}),
            r#"Answered: "Which datum?"="Chart datum"."#,
            false,
        ),
        &claude_tool("ExitPlanMode", json!({"plan": "zebra"}), "Refused", true),
        &claude_tool(
            "ExitPlanMode",
            json!({"plan": "Read the gauge first."}),
            "Approved",
            false,
        ),
        &[claude("assistant", json!(ANSWER))],
    ];
    assert_eq!(
        read(&log.concat())[1..],
        [
            "user: > Which datum?\nChart datum",
            "assistant: Read the gauge first.",
            &format!("assistant: {ANSWER}")
        ]
    );
}

#[test]
fn the_client_decides_what_failed_and_its_own_records_are_nobodys_words() {
    let log = [
        &[claude("user", json!(PROMPT))][..],
        &claude_tool("Bash", json!({"command": "make report"}), "error: 0 of 12 cases", false),
        &claude_tool("WebFetch", json!({"url": "https://tides.example"}), "status 503", true),
        &[
            claude("assistant", json!(ANSWER)),
            json!({"type": "queue-operation", "operation": "enqueue", "content": r#"{"task_id": "zebra"}"#}),
            json!({"type": "queue-operation", "operation": "remove"}),
            claude("a-kind-of-tomorrow", json!("zebra")),
            claude("user", json!("<task-notification>zebra</task-notification>")),
            claude("assistant", json!("The download has finished.")),
        ],
    ];
    let turns = read(&log.concat());
    assert_eq!(
        turns[1..3],
        [
            format!("assistant: {ANSWER}"),
            "assistant: The download has finished.".to_owned()
        ]
    );
    assert!(
        turns[3].contains("\ncommand: make report") && turns[3].contains("tool WebFetch\nerror: status 503"),
        "{turns:?}"
    );
    assert_eq!(turns.len(), 4);
}

#[test]
fn a_headless_run_has_no_person_and_codex_lists_its_edits() {
    let mut print = claude("user", json!(PROMPT));
    print["entrypoint"] = json!("sdk-cli");
    assert_eq!(read(&[print]), [format!("system: {PROMPT}")]);
    let event = |payload: Value| json!({"type": "event_msg", "payload": payload});
    let change = |path: &str, status: &str| {
        event(
            json!({"type": "item_completed", "item": {"type": "FileChange", "status": status, "changes": {path: {}}}}),
        )
    };
    let turns = read(&[
        json!({"type": "session_meta", "payload": {"id": "s", "cwd": "/port", "source": "exec"}}),
        event(json!({"type": "user_message", "message": PROMPT})),
        change("/port/zebra.toml", "declined"),
        change("/port/gauge.toml", "completed"),
    ]);
    assert_eq!(
        turns,
        [&format!("system: {PROMPT}"), "tool: Activity:\nedited: gauge.toml"]
    );
}

#[test]
fn copilot_cli() {
    let event = |kind: &str, data: Value| json!({"type": kind, "data": data});
    let call = |id: &str, tool: &str, arguments: Value| {
        event(
            "tool.execution_start",
            json!({"toolCallId": id, "toolName": tool, "arguments": arguments}),
        )
    };
    let result = |id: &str, text: &str| {
        event(
            "tool.execution_complete",
            json!({"toolCallId": id, "success": true, "result": {"content": text}}),
        )
    };
    assert_episode(&[
        event("session.start", json!({"sessionId": "s", "context": {"cwd": "/port"}})),
        event(
            "user.message",
            json!({"content": PROMPT, "transformedContent": "zebra"}),
        ),
        event("user.message", json!({"content": "zebra", "source": "skill-pdf"})),
        call("1", "bash", json!({"command": "make tides"})),
        result(
            "1",
            "<command with shellId: 0 is still running after 30 seconds. Wait.>",
        ),
        call("3", "bash", json!({"command": "make zebra"})),
        result("3", "<command started in detached background with shellId: 1>"),
        call("4", "read_bash", json!({"shellId": "0"})),
        result(
            "4",
            "working\n<command with shellId: 0 is still running after 5 seconds. Wait.>",
        ),
        call("5", "read_bash", json!({"shellId": "0"})),
        result("5", "no gauge\n<shellId: 0 completed with exit code 2>"),
        call("2", "create", json!({"path": "/port/gauge.toml", "file_text": "zebra"})),
        result("2", "zebra"),
        event("assistant.message", json!({"content": "zebra"})),
        event("session.task_complete", json!({"summary": ANSWER})),
        json!({"type": "assistant.message", "agentId": "a", "data": {"content": "zebra"}}),
    ]);
}

#[test]
fn pi_calls_tools_from_a_script() {
    let message = |message: Value| json!({"type": "message", "message": message});
    let calls = json!([
        {"id": "1/1", "name": "bash", "status": "error", "arguments": {"command": "make tides"}, "error": "no gauge"},
        {"id": "1/2", "name": "write", "status": "ok", "arguments": {"path": "gauge.toml", "content": "zebra"}},
    ]);
    assert_episode(&[
        json!({"type": "session", "id": "s", "cwd": "/port"}),
        message(json!({"role": "user", "content": PROMPT})),
        message(
            json!({"role": "assistant", "content": [{"type": "toolCall", "id": "1", "name": "codemode", "arguments": {"code": "zebra"}}]}),
        ),
        message(json!({"role": "toolResult", "toolCallId": "1", "content": "zebra", "nestedCalls": {"calls": calls}})),
        message(json!({"role": "assistant", "content": ANSWER})),
    ]);
}

#[test]
fn a_patch_of_cursor_is_an_edit_and_only_the_next_words_explain_a_failure() {
    let record = |role: &str, id: &str, content: Value| json!({"type": role, "sessionId": "s", "message": {"id": id, "content": content}});
    let call = |response: &str, tool: &str, input: Value| {
        record(
            "assistant",
            response,
            json!([{"type": "tool_use", "id": "t", "name": tool, "input": input}]),
        )
    };
    let failed = record(
        "user",
        "",
        json!([{"type": "tool_result", "tool_use_id": "t", "content": "no gauge", "is_error": true}]),
    );
    let turns = read(&[
        record("user", "", json!(format!("{PROMPT} <private>Marrow</private>"))),
        call("1", "Bash", json!({"command": "make ebb"})),
        failed.clone(),
        call("2", "Bash", json!({"command": "make tides"})),
        failed,
        call(
            "2",
            "ApplyPatch",
            json!("*** Begin Patch\n*** Update File: gauge.toml\n+zebra\n*** End Patch"),
        ),
        record("assistant", "3", json!("Marrow took it. I will ask. Zebra.")),
    ]);
    let failure = |name: &str| format!("failed command: make {name}\nerror: no gauge");
    let expected = format!(
        "tool: Activity:\n{}\n{}\nthen: [private] took it. I will ask.\nedited: gauge.toml",
        failure("ebb"),
        failure("tides")
    );
    assert_eq!(turns.last(), Some(&expected));
}

#[test]
fn a_command_of_claude_code_counts_once_it_has_ended() {
    let record = |role: &str, content: Value| json!({"type": role, "sessionId": "s", "message": {"content": content}});
    let call = |tool: &str, input: Value| {
        record(
            "assistant",
            json!([{"type": "tool_use", "id": tool, "name": tool, "input": input}]),
        )
    };
    let result = |tool: &str, text: &str| {
        record(
            "user",
            json!([{"type": "tool_result", "tool_use_id": tool, "content": text}]),
        )
    };
    let started = || {
        result(
            "Bash",
            "Command running in background with ID: b7. Output goes to a file.",
        )
    };
    let fetched = |text: &str| {
        vec![
            started(),
            call("TaskOutput", json!({"task_id": "b7"})),
            result("TaskOutput", text),
        ]
    };
    let notice = "<task-notification>\n<task-id>b7</task-id>\n<status>failed</status>\n</task-notification>";
    for (rest, expected) in [
        (vec![], None),
        (vec![started()], None),
        (fetched("<status>running</status>"), None),
        (fetched("<status>killed</status>"), None),
        (
            fetched("<status>completed</status><exit_code>0</exit_code>"),
            Some("command: make tides"),
        ),
        (
            fetched("<status>failed</status><output>no gauge</output>"),
            Some("failed command: make tides\nerror: no gauge"),
        ),
        (
            vec![started(), record("user", json!(notice))],
            Some("failed command: make tides"),
        ),
    ] {
        let first = vec![
            record("user", json!(PROMPT)),
            call("Bash", json!({"command": "make tides"})),
        ];
        let turns = read(&[first, rest].concat());
        assert_eq!(
            turns.iter().find_map(|turn| turn.strip_prefix("tool: Activity:\n")),
            expected
        );
    }
}
