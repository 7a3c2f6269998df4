//! The S3 client, set up from the environment.

use anyhow::{Context as _, Result, ensure};
use object_store::aws::{AmazonS3Builder, AmazonS3ConfigKey};
use object_store::{Certificate, ClientOptions, RetryConfig};
use waggle_client::failure::{self, Failure};

const RETRIES_MAX: usize = 5;
/// Passed to the S3 client as they are, with any kind of credential.
const SETTINGS: [&str; 8] = [
    "AWS_CHECKSUM_ALGORITHM",
    "AWS_REQUEST_PAYER",
    "AWS_S3_EXPRESS",
    "AWS_SERVER_SIDE_ENCRYPTION",
    "AWS_SSE_BUCKET_KEY_ENABLED",
    "AWS_SSE_CUSTOMER_KEY_BASE64",
    "AWS_SSE_KMS_KEY_ID",
    "AWS_UNSIGNED_PAYLOAD",
];

/// Without static credentials, the client asks the cloud's identity services, which needs `WAGGLE_S3_WORKLOAD_IDENTITY`.
pub(super) fn client(bucket: &str, variable: &dyn Fn(&str) -> Option<String>) -> Result<AmazonS3Builder> {
    let is_on = |name: &str| variable(name).is_some_and(|value| value == "1" || value.eq_ignore_ascii_case("true"));
    let mut builder = match variable("AWS_ACCESS_KEY_ID").zip(variable("AWS_SECRET_ACCESS_KEY")) {
        Some((id, secret)) => AmazonS3Builder::new()
            .with_access_key_id(id)
            .with_secret_access_key(secret),
        None if is_on("WAGGLE_S3_WORKLOAD_IDENTITY") => AmazonS3Builder::from_env(),
        None => {
            let what = "an S3 location needs AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY in the environment";
            let next = "or set WAGGLE_S3_WORKLOAD_IDENTITY=true to use the role of this pod or machine";
            return Err(Failure::new(failure::CONFIGURATION, what).next(next).into());
        }
    };
    for name in SETTINGS {
        if let Some(value) = variable(name) {
            builder = builder.with_config(name.to_lowercase().parse()?, value);
        }
    }
    let endpoint = ["AWS_ENDPOINT_URL_S3", "AWS_ENDPOINT_URL", "AWS_ENDPOINT"]
        .into_iter()
        .find_map(variable);
    let mut options = ClientOptions::new()
        // The caller limits each request by its size.
        .with_timeout_disabled()
        .with_allow_http(endpoint.as_ref().is_some_and(|url| url.starts_with("http://")));
    if let Some(path) = variable("AWS_CA_BUNDLE") {
        let pem = std::fs::read(&path).with_context(|| format!("read {path} (AWS_CA_BUNDLE)"))?;
        let roots = Certificate::from_pem_bundle(&pem).with_context(|| format!("read {path} (AWS_CA_BUNDLE)"))?;
        ensure!(!roots.is_empty(), "{path} (AWS_CA_BUNDLE) has no certificate");
        options = roots.into_iter().fold(options, ClientOptions::with_root_certificate);
    }
    let is_virtual_hosted = is_on("AWS_VIRTUAL_HOSTED_STYLE_REQUEST");
    let retry = RetryConfig {
        max_retries: RETRIES_MAX,
        ..RetryConfig::default()
    };
    builder = builder
        .with_bucket_name(bucket)
        .with_virtual_hosted_style_request(is_virtual_hosted)
        // Some servers lack it, and files are deleted one by one anyway.
        .with_disable_bulk_delete(true)
        .with_client_options(options)
        .with_retry(retry);
    if let Some(endpoint) = endpoint {
        if !reqwest::Url::parse(&endpoint).is_ok_and(|url| matches!(url.scheme(), "http" | "https")) {
            let what = "AWS_ENDPOINT_URL_S3 or AWS_ENDPOINT_URL is not an http:// or https:// URL";
            return Err(Failure::new(failure::CONFIGURATION, what).into());
        }
        let prefix = format!("://{bucket}.");
        let lacks_bucket = is_virtual_hosted && !endpoint.contains(&prefix);
        let endpoint = if lacks_bucket {
            endpoint.replacen("://", &prefix, 1)
        } else {
            endpoint
        };
        builder = builder.with_config(AmazonS3ConfigKey::S3Endpoint, endpoint);
    }
    if let Some(region) = variable("AWS_REGION").or_else(|| variable("AWS_DEFAULT_REGION")) {
        builder = builder.with_region(region);
    }
    if let Some(token) = variable("AWS_SESSION_TOKEN") {
        builder = builder.with_token(token);
    }
    Ok(builder)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_virtual_hosted_bucket_is_part_of_the_host() {
        let variable = |name: &str| match name {
            "AWS_ENDPOINT_URL" => Some("http://localhost:9".to_owned()),
            "AWS_ACCESS_KEY_ID" | "AWS_SECRET_ACCESS_KEY" | "AWS_VIRTUAL_HOSTED_STYLE_REQUEST" => {
                Some("true".to_owned())
            }
            _ => None,
        };
        let endpoint = client("copies", &variable)
            .unwrap()
            .get_config_value(&AmazonS3ConfigKey::S3Endpoint);
        assert_eq!(endpoint.as_deref(), Some("http://copies.localhost:9"));
    }

    #[test]
    fn every_setting_works_with_static_keys() {
        let variable = |name: &str| match name {
            "AWS_ENDPOINT_URL_S3" => Some("http://localhost:9".to_owned()),
            "AWS_ENDPOINT_URL" => Some("http://localhost:8".to_owned()),
            _ => (name.contains("ACCESS_KEY") || SETTINGS.contains(&name)).then(|| "true".to_owned()),
        };
        let builder = client("copies", &variable).unwrap();
        assert_eq!(
            builder.get_config_value(&AmazonS3ConfigKey::S3Endpoint).unwrap(),
            "http://localhost:9"
        );
        for name in SETTINGS {
            assert_eq!(
                builder.get_config_value(&name.to_lowercase().parse().unwrap()).unwrap(),
                "true"
            );
        }
    }

    #[test]
    fn no_s3_client_is_made_without_both_static_credentials() {
        for given in ["", "AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY"] {
            let made = client("bucket", &|name| (name == given).then(|| "test".to_owned()));
            assert!(made.is_err_and(|error| error.to_string().contains("AWS_SECRET_ACCESS_KEY")));
        }
    }
}
