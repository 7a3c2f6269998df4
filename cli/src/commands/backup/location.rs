//! Where backups are kept: a directory, or a prefix in an S3 bucket. Each backup is a folder of files. All methods block.

use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use object_store::aws::{AmazonS3Builder, AmazonS3ConfigKey};
use object_store::local::LocalFileSystem;
use object_store::path::Path;
use object_store::{Certificate, ClientOptions, ListResult, ObjectStore, ObjectStoreExt as _, PutPayload, RetryConfig};
use tokio::runtime::Runtime;
use waggle_client::failure::{self, Failure};

/// Longest time for one request, which moves one file.
const REQUEST_TIME_MAX: Duration = Duration::from_secs(300);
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

pub(crate) struct Location {
    store: Box<dyn ObjectStore>,
    root: Path,
    runtime: Runtime,
}

impl Location {
    /// Opens a location. With `create`, a missing directory is created.
    pub(crate) fn open(text: &str, create: bool) -> Result<Self> {
        let runtime = tokio::runtime::Builder::new_multi_thread()
            .worker_threads(1)
            .enable_all()
            .build()
            .context("start the runtime")?;
        let (store, root) = match text.split_once("://") {
            None => {
                if create {
                    std::fs::create_dir_all(text).with_context(|| format!("create {text}"))?;
                } else if !std::path::Path::new(text).is_dir() {
                    return Err(Failure::new(failure::NOT_FOUND, format!("{text} is not a directory")).into());
                }
                let files = LocalFileSystem::new_with_prefix(text).with_context(|| format!("open {text}"))?;
                let files = files.with_automatic_cleanup(true).with_fsync(true);
                (Box::new(files) as Box<dyn ObjectStore>, Path::default())
            }
            Some(("s3", rest)) if !rest.is_empty() && !rest.starts_with('/') => {
                let (bucket, prefix) = rest.split_once('/').unwrap_or((rest, ""));
                let variable = |name: &str| std::env::var(name).ok().filter(|value| !value.is_empty());
                let client = s3(bucket, &variable)?.build().context("set up the S3 client")?;
                let root = Path::parse(prefix).context("read the S3 prefix")?;
                (Box::new(client) as Box<dyn ObjectStore>, root)
            }
            Some(_) => {
                let what = format!("'{text}' is neither a directory nor s3://BUCKET/PREFIX");
                return Err(Failure::new(failure::USAGE, what).into());
            }
        };
        Ok(Self { store, root, runtime })
    }

    /// Without a `backup`, the file is directly in the location.
    fn path(&self, backup: &str, file: &str) -> Path {
        let parts = [backup, file].into_iter().filter(|part| !part.is_empty());
        parts.fold(self.root.clone(), |path, part| path.join(part))
    }

    fn list(&self, folder: &Path) -> Result<ListResult> {
        let listing = self.store.list_with_delimiter(Some(folder));
        self.runtime.block_on(listing).context("list the backups")
    }

    /// The names of all folders, in ascending order.
    pub(super) fn folders(&self) -> Result<Vec<String>> {
        let folders = self.list(&self.root)?.common_prefixes;
        let mut names: Vec<String> = folders.iter().filter_map(Path::filename).map(str::to_owned).collect();
        names.sort();
        Ok(names)
    }

    /// The names of a backup's files.
    pub(super) fn files(&self, backup: &str) -> Result<Vec<String>> {
        let objects = self.list(&self.root.clone().join(backup))?.objects;
        let names = objects.iter().filter_map(|object| object.location.filename());
        Ok(names.map(str::to_owned).collect())
    }

    /// Writes a file atomically.
    pub(crate) fn put(&self, backup: &str, file: &str, bytes: Vec<u8>) -> Result<()> {
        let path = self.path(backup, file);
        let written = self.runtime.block_on(self.store.put(&path, PutPayload::from(bytes)));
        written.with_context(|| format!("write {path}"))?;
        Ok(())
    }

    /// Reads a file of at most `bytes_max`; None if it does not exist.
    pub(crate) fn get(&self, backup: &str, file: &str, bytes_max: u64) -> Result<Option<Vec<u8>>> {
        let path = self.path(backup, file);
        let found = match self.runtime.block_on(self.store.get(&path)) {
            Err(object_store::Error::NotFound { .. }) => return Ok(None),
            found => found.with_context(|| format!("read {path}"))?,
        };
        ensure!(
            found.meta.size <= bytes_max,
            "{path} has {} bytes; the limit is {bytes_max}",
            found.meta.size
        );
        let bytes = self.runtime.block_on(found.bytes());
        Ok(Some(bytes.with_context(|| format!("read {path}"))?.into()))
    }

    pub(super) fn delete(&self, backup: &str, file: &str) -> Result<()> {
        let path = self.path(backup, file);
        let deleted = self.runtime.block_on(self.store.delete(&path));
        deleted.with_context(|| format!("delete {path}"))
    }
}

/// Without static credentials, the client asks the cloud's identity services, which needs `WAGGLE_S3_WORKLOAD_IDENTITY`.
fn s3(bucket: &str, variable: &dyn Fn(&str) -> Option<String>) -> Result<AmazonS3Builder> {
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
        .with_timeout(REQUEST_TIME_MAX)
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
        let endpoint = s3("copies", &variable)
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
        let builder = s3("copies", &variable).unwrap();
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
            let made = s3("bucket", &|name| (name == given).then(|| "test".to_owned()));
            assert!(made.is_err_and(|error| error.to_string().contains("AWS_SECRET_ACCESS_KEY")));
        }
    }
}
