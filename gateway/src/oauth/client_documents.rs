//! Client ID metadata documents. Anybody can name a URL here, so it is fetched only from the public internet.

use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use http::StatusCode;
use ipnet::IpNet;
use serde_json::{Value, json};
use url::Url;

use super::clients::{Client, URL_BYTES_MAX};
use super::exchange::Exchange;
use super::refusal::Refusal;

const DOCUMENT_BYTES_MAX: usize = 16 * 1024;
const FETCH_TIME_MAX: Duration = Duration::from_secs(5);
const FETCHES_PER_MINUTE: u32 = 30;
/// IANA's special-purpose ranges, multicast, and Azure's address of the host. Of IPv6, only 2000::/3 is considered at all.
const NOT_PUBLIC: &str = "0.0.0.0/8 10.0.0.0/8 100.64.0.0/10 127.0.0.0/8 168.63.129.16/32 169.254.0.0/16 172.16.0.0/12 \
    192.0.0.0/24 192.0.2.0/24 192.88.99.0/24 192.168.0.0/16 198.18.0.0/15 198.51.100.0/24 203.0.113.0/24 224.0.0.0/3 \
    ::/3 4000::/2 8000::/1 2001::/23 2001:db8::/32 2002::/16 3fff::/20";

fn is_public(address: IpAddr) -> bool {
    NOT_PUBLIC
        .split(' ')
        .all(|range| range.parse::<IpNet>().is_ok_and(|range| !range.contains(&address)))
}

/// One address that is not public spoils them all.
fn checked(addresses: Vec<SocketAddr>) -> Option<Vec<SocketAddr>> {
    (!addresses.is_empty() && addresses.iter().all(|address| is_public(address.ip()))).then_some(addresses)
}

/// The host name of an acceptable client ID. Equality with its parsed form rules out dot segments and other spellings.
fn host_of(id: &str) -> Option<String> {
    let url = Url::parse(id)
        .ok()
        .filter(|url| url.as_str() == id && id.len() <= URL_BYTES_MAX)?;
    let is_plain =
        url.username().is_empty() && url.password().is_none() && url.fragment().is_none() && url.port().is_none();
    url.domain()
        .filter(|_| is_plain && url.scheme() == "https" && url.path() != "/")
        .map(str::to_owned)
}

/// It connects to these addresses and no others: it has no proxy, follows no redirect, and does not resolve the name again.
fn pinned(host: &str, addresses: &[SocketAddr]) -> Result<reqwest::Client, String> {
    waggle_config::certificates::install_provider();
    let builder = reqwest::Client::builder()
        .no_proxy()
        .redirect(reqwest::redirect::Policy::none());
    builder
        .resolve_to_addrs(host, addresses)
        .build()
        .map_err(|error| error.to_string())
}

async fn download(http: &reqwest::Client, id: &str) -> Result<Client, String> {
    match crate::outbound::json(
        http.get(id)
            .header("accept", "application/json")
            .header("user-agent", "waggle"),
        DOCUMENT_BYTES_MAX,
    )
    .await?
    {
        (StatusCode::OK, document) => read(id, &document),
        (status, _) => Err(format!("its server responded with {status}")),
    }
}

fn read(id: &str, document: &Value) -> Result<Client, String> {
    if document["client_id"] != id || !document["client_name"].is_string() {
        return Err("it needs a client_name, and its own URL as client_id".to_owned());
    }
    let can_be_public = document["token_endpoint_auth_method"]
        .as_str()
        .is_none_or(|method| method == "none")
        || document["token_endpoint_auth_methods_supported"]
            .as_array()
            .is_some_and(|all| all.contains(&json!("none")));
    if !can_be_public || document.get("client_secret").is_some() {
        return Err("it must allow the token_endpoint_auth_method none, and have no secret".to_owned());
    }
    Client::read(document).map_err(|refusal| refusal.description)
}

pub(super) async fn find(exchange: &Exchange<'_>, id: &str) -> Result<Client, Refusal> {
    let fetches = exchange.server.config.fetches_client_documents;
    // A publisher may have added an address since this release.
    let suffices = |client: &Client| {
        !fetches
            || exchange
                .get("redirect_uri")
                .is_none_or(|uri| client.may_redirect_to(uri))
    };
    let built_in = super::known_clients::find(id).filter(suffices);
    if let Some(known) = built_in.or_else(|| exchange.server.documents.get(id)) {
        return Ok(known);
    }
    let refused = |why: &str| {
        Refusal::new(
            "invalid_client",
            format!("the client's metadata document cannot be used: {why}"),
        )
    };
    if !fetches {
        return Err(refused(
            "this gateway fetches none; ask your administrator to list the client in sign_in.clients",
        ));
    }
    let host = host_of(id).ok_or_else(|| refused("its URL needs https, a host name, no port and a path"))?;
    exchange.limit_address("documents", FETCHES_PER_MINUTE)?;
    let fetching = async {
        // A name that does not resolve gets the same words, so that internal names cannot be probed.
        let found = tokio::net::lookup_host((host.as_str(), 443))
            .await
            .into_iter()
            .flatten()
            .collect();
        let http = pinned(&host, &checked(found).ok_or("its host has no public address")?)?;
        download(&http, id).await
    };
    let fetched = tokio::time::timeout(FETCH_TIME_MAX, fetching)
        .await
        .map_err(|_| refused("its server did not respond in time"))?;
    let client = fetched.map_err(|why| refused(&why))?;
    exchange.server.documents.insert(id.to_owned(), client.clone());
    Ok(client)
}

#[cfg(test)]
mod tests {
    use axum::routing::get;

    use super::*;

    #[test]
    fn only_public_addresses_pass() {
        let at = |address: &str| SocketAddr::new(address.parse().expect("an address"), 443);
        let public = [
            "1.1.1.1",
            "100.128.0.1",
            "172.32.0.1",
            "223.255.255.255",
            "2606:4700::1",
        ]
        .map(at);
        assert_eq!(checked(public.to_vec()), Some(public.to_vec()));
        let others = "0.0.0.0 10.1.2.3 100.100.100.200 127.8.0.1 169.254.169.254 172.31.0.1 192.168.1.1 198.19.0.1 224.0.0.1 \
            255.255.255.255 :: ::1 ::ffff:10.0.0.1 64:ff9b::a00:1 2002:a00:1:: 2001::1 fd00:ec2::254 fe80::1 ff02::1";
        for address in others.split(' ') {
            assert_eq!(checked(vec![public[0], at(address)]), None, "{address}");
        }
        assert_eq!(checked(Vec::new()), None);
    }

    #[test]
    fn a_client_id_is_a_plain_https_url() {
        assert_eq!(
            host_of("https://app.example/client.json").as_deref(),
            Some("app.example")
        );
        for id in [
            "http://app.example/c",
            "https://app.example/",
            "https://app.example:8443/c",
            "https://a@app.example/c",
            "https://app.example/a/../c",
            "https://app.example/c#a",
            "https://127.0.0.1/c",
            "https://2130706433/c",
            "https://[::1]/c",
        ] {
            assert_eq!(host_of(id), None, "{id}");
        }
    }

    #[tokio::test]
    async fn a_document_comes_from_the_checked_address_and_names_itself() {
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.expect("a port");
        let address = listener.local_addr().expect("an address");
        let base = format!("http://app.invalid:{}", address.port());
        let document = json!({"client_id": format!("{base}/good"), "client_name": "App", "redirect_uris": ["https://app.invalid/cb"]}).to_string();
        let routes = axum::Router::new()
            .route("/good", get(document.clone()))
            .route("/copied", get(document))
            .route("/moved", get(axum::response::Redirect::temporary("/good")))
            .route("/large", get(" ".repeat(DOCUMENT_BYTES_MAX + 1)))
            .route("/text", get("hello"));
        let http = pinned("app.invalid", &[address]).expect("a client");
        let checks = async {
            for (path, expected) in [
                ("good", "App"),
                ("copied", "its own URL"),
                ("moved", "307"),
                ("large", "exceeds"),
                ("text", "not JSON"),
            ] {
                let got = download(&http, &format!("{base}/{path}"))
                    .await
                    .map_or_else(|why| why, |client| client.name);
                assert!(got.contains(expected), "{path}: {got}");
            }
        };
        tokio::select! {
            () = checks => {}
            ended = axum::serve(listener, routes).into_future() => panic!("{ended:?}"),
        }
    }
}
