//! What an operation is, and its type-erased entry in the registry.

use std::marker::PhantomData;

use futures::future::BoxFuture;
use http::{Method, StatusCode};
use schemars::{JsonSchema, Schema, SchemaGenerator};
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::Value;
use waggle_domain::cluster::meta::KeyScopes;
pub use waggle_formats::mcp::ToolSet;

use super::agent::AgentTool;
use super::context::Context;
use crate::arguments::{Arguments, Field, fields_of};
use crate::fault::Fault;
use crate::response::{Answer, Attached, Item, ListOf, Needs};

/// Implemented by an operation's input. Field doc comments are the descriptions that clients see.
pub(crate) trait Operation: DeserializeOwned + JsonSchema + Send + 'static {
    type Output: Serialize + JsonSchema;
    const TITLE: &str;
    const DESCRIPTION: &str;
    const EFFECT: Effect;
    const PAYLOAD: Payload = Payload::Arguments;

    fn run(self, cx: &Context<'_>) -> impl Future<Output = Outcome<Self>> + Send;
}

pub(crate) type Outcome<O> = Result<Reply<<O as Operation>::Output>, Fault>;

/// Selects the rate limit and the MCP tool annotations.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Effect {
    Read,
    Write,
    IdempotentWrite,
    Destructive,
}

/// What the HTTP bodies carry.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Payload {
    Arguments,
    /// The operation reads the request body, of this media type. Arguments are in the query string.
    Upload(&'static str),
    /// The response is a file.
    Download,
}

/// Who may call an operation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Access {
    /// On the public listener, always for the credential's own tenant.
    Tenant(KeyScopes),
    /// On the admin listener. An operator may select another tenant.
    Admin(KeyScopes),
    /// On the admin listener, for keys of the operator tenant only.
    Operator(KeyScopes),
}

/// Which confined callers may call an operation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Reach {
    /// It acts on the whole tenant, so none may.
    Tenant,
    /// It respects namespace permissions, but is about the team and not for an end user.
    Team,
    /// It respects namespace permissions and `Waggle-User`.
    Namespaces,
}

/// Whether a read covers the end users although it names none.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum EndUsers {
    OnlyIfNamed,
    ListedForAdministrators,
    /// It must miss nothing, like an export.
    Covered,
}

/// What an operation does with its argument `project`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ProjectUse {
    /// It selects what is stored there.
    Selects,
    /// The same, in a read that any replica may serve.
    SelectsBounded,
    /// It selects the end users below it.
    Groups,
    /// It deletes what is stored there.
    Removes,
    /// It erases an end user, under any spelling of their ID.
    Erases,
    /// It stores new text there.
    Stores,
    /// It copies a file's records there, or without a project to where each says.
    Imports,
}

/// An operation's result. Paginated lists start empty in `output` and are filled from `items` as far as the budget allows.
pub(crate) struct Reply<T> {
    pub(super) answer: Answer,
    /// Overrides the route's status.
    pub(super) status: Option<StatusCode>,
    pub(super) file: Option<http::Response<axum::body::Body>>,
    output: PhantomData<fn() -> T>,
}

impl<T: Serialize> From<T> for Reply<T> {
    fn from(output: T) -> Self {
        Self {
            answer: Answer::of(&output),
            status: None,
            file: None,
            output: PhantomData,
        }
    }
}

impl<T: Serialize> Reply<T> {
    /// `items` are in order of importance.
    pub(super) fn with_items(output: T, items: Vec<Item>) -> Self {
        let mut reply = Self::from(output);
        reply.answer.items = items;
        reply
    }

    /// Adds a list entry that is shown once the memories it needs are shown.
    pub(super) fn attach<V: Serialize>(&mut self, list: ListOf<V>, value: V, needs: Needs) {
        self.answer.attached.push(Attached::new(list, &value, needs));
    }
}

#[derive(Clone, Debug)]
pub(crate) struct Route {
    pub(crate) method: Method,
    /// A `{parameter}` is the input field of that name.
    pub(crate) path: String,
    pub(crate) status: StatusCode,
    /// The name that the operation is called by, which may be an alias.
    pub(crate) name: &'static str,
}

type Run = for<'a> fn(&'a Context<'a>, Arguments) -> BoxFuture<'a, Result<Reply<()>, Fault>>;

pub(crate) struct Entry {
    pub(crate) name: &'static str,
    pub(crate) title: &'static str,
    pub(crate) description: &'static str,
    pub(crate) access: Access,
    pub(crate) effect: Effect,
    pub(crate) payload: Payload,
    pub(crate) fields: Vec<Field>,
    pub(crate) output: fn(&mut SchemaGenerator) -> Schema,
    pub(crate) routes: Vec<Route>,
    pub(crate) is_tool: bool,
    pub(crate) is_core: bool,
    /// An admin operation that `gateway.tenant_admin` also serves on the public listener.
    pub(crate) is_for_laptops: bool,
    /// Its body can name every project of a tenant, and so may be larger than that of other admin calls.
    pub(crate) takes_all_projects: bool,
    /// Accepted tool names that are not listed.
    pub(crate) aliases: &'static [&'static str],
    pub(crate) reach: Reach,
    pub(crate) project_use: ProjectUse,
    pub(crate) end_users: EndUsers,
    /// The event type and resource type that a successful read leaves in the audit log.
    pub(crate) read_event: (&'static str, &'static str),
    /// A dry run of it searches the tenant's text, which is audited.
    pub(crate) has_searching_dry_run: bool,
    /// An agent takes its result as context.
    pub(crate) is_context: bool,
    /// Its result briefs a coding agent.
    pub(crate) is_briefing: bool,
    /// It searches for the contents of a file.
    pub(crate) is_bundle: bool,
    /// Its project holds turns.
    pub(crate) has_turns: bool,
    /// Its result goes to a model, so over REST too its token budget keeps its default.
    pub(crate) is_for_model: bool,
    /// How it appears at `/mcp/agent`.
    pub(crate) agent: Option<&'static AgentTool>,
    pub(super) run: Run,
}

fn unreadable(error: serde_json::Error) -> Fault {
    Fault::validation("", error.to_string())
}

impl Entry {
    /// Whether a connection's defaults apply. A removal must name what it takes.
    pub(crate) fn takes_defaults(&self) -> bool {
        matches!(self.project_use, ProjectUse::Selects | ProjectUse::Stores) && !self.is_destructive()
    }

    pub(super) fn new<O: Operation>(name: &'static str, access: Access) -> Self {
        Self {
            name,
            title: O::TITLE,
            description: O::DESCRIPTION,
            access,
            effect: O::EFFECT,
            payload: O::PAYLOAD,
            fields: fields_of(O::json_schema),
            output: SchemaGenerator::subschema_for::<O::Output>,
            routes: Vec::new(),
            is_tool: false,
            is_core: false,
            is_for_laptops: false,
            takes_all_projects: false,
            aliases: &[],
            reach: Reach::Tenant,
            project_use: ProjectUse::Selects,
            end_users: EndUsers::OnlyIfNamed,
            read_event: match access {
                Access::Admin(_) | Access::Operator(_) => ("admin.read", "operation"),
                Access::Tenant(_) if O::PAYLOAD == Payload::Download => ("export.downloaded", "graph"),
                Access::Tenant(_) => ("record.read", "node"),
            },
            has_searching_dry_run: false,
            is_context: false,
            is_briefing: false,
            is_bundle: false,
            has_turns: false,
            is_for_model: false,
            agent: None,
            run: |cx, arguments| {
                Box::pin(async move {
                    let input: O = serde_json::from_value(Value::Object(arguments)).map_err(unreadable)?;
                    let Reply {
                        answer, status, file, ..
                    } = input.run(cx).await?;
                    Ok(Reply {
                        answer,
                        status,
                        file,
                        output: PhantomData,
                    })
                })
            },
        }
    }

    pub(crate) const fn scopes(&self) -> KeyScopes {
        let (Access::Tenant(scopes) | Access::Admin(scopes) | Access::Operator(scopes)) = self.access;
        scopes
    }

    pub(crate) const fn is_admin(&self) -> bool {
        !matches!(self.access, Access::Tenant(_))
    }

    pub(crate) fn is_read_only(&self) -> bool {
        self.effect == Effect::Read
    }

    pub(crate) fn is_destructive(&self) -> bool {
        self.effect == Effect::Destructive
    }

    pub(crate) fn is_idempotent(&self) -> bool {
        self.effect != Effect::Write
    }

    pub(crate) fn field(&self, name: &str) -> Option<&Field> {
        self.fields.iter().find(|field| field.name == name)
    }

    /// Whether the response is split into pages by its token budget.
    pub(crate) fn is_paginated(&self) -> bool {
        self.field("token_budget").is_some() && self.field("cursor").is_some()
    }
}

impl Entry {
    pub(crate) fn is_in(&self, set: ToolSet) -> bool {
        match set {
            ToolSet::All => true,
            ToolSet::Core => self.is_core,
            ToolSet::ReadOnly => self.is_read_only(),
            ToolSet::Agent => self.agent.is_some(),
        }
    }
}
