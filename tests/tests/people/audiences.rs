//! Every way to write, with every kind of credential, against every way to read, with every kind of reader.

use std::collections::BTreeSet;

use anyhow::{Context, Result, ensure};
use serde_json::{Value, json};
use waggle_domain::base::id::MemoryId;
use waggle_tests::world::World;

use super::privacy::request;
use super::{GRAPH, Member, text};

const REPOSITORY: &str = "h.org/sea/port";
const CUSTOMER: &str = "shop/users/alice";
const DEFAULT_PROJECT: &str = "/mcp/agent?project=";
const DOCUMENTS: &str = "POST /api/graph/import?format=vault&documents=true&folder=wiki";
const SOURCE: &str = "POST /api/sources/import";

/// The operations that store new text, each with an MCP endpoint or its REST route.
const WRITES: [(&str, &str); 17] = [
    ("import_pages", SOURCE),
    ("store_node", DEFAULT_PROJECT),
    ("import_file", DOCUMENTS),
    ("store_node", "/mcp"),
    ("store_node", "/mcp/agent"),
    ("store_node", "POST /api/graph/nodes"),
    ("observe_conversation", "/mcp"),
    ("observe_conversation", "/mcp/agent"),
    ("observe_conversation", "POST /api/tools/observe_conversation"),
    ("decompose_and_store", "/mcp"),
    ("handoff", "POST /api/transcripts/handoff"),
    ("put_transcript", "POST /api/transcripts"),
    ("put_transcripts", "POST /api/transcripts/batch"),
    ("curate", "POST /api/curation"),
    ("import_graph_backup", "/mcp"),
    ("import_markdown_vault", "/mcp"),
    ("import_file", "POST /api/graph/import"),
];
/// They change or remove what has its readers already, or store nothing.
const OTHER_WRITES: &str = "canonicalize_node clear_all clear_project clear_session delete_node resolve_conflict store_edge \
    update_node split_alias update_edge delete_edge upload convert_file sweep_transcripts delete_transcript undo_curation \
    decide_approval restore_trash empty_trash erase_conversation claim_key add_person update_person remove_person delete_user \
    erase_user change_scope remove_pages convert_document";
/// These read end users without naming them.
const COVER_END_USERS: &str = "export_context_bundle export_graph_backup export_graph_html export_markdown_vault download_export \
    list_uncurated read_uncurated";

#[derive(Clone, Copy, Debug, PartialEq)]
enum Who {
    Author,
    Colleague,
    Application,
    Customer,
    OtherCustomer,
}

/// What a writer names, what the reply calls its audience, a word for it, who writes there, and who reads it.
struct Place(&'static str, &'static str, &'static str, &'static [Who], &'static [Who]);

const STAFF: &[Who] = &[Who::Author, Who::Colleague, Who::Application];
const WRITERS: &[Who] = &[Who::Author, Who::Application];
#[rustfmt::skip]
const PLACES: [Place; 6] = [
    Place(".personal", "author", "diaries", &[Who::Author], &[Who::Author]),
    Place(REPOSITORY, "repository", "winches", WRITERS, STAFF),
    Place(".all", "team", "payslips", WRITERS, STAFF),
    Place("", "team", "margins", &[Who::Application], STAFF),
    Place("shop/users", "end_users", "holidays", WRITERS, &[Who::Author, Who::Colleague, Who::Application, Who::Customer, Who::OtherCustomer]),
    Place(CUSTOMER, "end_users", "allergies", &[Who::Author, Who::Application, Who::Customer], &[Who::Author, Who::Colleague, Who::Application, Who::Customer]),
];

impl Member {
    /// The result of a tool at an MCP endpoint, or the response of a REST route, as text.
    pub(super) async fn at(&self, world: &World, operation: &str, route: &str, body: &Value) -> Result<(bool, String)> {
        if !route.starts_with('/') {
            let (status, response) = self.send(route, body).await?;
            return Ok((status < 300, response));
        }
        let call = json!({"jsonrpc": "2.0", "id": 1, "method": "tools/call", "params": {"name": operation, "arguments": body}});
        let headers = Vec::from_iter(self.user.map(|user| ("waggle-user", user)));
        let (path, query) = route.split_once('?').unwrap_or((route, ""));
        let client = world.client(&self.key)?.at_with(path, query)?;
        let (_, _, response) = client.send(reqwest::Method::POST, &headers, &call.to_string()).await?;
        let result = serde_json::from_str::<Value>(&response)?["result"].take();
        Ok((result.is_object() && result["isError"] != true, response))
    }
}

/// Stores `secret`, and returns the reply.
async fn write(
    world: &World,
    by: [&Member; 2],
    way: (&str, &str),
    place: &Place,
    secret: &str,
) -> Result<(bool, String)> {
    let ([writer, elsewhere], (operation, route), Place(project, _, word, ..)) = (by, way, place);
    let said = format!("We decided to use {secret} for the {word}.");
    let mut body = match operation {
        "store_node" if route == DEFAULT_PROJECT => {
            let note = json!({"label": said, "content": said, "node_type": "decision"});
            return writer.at(world, operation, &format!("{route}{project}"), &note).await;
        }
        "import_file" if route == DOCUMENTS => {
            return writer
                .at(
                    world,
                    operation,
                    &format!("{route}&project={project}"),
                    &json!({format!("{secret}.md"): said}),
                )
                .await;
        }
        "import_pages" => {
            let files = json!([{"path": format!("{secret}.md"), "text": said}]);
            let import = json!({"project": project, "source": "wiki", "files": files});
            return writer.at(world, operation, route, &import).await;
        }
        "store_node" => json!({"label": said, "content": said, "node_type": "decision"}),
        "observe_conversation" => json!({"user_message": said, "assistant_response": "Understood."}),
        "decompose_and_store" => json!({"content": said}),
        "handoff" => json!({"messages": [{"role": "user", "content": said}]}),
        "put_transcript" => json!({"text": said}),
        "put_transcripts" => json!({"turns": [{"text": said}]}),
        "curate" => {
            let turn = json!({"text": format!("The {word} matter."), "project": project, "session_id": secret});
            writer.send("POST /api/transcripts", &turn).await?;
            json!({"from": 0, "to": 1, "add": [{"content": said, "kind": "decision", "turn_index": 0, "quote": word}]})
        }
        "import_markdown_vault" => {
            let note = format!("---\nproject: \"{project}\"\n---\n# {secret}\n\n{said}\n");
            let files = json!({format!("{secret}.md"): note});
            return writer
                .at(world, operation, route, &json!({"content": files.to_string()}))
                .await;
        }
        _ => {
            elsewhere.store(secret, "decision", &said).await?;
            let (_, file) = elsewhere
                .send(&format!("GET /api/graph/export?project={secret}"), &"")
                .await?;
            if operation == "import_file" {
                let (status, response) = writer.send(&format!("{route}?project={project}"), &file).await?;
                return Ok((status < 300, response));
            }
            return writer
                .at(world, operation, route, &json!({"content": file, "project": project}))
                .await;
        }
    };
    (body["project"], body["session_id"]) = (json!(project), json!(secret));
    // A chat that resembles a private note of a moment ago is kept only when it is repeated.
    let (is_accepted, response) = writer.at(world, operation, route, &body).await?;
    if response.contains("not_kept") {
        return writer.at(world, operation, route, &body).await;
    }
    Ok((is_accepted, response))
}

/// Every operation of the public listener, with its method and path.
fn operations(document: &Value) -> impl Iterator<Item = (&str, (&str, &str, &Value))> {
    let paths = document["paths"].as_object().into_iter().flatten();
    let all = paths.flat_map(|(path, methods)| {
        let methods = methods.as_object().into_iter().flatten();
        methods.map(move |(method, operation)| (method.as_str(), path.as_str(), operation))
    });
    all.filter(|(.., operation)| operation["tags"][0] != "admin")
        .map(|route| (text(route.2, "/operationId").trim_end_matches(['_', '1', '2']), route))
}

/// The arguments in which an operation takes a question.
fn question_fields(operation: &Value) -> Vec<&'static str> {
    let properties = &operation["requestBody"]["content"]["application/json"]["schema"]["properties"];
    Vec::from_iter(
        ["query", "prompt"]
            .into_iter()
            .filter(|name| properties[name].is_object()),
    )
}

/// All that a reader is told by one operation, when they ask for a word.
async fn read(world: &World, reader: &Member, route: (&str, &str, &Value), word: &str) -> Result<[String; 2]> {
    let (mut told, ids) = (
        [String::new(), String::new()],
        [(); 3].map(|()| MemoryId::from_bytes([7; 16]).to_string()),
    );
    for project in ["", REPOSITORY] {
        let Some((rest, mut body)) = request(route, &ids, project)? else {
            continue;
        };
        for name in question_fields(route.2) {
            body[name] = json!(format!("What did we decide to use for the {word}?"));
        }
        told[0] += &reader.send(&rest, &body).await?.1;
        if let Some(tool) = route.1.strip_prefix("/api/tools/") {
            told[1] += &reader.at(world, tool, "/mcp/agent", &body).await?.1;
        }
    }
    Ok(told)
}

#[tokio::test(flavor = "multi_thread")]
async fn every_write_reaches_its_audience_and_nobody_else() -> Result<()> {
    let world = World::start()?;
    let operator = Member::operator(&world.dev)?;
    let application = operator.issue(json!({"name": "shop", "service": true})).await?;
    let elsewhere = operator.with_key(json!({"key": world.new_tenant("elsewhere", &GRAPH).await?}));
    let members = [
        (Who::Author, operator.hire("Ana", &GRAPH).await?),
        (Who::Colleague, operator.hire("Ben", &GRAPH).await?),
        (Who::Customer, application.for_user(CUSTOMER)),
        (Who::OtherCustomer, application.for_user("shop/users/bob")),
        (Who::Application, application),
    ];
    let document = members[0].1.get("/api/openapi.json").await?;
    let (writes, reads): (Vec<_>, Vec<_>) =
        operations(&document).partition(|(_, route)| route.2["security"].to_string().contains("write"));
    let listed: BTreeSet<&str> = WRITES
        .map(|(name, _)| name)
        .into_iter()
        .chain(OTHER_WRITES.split(' '))
        .collect();
    assert_eq!(
        BTreeSet::from_iter(writes.iter().map(|(name, _)| *name)),
        listed,
        "give each write a row"
    );

    let (mut faults, mut stored) = (Vec::new(), Vec::new());
    for place @ Place(project, audience, word, writers, _) in &PLACES {
        for (who, member) in members.iter().filter(|(who, _)| writers.contains(who)) {
            // A note's front matter cannot name a personal project.
            for way in WRITES
                .into_iter()
                .filter(|way| (way.0, *project) != ("import_markdown_vault", ".personal"))
                .filter(|way| !project.is_empty() || ![DEFAULT_PROJECT, DOCUMENTS, SOURCE].contains(&way.1))
            {
                let secret = format!("secret{word}{}x", stored.len() + faults.len());
                let (is_stored, reply) = write(&world, [member, &elsewhere], way, place, &secret).await?;
                let is_told = match way {
                    (name, _) if name == "curate" || name.starts_with("import") => true,
                    // Turns reach no end user, so only a note's reply names them.
                    (name, _) if *project == "shop/users" && name != "store_node" => true,
                    (_, "/mcp/agent" | DEFAULT_PROJECT) => {
                        reply.contains(project.trim_start_matches(".all")) && reply.contains("It ")
                    }
                    _ => reply.contains(&format!(r#""audience":"{audience}""#)),
                };
                // A call for one end user imports nothing.
                if is_stored && is_told {
                    stored.push((place, secret));
                } else if is_stored || *who != Who::Customer || !way.0.starts_with("import") {
                    faults.push(format!("{who:?} to {project:?} by {way:?}: {reply:.400}"));
                }
            }
        }
    }

    // A copy has the readers of its new scope, and an end user's memory gets none.
    for (from, to) in [
        (&PLACES[0], &PLACES[2]),
        (&PLACES[1], &PLACES[2]),
        (&PLACES[5], &PLACES[5]),
    ] {
        let author = &members[0].1;
        let secret = format!("secret{}{}x", to.2, stored.len());
        let line = author
            .store(from.0, "rule", &format!("Use {secret} for the {}.", to.2))
            .await?;
        let status = author
            .status(
                &format!("POST /api/graph/nodes/{}/scope", text(&line, "/id")),
                json!({"project": ".all"}),
            )
            .await?;
        assert_eq!(status < 300, to.0 == ".all");
        stored.push((to, secret));
    }

    let mut shown = BTreeSet::new();
    for (who, member) in &members {
        let all = member.export().await?;
        for (Place(project, .., readers), secret) in &stored {
            // An end user's export has only their own project.
            if all.contains(secret) != (readers.contains(who) && (STAFF.contains(who) || *project == CUSTOMER)) {
                faults.push(format!("{who:?} and {secret} in an export"));
            }
        }
        for (name, route) in &reads {
            // Without a question, the request is the same for every word.
            let has_query = !question_fields(route.2).is_empty();
            let mut told = [String::new(), String::new()];
            for Place(_, _, word, ..) in PLACES.iter().take(if has_query { PLACES.len() } else { 1 }) {
                let [rest, agent] = read(&world, member, *route, word).await?;
                told = [told[0].clone() + &rest, told[1].clone() + &agent];
            }
            let covers_end_users = COVER_END_USERS.split(' ').any(|one| one == *name);
            for Place(project, _, word, _, readers) in &PLACES {
                for (told, is_coding) in told.iter().zip([false, true]) {
                    let may =
                        readers.contains(who) && (*project != CUSTOMER || *who == Who::Customer || covers_end_users);
                    match (told.contains(&format!("secret{word}")), may) {
                        (true, true) => drop(shown.insert((*name, is_coding, *word))),
                        (true, false) => faults.push(format!("{who:?} reads {word} by {name}, coding: {is_coding}")),
                        (false, _) => {}
                    }
                }
            }
        }
    }
    ensure!(faults.is_empty(), "{}", faults.join("\n"));
    // The requests do find what they ask for.
    for Place(_, _, word, ..) in &PLACES {
        for (name, is_coding) in [("query_graph", false), ("query_graph", true), ("search", false)] {
            shown
                .get(&(name, is_coding, word))
                .with_context(|| format!("{name} never showed {word}"))?;
        }
    }
    world.stop()
}
