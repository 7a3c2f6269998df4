//! `waggle person`: the people and services of a tenant.

use crate::client::{Client, ClientArgs};
use crate::failure::{self, Failure};
use crate::input::Terminal;
use crate::output::print_warnings;
use crate::output::{Detail, OutputArgs, decode, print_error, row, table};
use anyhow::Result;
use serde::Deserialize;
use serde_json::{Value, json};
use waggle_domain::base::id::TenantId;
use waggle_domain::governance::permissions::Right;

const PATH: &str = "/api/admin/people";

#[derive(Deserialize)]
pub(super) struct Person {
    pub(super) id: String,
    name: String,
    kind: String,
    groups: Vec<String>,
    pub(super) credentials: Vec<Credential>,
    last_used_at: Option<String>,
    removed_at: Option<String>,
}

#[derive(Deserialize)]
pub(super) struct Credential {
    pub(super) author: String,
}

// Without any of these, a listed person's key or invitation has that person's permissions.
#[derive(clap::Args)]
pub struct Restriction {
    /// Restrict the key: it may read memories in these projects (NAME, PREFIX/* or *).
    #[arg(long, value_name = "PATTERN", value_delimiter = ',')]
    read: Vec<String>,
    /// Restrict the key: it may read and write memories in these projects.
    #[arg(long, value_name = "PATTERN", value_delimiter = ',')]
    write: Vec<String>,
    /// Restrict the key: it may read memories and conversations in these projects.
    #[arg(long, value_name = "PATTERN", value_delimiter = ',')]
    transcripts: Vec<String>,
}

impl Restriction {
    pub fn rules(&self) -> Vec<String> {
        let rights = [
            (Right::Read, &self.read),
            (Right::Write, &self.write),
            (Right::Transcripts, &self.transcripts),
        ];
        let rules = rights.into_iter().flat_map(|(right, patterns)| {
            patterns
                .iter()
                .map(move |pattern| format!("{}={pattern}", right.word()))
        });
        rules.collect()
    }
}

#[derive(clap::Subcommand)]
pub enum Verb {
    /// List people and services, with their last use.
    List(Common),
    /// Add a person. `waggle key create --name NAME` does so too.
    Add(Add),
    /// Print a single-use invitation for the sign-in page, where there is no identity provider.
    Invite(Invite),
    /// Rename or regroup a person, or give them a further key or sign-in.
    Edit(Edit),
    /// Make a person an administrator, in Studio and after `waggle login --admin`. Their agents get no further rights.
    Promote(Named),
    /// End a promotion.
    Demote(Named),
    /// Revoke all of a person's keys and refuse their sign-ins, within 5 s.
    Remove(Remove),
}

#[derive(clap::Args)]
pub struct Common {
    /// Required with an operator key. Default: the tenant of the key.
    #[arg(long)]
    tenant_id: Option<TenantId>,
    #[command(flatten)]
    client: ClientArgs,
    #[command(flatten)]
    pub(super) output: OutputArgs,
}

impl Common {
    /// The client, and the tenant that was named.
    pub(super) fn connect(&self) -> Result<(Client, &str)> {
        Ok((
            self.client.tenant_admin()?,
            self.tenant_id.as_ref().map_or("", TenantId::as_str),
        ))
    }
}

#[derive(clap::Args)]
struct Details {
    /// All of their groups, which can be members of projects. Without a value, none.
    #[arg(long, value_delimiter = ',', num_args = 0..=1)]
    groups: Option<Vec<String>>,
    /// A key or sign-in that is theirs, as key:ID or user:SUBJECT. It can then read their personal memory.
    #[arg(long)]
    author: Vec<String>,
}

#[derive(clap::Args)]
pub struct Add {
    /// As colleagues see it.
    name: String,
    /// A program or a team, which has no personal memory.
    #[arg(long)]
    service: bool,
    /// Their ID in the tenant that this one was restored from.
    #[arg(long)]
    id: Option<String>,
    #[command(flatten)]
    details: Details,
    #[command(flatten)]
    common: Common,
    #[command(flatten)]
    detail: Detail,
}

#[derive(clap::Args)]
pub struct Edit {
    /// An ID or a name.
    person: String,
    /// The new name.
    #[arg(long)]
    name: Option<String>,
    /// End their removal. Revoked keys stay revoked.
    #[arg(long)]
    readmit: bool,
    #[command(flatten)]
    details: Details,
    #[command(flatten)]
    common: Common,
    #[command(flatten)]
    detail: Detail,
}

#[derive(clap::Args)]
pub struct Named {
    /// An ID or a name.
    person: String,
    #[command(flatten)]
    common: Common,
}

#[derive(clap::Args)]
pub struct Remove {
    /// An ID or a name.
    person: String,
    /// Also erase their personal memory and all that they wrote under any credential. This cannot be undone.
    #[arg(long)]
    erase: bool,
    /// With --erase, do not ask.
    #[arg(long)]
    yes: bool,
    #[command(flatten)]
    common: Common,
    #[command(flatten)]
    detail: Detail,
}

#[derive(clap::Args)]
pub struct Invite {
    /// A new person's name, or the ID or name of one who has to sign in again.
    person: String,
    /// What they may do.
    #[arg(long, value_delimiter = ',', default_value = "graph:read,graph:write")]
    scopes: Vec<String>,
    /// The invitation is for somebody who is already listed, and opens their personal memory.
    #[arg(long)]
    again: bool,
    #[command(flatten)]
    restriction: Restriction,
    #[command(flatten)]
    common: Common,
}

fn invite(client: &Client, tenant: &str, args: &Invite) -> Result<()> {
    let person = match find(client, tenant, &args.person) {
        Err(error) if !args.again && Failure::from_error(&error).exit == failure::NOT_FOUND => None,
        Ok(_) if !args.again => {
            let what = format!("{:?} is listed already", args.person);
            return Err(Failure::new(failure::CONFLICT, what)
                .next("pass --again for the same person, or give another name")
                .into());
        }
        found => Some(found?),
    };
    // Its sign-ins have a maximum age, so the key behind them needs none.
    let mut body = json!({"tenant_id": tenant, "name": args.person, "person": person, "scopes": args.scopes, "expires_in_days": 0});
    if let rules @ [_, ..] = args.restriction.rules().as_slice() {
        body["permissions"] = json!(rules);
    }
    let response = client.post("/api/admin/invitations", &body)?;
    let [invitation, end] = ["invitation", "expires_at"].map(|name| response[name].as_str().unwrap_or_default());
    args.common.output.show(&response, || {
        let link = response["link"]
            .as_str()
            .map(|link| format!("As a link: {link}\n"))
            .unwrap_or_default();
        let ended = if response["ended_key_ids"].is_null() {
            ""
        } else {
            "Their earlier, unused invitation no longer works.\n"
        };
        format!(
            "{invitation}\nSend it privately. It works once, on the gateway's sign-in page, until {end}.\n{link}{ended}"
        )
    })
}

fn set_promoted(client: &Client, tenant: &str, args: &Named, promotes: bool) -> Result<()> {
    let id = find(client, tenant, &args.person)?;
    let team = client
        .get(&format!("/api/admin/team?tenant_id={tenant}"))
        .unwrap_or_default();
    let was_promoted = team["administrators"].as_array().map(|all| all.contains(&json!(id)));
    let path = format!("/api/admin/team/administrators/{id}?tenant_id={tenant}");
    let response = if promotes {
        client.put(&path, &json!({}))?
    } else {
        client.delete(&path)?
    };
    let name = &args.person;
    let is_unchanged = was_promoted == Some(promotes);
    args.common.output.show(&response, || match (promotes, is_unchanged) {
        (true, true) => format!("{name} is an administrator already, so nothing changed.\n"),
        (false, true) => format!("{name} was not promoted, so nothing changed.\n"),
        (true, false) => {
            "Promoted. It counts for their sign-ins that begin a few seconds from now, or later.\n".to_owned()
        }
        (false, false) => "Demoted. A key that has admin scopes itself keeps them.\n".to_owned(),
    })
}

pub fn run(verb: &Verb) -> Result<()> {
    let (Verb::List(common)
    | Verb::Add(Add { common, .. })
    | Verb::Invite(Invite { common, .. })
    | Verb::Edit(Edit { common, .. })
    | Verb::Promote(Named { common, .. })
    | Verb::Demote(Named { common, .. })
    | Verb::Remove(Remove { common, .. })) = verb;
    let (client, tenant) = common.connect()?;
    let path_of = |person: &str| find(&client, tenant, person).map(|id| format!("{PATH}/{id}?tenant_id={tenant}"));
    let mut response = match verb {
        Verb::Invite(args) => return invite(&client, tenant, args),
        Verb::Promote(args) => return set_promoted(&client, tenant, args, true),
        Verb::Demote(args) => return set_promoted(&client, tenant, args, false),
        Verb::List(_) => {
            let (mut response, mut people) = list(&client, tenant)?;
            let team = client.get(&format!("/api/admin/team?tenant_id={tenant}"))?;
            let promoted = team["administrators"].as_array().map(Vec::as_slice).unwrap_or_default();
            for person in people.iter_mut().filter(|person| promoted.contains(&json!(person.id))) {
                "administrator".clone_into(&mut person.kind);
            }
            let invitations = invitations(&client, tenant);
            for person in response["people"].as_array_mut().into_iter().flatten() {
                if let Some(until) = person["id"].as_str().and_then(|id| invitations.get(id)) {
                    person["invited_until"] = json!(until);
                }
            }
            common.output.show(&response, || people_table(&people))?;
            for person in &people {
                if let Some(until) = invitations.get(&person.id) {
                    print_error(&format!(
                        "note: {} has not accepted their invitation, which works until {until}",
                        person.name
                    ));
                }
            }
            return Ok(());
        }
        Verb::Add(Add {
            name,
            service,
            id,
            details,
            ..
        }) => client.post(
            &format!("{PATH}?tenant_id={tenant}"),
            &json!({"name": name, "service": service, "id": id, "groups": details.groups, "authors": details.author}),
        )?,
        Verb::Edit(Edit {
            person,
            name,
            readmit,
            details,
            ..
        }) => client.post(
            &path_of(person)?,
            &json!({"name": name, "readmit": readmit, "groups": details.groups, "authors": details.author}),
        )?,
        Verb::Remove(remove) => {
            let path = path_of(&remove.person)?;
            if remove.erase
                && !remove.yes
                && let Some(terminal) = Terminal::find(false)
            {
                let id = find(&client, tenant, &remove.person)?;
                let (_, people) = list(&client, tenant)?;
                for person in people.iter().filter(|person| person.id == id) {
                    super::erase::confirm_person(&client, tenant, person, &terminal)?;
                }
            }
            client.delete(&path)?
        }
    };
    let people: [Person; 1] = [decode(&response)?];
    print_warnings(&response);
    if matches!(verb, Verb::Add(_) | Verb::Edit(Edit { name: Some(_), .. })) {
        warn_of_namesake(&client, tenant, &people[0]);
    }
    let (said, detail) = summary(verb, &people[0]).unwrap_or_default();
    let output = common.output.with(detail);
    let Verb::Remove(Remove { erase: true, .. }) = verb else {
        return output.show(&response, || said);
    };
    let mut report = super::erase::person(&client, tenant, &people[0])?;
    response["erasure"] = report.clone();
    // The person was found, so nothing was misspelled.
    report["nothing_matched"] = json!(false);
    output.show(&response, || said + &super::erase::summary(&report))?;
    super::erase::check(&report)
}

fn warn_of_namesake(client: &Client, tenant: &str, Person { id, name, .. }: &Person) {
    let (_, all) = list(client, tenant).unwrap_or_default();
    if all
        .iter()
        .any(|other| other.id != *id && other.name.to_lowercase() == name.to_lowercase())
    {
        print_error(&format!(
            "warning: somebody else is called {name:?} too; `waggle person edit {id} --name NAME` tells them apart"
        ));
    }
}

/// What happened to a person, and whether the whole record is wanted instead.
fn summary(verb: &Verb, person: &Person) -> Option<(String, Detail)> {
    let (Verb::Add(Add { detail, .. }) | Verb::Edit(Edit { detail, .. }) | Verb::Remove(Remove { detail, .. })) = verb
    else {
        return None;
    };
    let name = &person.name;
    let groups = match person.groups.as_slice() {
        [] => "no group".to_owned(),
        groups => groups.join(", "),
    };
    let said = match verb {
        Verb::Add(add) if add.service => {
            format!(
                "Added the service {name}. `waggle key create --person {}` gives it a key.\n",
                person.id
            )
        }
        Verb::Add(_) => {
            format!(
                "Added {name}, who is in {groups}. `waggle person invite --again {}` lets them sign in.\n",
                person.id
            )
        }
        Verb::Edit(edit) if edit.readmit => {
            format!("Readmitted {name}, who is in {groups}. Their revoked keys stay revoked.\n")
        }
        Verb::Edit(_) => format!("Changed {name}, who is in {groups}.\n"),
        Verb::Remove(remove) => {
            let kept = if remove.erase { "" } else { " What they wrote stays." };
            format!("Removed {name}. Their keys and sign-ins end within 5 s.{kept}\n")
        }
        _ => return None,
    };
    Some((said, *detail))
}

fn list(client: &Client, tenant: &str) -> Result<(Value, Vec<Person>)> {
    let response = client.get_all(&format!("{PATH}?tenant_id={tenant}"), "people")?;
    let mut people = decode::<Vec<Person>>(&response["people"])?;
    people.sort_by_cached_key(|person| person.name.to_lowercase());
    Ok((response, people))
}

/// When each pending invitation ends, by its person's ID. Empty for a caller who may not list keys.
fn invitations(client: &Client, tenant: &str) -> std::collections::BTreeMap<String, String> {
    let listed = client
        .get_all(&format!("/api/admin/keys?tenant_id={tenant}"), "keys")
        .unwrap_or_default();
    let keys = listed["keys"].as_array().into_iter().flatten();
    let invitation = |key: &Value| {
        Some((
            key["person"]["id"].as_str()?.to_owned(),
            key["invited_until"].as_str()?.to_owned(),
        ))
    };
    keys.filter_map(invitation).collect()
}

/// The names of the writers behind credentials such as `key:ID`.
pub struct Writers(std::collections::BTreeMap<String, String>);

impl Writers {
    /// Knows nobody if the caller may not list people.
    pub fn of(client: &Client, tenant: &str) -> Self {
        let (_, people) = list(client, tenant).unwrap_or_default();
        let mut names = std::collections::BTreeMap::new();
        for person in people {
            names.extend(
                person
                    .credentials
                    .into_iter()
                    .map(|one| (one.author, person.name.clone())),
            );
        }
        Self(names)
    }

    pub fn name(&self, credential: &str) -> String {
        self.0.get(credential).map_or(credential, String::as_str).to_owned()
    }

    /// A credential of the person with this name or ID. Anything else is taken for a credential already.
    pub(super) fn credential(client: &Client, tenant: &str, given: &str) -> Result<String> {
        if given.contains(':') {
            return Ok(given.to_owned());
        }
        let id = match find(client, tenant, given) {
            Err(error) if Failure::from_error(&error).exit == failure::NOT_FOUND => return Ok(given.to_owned()),
            found => found?,
        };
        let (_, people) = list(client, tenant)?;
        let own = people
            .into_iter()
            .filter(|person| person.id == id)
            .flat_map(|person| person.credentials);
        Ok(own.map(|one| one.author).next().unwrap_or_else(|| given.to_owned()))
    }
}

/// The ID of the one person with this ID or name.
pub fn find(client: &Client, tenant: &str, given: &str) -> Result<String> {
    if given.parse::<waggle_domain::base::owner::PersonId>().is_ok() {
        return Ok(given.to_owned());
    }
    let named = list(client, tenant)?
        .1
        .into_iter()
        .filter(|person| person.name.to_lowercase() == given.trim().to_lowercase());
    match named.map(|person| person.id).collect::<Vec<_>>().as_slice() {
        [id] => Ok(id.clone()),
        [] => Err(
            Failure::new(failure::NOT_FOUND, format!("no person is called {given:?}"))
                .next("see `waggle person list`")
                .into(),
        ),
        ids => Err(
            Failure::new(failure::USAGE, format!("{} people are called {given:?}", ids.len()))
                .next(format!("give one of their IDs: {}", ids.join(", ")))
                .into(),
        ),
    }
}

fn people_table(people: &[Person]) -> String {
    let row = |person: &Person| {
        let kind = if person.removed_at.is_some() {
            "removed"
        } else {
            &person.kind
        };
        row![
            person.id,
            person.name,
            kind,
            person.groups,
            person.credentials.len(),
            person.last_used_at
        ]
    };
    table(
        &["ID", "NAME", "KIND", "GROUPS", "CREDENTIALS", "LAST USED"],
        &people.iter().map(row).collect::<Vec<_>>(),
    )
}
