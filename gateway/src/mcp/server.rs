//! The MCP methods. One server value per request, sharing one [`App`]; nothing of a request stays behind.

use std::future::ready;
use std::sync::Arc;

use http::request::Parts;
use rmcp::model::{
    CacheScope, CallToolRequestParams, CallToolResponse, CallToolResult, CompleteRequestParams, CompleteResult,
    CompletionInfo, ContentBlock, DiscoverResult, ErrorData, GetPromptRequestParams, GetPromptResponse, Implementation,
    ListPromptsResult, ListResourceTemplatesResult, ListResourcesResult, ListToolsResult, MetaObject,
    PaginatedRequestParams, ProtocolVersion, ReadResourceRequestParams, ReadResourceResponse, ReadResourceResult,
    Resource, ResourceContents, ServerCapabilities, ServerConfig, Tool,
};
use rmcp::service::RequestContext;
use rmcp::transport::streamable_http_server::session::never::NeverSessionManager;
use rmcp::transport::streamable_http_server::{StreamableHttpServerConfig, StreamableHttpService};
use rmcp::{RoleServer, ServerHandler};
use serde_json::json;
use tokio_util::sync::CancellationToken;

use super::{defaults, research};
use crate::arguments::Arguments;
use crate::auth::Caller;
use crate::fault::Fault;
use crate::http::request::{base_url, checked_request_id, idempotency_key};
use crate::mcp::policy;
use crate::mcp::schema::{self, INSTRUCTIONS};
use crate::ops::Surface;
use crate::ops::{Entry, Request, ToolSet, agent, execute, registry};
use crate::response::Fitted;
use crate::state::App;
use crate::trace::{self, Trace};

/// How long clients may keep lists, which depend on path and credential only.
const LIST_TTL_MS: u64 = 300_000;

pub(crate) type McpService = StreamableHttpService<Mcp, NeverSessionManager>;

/// Names an HTTP request; also the request id of a write whose caller gave none.
#[derive(Clone, Debug)]
pub(crate) struct HttpRequestId(pub(crate) String);

/// The MCP side of one path.
#[derive(Clone)]
pub(crate) struct Mcp {
    app: Arc<App>,
    set: ToolSet,
    /// It shows `search` and `fetch` in place of the set.
    is_research: bool,
}

/// The library's service for one path. Host, Origin and body size are the gate's business, which has passed every
/// request before.
pub(crate) fn service(app: Arc<App>, set: ToolSet, is_research: bool, abandon: &CancellationToken) -> McpService {
    let config = StreamableHttpServerConfig::default()
        .with_legacy_session_mode(false)
        .with_json_response(true)
        .with_stateless_protocol_metadata_required(false)
        .with_max_request_body_bytes(app.limits.body_bytes_max())
        .with_cancellation_token(abandon.clone())
        .disable_allowed_hosts()
        .disable_allowed_origins();
    let mcp = Mcp { app, set, is_research };
    StreamableHttpService::new(
        move || Ok(mcp.clone()),
        Arc::new(NeverSessionManager::default()),
        config,
    )
}

/// What the gate put into the request.
struct Asked<'a> {
    caller: &'a Caller,
    request_id: &'a str,
    parts: &'a Parts,
}

fn asked(context: &RequestContext<RoleServer>) -> Result<Asked<'_>, ErrorData> {
    let found = context.extensions.get::<Parts>().and_then(|parts| {
        let caller = parts.extensions.get::<Caller>()?;
        let HttpRequestId(request_id) = parts.extensions.get::<HttpRequestId>()?;
        Some(Asked {
            caller,
            request_id,
            parts,
        })
    });
    // Unreachable behind the gate.
    found.ok_or_else(|| ErrorData::internal_error("the request has no principal", None))
}

fn is_modern(context: &RequestContext<RoleServer>) -> bool {
    context
        .protocol_version()
        .is_some_and(|version| version >= ProtocolVersion::V_2026_07_28)
}

impl Mcp {
    fn surface(&self) -> Surface {
        if self.is_research {
            Surface::Rest
        } else if self.set == ToolSet::Agent {
            Surface::Agent
        } else {
            Surface::Mcp
        }
    }

    async fn run_tool(
        &self,
        tool: &'static Entry,
        params: CallToolRequestParams,
        context: &RequestContext<RoleServer>,
        asked: &Asked<'_>,
    ) -> Result<Fitted, Fault> {
        let request = async {
            let mut arguments = params.arguments.unwrap_or_default();
            registry::apply_alias(&params.name, &mut arguments);
            let meta = |key: &str| context.meta.get(key).map(|value| value.as_str().unwrap_or_default());
            let bounded = match meta("waggle/consistency") {
                None | Some("linearizable") => false,
                Some("bounded") => true,
                Some(_) => {
                    let what = "_meta 'waggle/consistency' must be bounded or linearizable";
                    return Err(Fault::validation("waggle/consistency", what));
                }
            };
            Ok(Request {
                base_url: base_url(&self.app, asked.parts),
                bounded,
                defaults: defaults::of(&asked.parts.uri)?,
                read_after: meta("waggle/readAfter").map(str::to_owned),
                ..Request::new(self.surface(), arguments, request_id(context, asked)?)
            })
        };
        Ok(execute(&self.app, asked.caller, tool, request).await?.content)
    }

    /// Runs an operation without arguments or token budget, for a resource or a completion.
    async fn read(&self, operation: &str, asked: &Asked<'_>) -> Result<Fitted, Fault> {
        let entry = registry::find(operation).ok_or_else(Fault::internal)?;
        let request = Request::new(Surface::Rest, Arguments::new(), asked.request_id.to_owned());
        Ok(Box::pin(execute(&self.app, asked.caller, entry, ready(Ok(request))))
            .await?
            .content)
    }
}

/// The library runs a call in a task of its own, which outlives the request. This ends a read when its client has gone.
async fn while_asked<T>(parts: &Parts, read: impl Future<Output = T>) -> Result<T, ErrorData> {
    let Some(asker) = parts.extensions.get::<crate::http::connections::Asker>() else {
        return Ok(read.await);
    };
    let done = asker.gone.run_until_cancelled(read).await;
    done.ok_or_else(|| ErrorData::internal_error("the client has gone", None))
}

/// The caller's id of a write, or the HTTP request's.
fn request_id(context: &RequestContext<RoleServer>, asked: &Asked<'_>) -> Result<String, Fault> {
    let in_meta = match context.meta.get("waggle/requestId") {
        None => None,
        Some(value) => Some(
            value
                .as_str()
                .ok_or_else(|| Fault::validation("waggle/requestId", "_meta 'waggle/requestId' must be a string"))?,
        ),
    };
    let in_header = idempotency_key(&asked.parts.headers)?;
    let id = match (in_meta, in_header) {
        (Some(one), Some(two)) if one != two => {
            return Err(Fault::validation(
                "waggle/requestId",
                "_meta 'waggle/requestId' and the header Idempotency-Key differ; send one",
            ));
        }
        (Some(id), _) | (None, Some(id)) => id,
        (None, None) => return Ok(asked.request_id.to_owned()),
    };
    checked_request_id("waggle/requestId", id)
}

pub(crate) fn tool_result(outcome: Result<Fitted, Fault>, request_id: &str) -> CallToolResult {
    match outcome {
        Ok(fitted) => {
            let mut result = CallToolResult::success(vec![ContentBlock::text(fitted.text)]);
            if let Some(link) = fitted.link {
                let resource = Resource::new(link.uri, link.name).with_mime_type(link.mime_type);
                result.content.push(ContentBlock::resource_link(resource));
            }
            result.structured_content = Some(fitted.structured);
            if let Some(read_at) = fitted.read_at {
                let mut meta = MetaObject::default();
                meta.0.insert("waggle/readAt".to_owned(), read_at.into());
                result.meta = Some(meta);
            }
            result
        }
        Err(fault) => {
            let mut result = CallToolResult::error(vec![ContentBlock::text(fault.text())]);
            result.structured_content = Some(fault.fields(request_id).into());
            result
        }
    }
}

impl ServerHandler for Mcp {
    fn get_info(&self) -> ServerConfig {
        let capabilities = ServerCapabilities::builder()
            .enable_tools()
            .enable_prompts()
            .enable_resources()
            .enable_completions()
            .build();
        let mut identity = Implementation::new("waggle", env!("CARGO_PKG_VERSION"));
        identity.title = Some("Waggle memory".to_owned());
        ServerConfig::new(capabilities)
            .with_server_info(identity)
            .with_instructions(if self.is_research {
                research::INSTRUCTIONS
            } else if self.set == ToolSet::Agent {
                agent::INSTRUCTIONS
            } else {
                INSTRUCTIONS
            })
    }

    fn discover(
        &self,
        _: RequestContext<RoleServer>,
    ) -> impl Future<Output = Result<DiscoverResult, ErrorData>> + Send + '_ {
        let versions = self.supported_protocol_versions().into_owned();
        let answer = DiscoverResult::from_server_info(versions, self.get_info())
            .with_ttl_ms(LIST_TTL_MS)
            .with_cache_scope(CacheScope::Private);
        ready(Ok(answer))
    }

    async fn list_tools(
        &self,
        _page: Option<PaginatedRequestParams>,
        context: RequestContext<RoleServer>,
    ) -> Result<ListToolsResult, ErrorData> {
        let Asked { caller, parts, .. } = asked(&context)?;
        let mut tools = if self.is_research {
            research::tools()
        } else {
            schema::list_tools(self.set, |tool| caller.is_allowed(tool))
        };
        let given = defaults::of(&parts.uri).map_err(|fault| ErrorData::invalid_params(fault.text(), None))?;
        defaults::describe(&mut tools, &given);
        let list = ListToolsResult::with_all_items(tools);
        Ok(if is_modern(&context) {
            list.with_ttl_ms(LIST_TTL_MS).with_cache_scope(CacheScope::Private)
        } else {
            list
        })
    }

    fn get_tool(&self, name: &str) -> Option<Tool> {
        schema::definition(name)
    }

    async fn call_tool(
        &self,
        request: CallToolRequestParams,
        context: RequestContext<RoleServer>,
    ) -> Result<CallToolResponse, ErrorData> {
        let asked = asked(&context)?;
        // The library runs a call in a task of its own.
        let trace = asked.parts.extensions.get::<Option<Trace>>().cloned().flatten();
        let meta = |key: &str| context.meta.get(key).and_then(|value| value.as_str());
        // A name that is not known is the caller's text.
        let tool = ["search", "fetch"]
            .into_iter()
            .find(|name| self.is_research && request.name == *name);
        if let Some((trace, tool)) = trace
            .as_ref()
            .zip(tool.or(registry::find(&request.name).map(|entry| entry.name)))
        {
            trace.tool_call(tool, meta("traceparent"), meta("tracestate"));
        }
        if self.is_research {
            // It only marks titles, and the search itself reports a failure.
            let sharing = self.app.sharing.of(&self.app, &asked.caller.tenant).await;
            let research = research::Research {
                sharing: sharing.unwrap_or_default(),
                app: &self.app,
                caller: asked.caller,
                request_id: asked.request_id,
                uri: &asked.parts.uri,
                base_url: base_url(&self.app, asked.parts),
                end_user: Default::default(),
            };
            let read = trace::within(trace, Box::pin(research.call(request)));
            return Ok(while_asked(asked.parts, read).await??.into());
        }
        let Some(tool) = registry::find(&request.name).filter(|entry| entry.is_tool) else {
            let name: String = request.name.chars().take(64).flat_map(char::escape_debug).collect();
            return Err(ErrorData::invalid_params(
                format!("unknown tool '{name}'; tools/list names all"),
                None,
            ));
        };
        if !tool.is_in(self.set) {
            let what = format!("tool '{}' is not on {}; call it on /mcp", tool.name, self.set.path());
            return Err(ErrorData::invalid_params(what, None));
        }
        let format = request
            .arguments
            .as_ref()
            .and_then(|given| given.get("format")?.as_str());
        let asks_for_json = format.is_some_and(|format| format.trim().eq_ignore_ascii_case("json"));
        let call = trace::within(trace, Box::pin(self.run_tool(tool, request, &context, &asked)));
        // A write goes on, because some take several commands.
        let outcome = if tool.is_read_only() {
            while_asked(asked.parts, call).await?
        } else {
            call.await
        };
        let label = match &outcome {
            Ok(fitted) => {
                crate::metric::count_response_bytes(fitted.bytes());
                "ok"
            }
            Err(fault) => fault.code,
        };
        metrics::counter!("waggle_mcp_tool_calls_total", "tool" => tool.name, "outcome" => label).increment(1);
        let mut result = tool_result(outcome, asked.request_id);
        // Several clients would give their model this copy in place of the lines.
        result
            .structured_content
            .take_if(|_| self.set == ToolSet::Agent && !asks_for_json);
        Ok(result.into())
    }

    async fn list_prompts(
        &self,
        _page: Option<PaginatedRequestParams>,
        context: RequestContext<RoleServer>,
    ) -> Result<ListPromptsResult, ErrorData> {
        let list = ListPromptsResult::with_all_items(vec![policy::prompt()]);
        Ok(if is_modern(&context) {
            list.with_ttl_ms(LIST_TTL_MS).with_cache_scope(CacheScope::Private)
        } else {
            list
        })
    }

    async fn get_prompt(
        &self,
        request: GetPromptRequestParams,
        _context: RequestContext<RoleServer>,
    ) -> Result<GetPromptResponse, ErrorData> {
        policy::get_prompt(&request).map(GetPromptResponse::from)
    }

    async fn list_resources(
        &self,
        _page: Option<PaginatedRequestParams>,
        context: RequestContext<RoleServer>,
    ) -> Result<ListResourcesResult, ErrorData> {
        let list = ListResourcesResult::with_all_items(policy::resources(asked(&context)?.caller.scopes));
        Ok(if is_modern(&context) {
            list.with_ttl_ms(LIST_TTL_MS).with_cache_scope(CacheScope::Private)
        } else {
            list
        })
    }

    async fn list_resource_templates(
        &self,
        _page: Option<PaginatedRequestParams>,
        context: RequestContext<RoleServer>,
    ) -> Result<ListResourceTemplatesResult, ErrorData> {
        let list = ListResourceTemplatesResult::with_all_items(Vec::new());
        Ok(if is_modern(&context) {
            list.with_ttl_ms(LIST_TTL_MS).with_cache_scope(CacheScope::Private)
        } else {
            list
        })
    }

    async fn read_resource(
        &self,
        request: ReadResourceRequestParams,
        context: RequestContext<RoleServer>,
    ) -> Result<ReadResourceResponse, ErrorData> {
        let asked = asked(&context)?;
        let refused = |fault: Fault| {
            let data = Some(fault.fields(asked.request_id).into());
            // A missing scope is the caller's mistake, like a resource that does not exist.
            if fault.status == 403 {
                ErrorData::invalid_params(fault.text(), data)
            } else {
                ErrorData::internal_error(fault.text(), data)
            }
        };
        let (text, ttl_ms) = match request.uri.as_str() {
            policy::POLICY_URI => (policy::POLICY.to_owned(), LIST_TTL_MS),
            schema::GRAPH_APP_URI => (include_str!("../../studio/dist/mcp-app.html").to_owned(), LIST_TTL_MS),
            policy::STATS_URI => (self.read("get_stats", &asked).await.map_err(refused)?.text, 0),
            policy::RECENT_URI => (self.read("recent_memories", &asked).await.map_err(refused)?.text, 0),
            _ => {
                let uri: String = request.uri.chars().take(256).collect();
                return Err(ErrorData::resource_not_found(
                    "unknown resource; resources/list names all",
                    Some(json!({"uri": uri})),
                ));
            }
        };
        let mime_type = if request.uri == schema::GRAPH_APP_URI {
            "text/html;profile=mcp-app"
        } else {
            "text/plain"
        };
        let contents = vec![ResourceContents::text(text, request.uri).with_mime_type(mime_type)];
        let mut result = ReadResourceResult::new(contents);
        if is_modern(&context) {
            result = result.with_ttl_ms(ttl_ms).with_cache_scope(CacheScope::Private);
        }
        Ok(result.into())
    }

    /// Argument values of the prompt: names that the tenant uses.
    async fn complete(
        &self,
        request: CompleteRequestParams,
        context: RequestContext<RoleServer>,
    ) -> Result<CompleteResult, ErrorData> {
        const NAMES_LISTED_MAX: usize = 1_000;
        let asked = asked(&context)?;
        if request.r#ref.as_prompt_name() != Some(policy::PROMPT) {
            return Ok(CompleteResult::new(CompletionInfo::default()));
        }
        let Ok(Fitted { structured: names, .. }) = self.read("scope_names", &asked).await else {
            return Ok(CompleteResult::new(CompletionInfo::default()));
        };
        let prefix = request.argument.value.to_lowercase();
        let names = names[&request.argument.name]
            .as_array()
            .into_iter()
            .flatten()
            .filter_map(|name| name.as_str());
        // A node lists only the names that were used last.
        let is_partial = names.clone().count() >= NAMES_LISTED_MAX;
        let mut matching = names.filter(|name| name.to_lowercase().starts_with(&prefix));
        let values = matching
            .by_ref()
            .take(CompletionInfo::MAX_VALUES)
            .map(str::to_owned)
            .collect();
        let info = if is_partial || matching.next().is_some() {
            CompletionInfo::with_pagination(values, None, true)
        } else {
            CompletionInfo::with_all_values(values)
        };
        Ok(CompleteResult::new(info.unwrap_or_default()))
    }
}
