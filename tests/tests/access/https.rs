//! HTTPS at the gateway, and the CLI as a TLS client.

use std::io::Write as _;
use std::path::Path;
use std::process::{Command, Output, Stdio};
use std::sync::Arc;

use anyhow::{Context, Result, ensure};
use rustls::pki_types::PrivateKeyDer;
use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinSet;
use waggle_config::identity::{self, Access};
use waggle_tests::server::Signal;
use waggle_tests::workspace;
use waggle_tests::world::World;

use super::gateway::Gateway;

type Certificate = rcgen::CertifiedKey<rcgen::KeyPair>;

fn certificate() -> Result<Certificate> {
    Ok(rcgen::generate_simple_self_signed(vec!["127.0.0.1".to_owned()])?)
}

/// Writes a file that only its owner can read, and returns its path.
fn write(folder: &Path, name: &str, text: &str) -> Result<String> {
    let path = folder.join(name);
    identity::write(&path, text.as_bytes(), Access::Owner)?;
    Ok(path.display().to_string())
}

/// The status of a GET over a new connection that trusts only `trusted`. An empty key sends no credential.
async fn status(trusted: &Certificate, address: &str, path: &str, key: &str) -> Result<u16> {
    let root = reqwest::Certificate::from_der(trusted.cert.der())?;
    let http = reqwest::Client::builder().no_proxy().tls_certs_only([root]).build()?;
    let request = http.get(format!("https://{address}{path}"));
    let request = if key.is_empty() {
        request
    } else {
        request.bearer_auth(key)
    };
    Ok(request.send().await?.status().as_u16())
}

fn waggle(arguments: &[&str], key: &str, input: &str) -> Result<Output> {
    let mut child = Command::new(workspace::binary()?)
        .args(arguments)
        .env("WAGGLE_KEY", key)
        .env_remove("WAGGLE_CA_FILE")
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()?;
    child.stdin.take().context("stdin")?.write_all(input.as_bytes())?;
    Ok(child.wait_with_output()?)
}

#[tokio::test(flavor = "multi_thread")]
async fn the_certificate_is_reloaded_and_the_admin_listener_needs_a_credential() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let (first, second) = (certificate()?, certificate()?);
    let as_windows_saves_it = format!("\u{feff}{}", first.cert.pem().replace('\n', "\r\n"));
    let certificate_file = write(folder.path(), "https.pem", &as_windows_saves_it)?;
    let key_file = write(folder.path(), "https.key", &first.signing_key.serialize_pem())?;
    let settings = [
        ("HTTPS__CERTIFICATE_FILE", certificate_file.as_str()),
        ("HTTPS__KEY_FILE", key_file.as_str()),
        ("HTTPS__ADMIN", "always"),
    ];
    let gateway = Gateway::start(folder.path(), &settings)?;
    ensure!(status(&first, &gateway.address, "/livez", "").await? == 200);

    let operator_file = gateway.dev.ready["operator_key_file"].as_str();
    let operator = std::fs::read_to_string(operator_file.context("the operator's key")?)?;
    let admin = gateway.admin_address.as_str();
    ensure!(status(&first, admin, "/livez", "").await? == 200);
    for path in ["/status", "/metrics", "/healthz", "/readyz", "/api/admin/cluster"] {
        for (key, expected) in [("", 401), (gateway.dev.api_key.as_str(), 403), (operator.trim(), 200)] {
            let found = status(&first, admin, path, key).await?;
            ensure!(found == expected, "{path}: {found}, not {expected}");
        }
    }

    // Half of a renewal changes nothing.
    write(folder.path(), "https.pem", &second.cert.pem())?;
    gateway.server.signal(Signal::HUP)?;
    gateway.server.logged("is not the key of the certificate")?;
    ensure!(status(&first, &gateway.address, "/livez", "").await? == 200);

    // The whole of it is noticed without a signal.
    write(folder.path(), "https.key", &second.signing_key.serialize_pem())?;
    gateway.server.logged("loaded a new HTTPS certificate")?;
    for address in [gateway.address.as_str(), admin] {
        ensure!(status(&second, address, "/livez", "").await? == 200);
        ensure!(status(&first, address, "/livez", "").await.is_err());
    }
    Ok(())
}

/// A proxy that speaks TLS 1.2 only, in front of the server at `url`. It ends with the returned set.
async fn tls12_proxy(certificate: &Certificate, url: &str) -> Result<(String, JoinSet<()>)> {
    let key = PrivateKeyDer::Pkcs8(certificate.signing_key.serialize_der().into());
    let config = rustls::ServerConfig::builder_with_provider(Arc::new(waggle_config::certificates::ring_provider()))
        .with_protocol_versions(&[&rustls::version::TLS12])?
        .with_no_client_auth()
        .with_single_cert(vec![certificate.cert.der().clone()], key)?;
    let acceptor = tokio_rustls::TlsAcceptor::from(Arc::new(config));
    let listener = TcpListener::bind("127.0.0.1:0").await?;
    let own_url = format!("https://{}", listener.local_addr()?);
    let target = url.trim_start_matches("http://").to_owned();
    let mut server = JoinSet::new();
    server.spawn(async move {
        // One connection at a time is all that the CLI needs here.
        while let Ok((stream, _)) = listener.accept().await {
            if let Ok(mut outer) = Box::pin(acceptor.accept(stream)).await
                && let Ok(mut inner) = TcpStream::connect(target.as_str()).await
            {
                let _ = tokio::io::copy_bidirectional(&mut outer, &mut inner).await;
            }
        }
    });
    Ok((own_url, server))
}

#[tokio::test(flavor = "multi_thread")]
async fn the_cli_and_the_bridge_pass_a_tls_12_proxy_with_a_private_authority() -> Result<()> {
    let (world, folder, certificate) = (World::start()?, tempfile::tempdir()?, certificate()?);
    let ca_file = write(folder.path(), "ca.pem", &certificate.cert.pem())?;
    let key = world.dev.api_key.as_str();

    let (url, _admin_proxy) = tls12_proxy(&certificate, &world.dev.admin_url).await?;
    let trusting = waggle(&["status", "--url", &url, "--ca-file", &ca_file], key, "")?;
    ensure!(trusting.status.success(), "{trusting:?}");
    let untrusting = waggle(&["status", "--url", &url], key, "")?;
    let advice = String::from_utf8_lossy(&untrusting.stderr);
    ensure!(!untrusting.status.success() && advice.contains("--ca-file"), "{advice}");

    let (url, _public_proxy) = tls12_proxy(&certificate, &world.base).await?;
    let request = "{\"jsonrpc\": \"2.0\", \"id\": 1, \"method\": \"tools/list\"}\n";
    let bridged = waggle(&["mcp", "--url", &url, "--ca-file", &ca_file], key, request)?;
    ensure!(
        String::from_utf8_lossy(&bridged.stdout).contains("query_graph"),
        "{bridged:?}"
    );
    world.stop()
}
