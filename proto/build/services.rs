//! Generates each gRPC service's client and server over `waggle_proto::rpc`.
//!
//! tonic's generator compiles its whole transport again for each method, on both sides. Here a method only encodes and decodes.

use prost_build::{Method, Service, ServiceGenerator};

pub(crate) struct Services;

impl ServiceGenerator for Services {
    fn generate(&mut self, service: Service, code: &mut String) {
        code.push_str(&client(&service));
        code.push_str(&server(&service));
    }
}

/// `MemoryService` gives `memory_service`.
fn module_of(service: &Service) -> String {
    let mut module = String::new();
    for letter in service.name.chars() {
        if letter.is_ascii_uppercase() && !module.is_empty() {
            module.push('_');
        }
        module.push(letter.to_ascii_lowercase());
    }
    module
}

fn full_name(service: &Service) -> String {
    format!("{}.{}", service.package, service.proto_name)
}

fn comments_of(method: &Method) -> String {
    let mut comments = String::new();
    method.comments.append_with_indent(1, &mut comments);
    comments
}

fn client(service: &Service) -> String {
    let module = module_of(service);
    let name = &service.name;
    let mut constants = String::new();
    let mut methods = String::new();
    for method in &service.methods {
        let constant = method.name.to_ascii_uppercase();
        let path = format!("/{}/{}", full_name(service), method.proto_name);
        let Method {
            input_type,
            output_type,
            ..
        } = method;
        constants.push_str(&format!(
            "pub const {constant}: rpc::Method<super::{input_type}, super::{output_type}> = rpc::Method::at({path:?});\n"
        ));
        methods.push_str(&client_method(method, &constant));
    }
    format!(
        "pub mod {module}_client {{
            use crate::rpc;

            {constants}
            #[derive(Clone, Debug)]
            pub struct {name}Client<T>(rpc::Client<T>);

            impl<T: rpc::Transport> {name}Client<T> {{
                pub fn new(transport: T) -> Self {{
                    Self(rpc::Client::new(transport))
                }}

                pub fn max_decoding_message_size(self, bytes: usize) -> Self {{
                    Self(self.0.max_decoding_message_size(bytes))
                }}

                pub fn max_encoding_message_size(self, bytes: usize) -> Self {{
                    Self(self.0.max_encoding_message_size(bytes))
                }}

                {methods}
            }}
        }}\n"
    )
}

fn client_method(method: &Method, constant: &str) -> String {
    let Method {
        name,
        input_type,
        output_type,
        ..
    } = method;
    let (parameter, request) = if method.client_streaming {
        (
            format!("impl tonic::IntoStreamingRequest<Message = super::{input_type}>"),
            "request.into_streaming_request().map(rpc::encode_stream)",
        )
    } else {
        (
            format!("impl tonic::IntoRequest<super::{input_type}>"),
            "rpc::encode_request(request.into_request())",
        )
    };
    let (output, call) = if method.server_streaming {
        (
            format!("rpc::Streaming<super::{output_type}>"),
            format!("Ok(self.0.open({constant}.path, request).await?.map(rpc::Streaming::from))"),
        )
    } else {
        (
            format!("super::{output_type}"),
            format!("rpc::decode_response(self.0.call({constant}.path, request).await?)"),
        )
    };
    let comments = comments_of(method);
    format!(
        "{comments}pub async fn {name}(&mut self, request: {parameter}) -> Result<tonic::Response<{output}>, tonic::Status> {{
            let request = {request};
            {call}
        }}\n"
    )
}

fn server(service: &Service) -> String {
    let module = module_of(service);
    let name = &service.name;
    let full_name = full_name(service);
    let declarations: String = service.methods.iter().map(declaration).collect();
    let arms: String = service.methods.iter().map(match_arm).collect();
    format!(
        "pub mod {module}_server {{
            use crate::rpc;

            pub trait {name}: Send + Sync + 'static {{
                {declarations}
            }}

            /// Serves `calls`. A message of either side has at most `bytes_max` bytes.
            pub fn service(calls: impl {name}, bytes_max: usize) -> rpc::Service {{
                rpc::Service::new({full_name:?}, std::sync::Arc::new(Dispatch(calls)), bytes_max)
            }}

            struct Dispatch<T>(T);

            #[tonic::async_trait]
            impl<T: {name}> rpc::Handler for Dispatch<T> {{
                async fn handle(&self, method: &str, request: rpc::Incoming) -> rpc::Reply {{
                    match method {{
                        {arms}
                        _ => Err(tonic::Status::unimplemented(\"\")),
                    }}
                }}
            }}
        }}\n"
    )
}

/// An implementation is a plain `async fn`. With the lifetimes that `async_trait` adds, the compiler proves again for each method that the
/// whole node is `Send`, which takes a third of the node's type check.
fn declaration(method: &Method) -> String {
    let Method {
        name,
        proto_name,
        input_type,
        output_type,
        ..
    } = method;
    let input = if method.client_streaming {
        format!("rpc::Streaming<super::{input_type}>")
    } else {
        format!("super::{input_type}")
    };
    let (stream_type, output) = if method.server_streaming {
        let item = format!("Result<super::{output_type}, tonic::Status>");
        (
            format!("type {proto_name}Stream: futures::Stream<Item = {item}> + Send + 'static;\n"),
            format!("Self::{proto_name}Stream"),
        )
    } else {
        (String::new(), format!("super::{output_type}"))
    };
    let comments = comments_of(method);
    format!(
        "{stream_type}{comments}fn {name}(&self, request: tonic::Request<{input}>) \
            -> impl Future<Output = Result<tonic::Response<{output}>, tonic::Status>> + Send;\n"
    )
}

fn match_arm(method: &Method) -> String {
    let Method { name, proto_name, .. } = method;
    let request = if method.client_streaming {
        "request.map(rpc::Streaming::from)"
    } else {
        "rpc::decode_request(rpc::only_message(request).await?)?"
    };
    let encode = if method.server_streaming {
        "rpc::encode_streamed_reply"
    } else {
        "rpc::encode_reply"
    };
    format!(
        "{proto_name:?} => {{
            let request = {request};
            {encode}(Box::pin(self.0.{name}(request)).await)
        }}\n"
    )
}
