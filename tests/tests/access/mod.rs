//! Getting in: HTTPS, access tokens, members of projects, namespace permissions, key rotation, and what an export's signature proves.

mod exports;
mod gateway;
mod https;
mod members;
mod namespaces;
mod oidc;
mod provider;
mod rotation;
mod sign_in;
