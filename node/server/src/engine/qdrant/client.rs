//! The layout of the collection, and every request to Qdrant. Points are reached only through a [`TenantClient`].

use std::collections::HashMap;
use std::path::Path;
use std::time::Duration;

use qdrant_client::qdrant::r#match::MatchValue;
use qdrant_client::qdrant::point_id::PointIdOptions;
use qdrant_client::qdrant::value::Kind;
use qdrant_client::qdrant::{
    Condition, CountPointsBuilder, CreateCollectionBuilder, CreateFieldIndexCollectionBuilder, DeletePointsBuilder,
    Distance, FieldType, Filter, GetPointsBuilder, HnswConfigDiffBuilder, KeywordIndexParamsBuilder, PointId,
    PointStruct, PointsIdsList, QueryPointsBuilder, RetrievedPoint, ScrollPointsBuilder, UpsertPointsBuilder, Value,
    VectorParamsBuilder, WriteOrdering, WriteOrderingType,
};
use qdrant_client::{Qdrant, QdrantError};
use uuid::Uuid;
use waggle_domain::base::id::{Item, TenantId};
use waggle_domain::cluster::meta::ClusterId;
use waggle_domain::graph::memory::Vector;
use waggle_recall::index::Candidates;

/// Without it, Qdrant's replicas may apply the writes of two leaders in different orders. `Strong` has a fixed leader, so the loss
/// of that one peer would end all writes.
const ORDERED: WriteOrdering = WriteOrdering {
    r#type: WriteOrderingType::Medium as i32,
};
const SEARCH_TIMEOUT: Duration = Duration::from_secs(2);
const REQUEST_TIMEOUT: Duration = Duration::from_secs(20);
/// Candidates of one search, before the filter.
const CANDIDATES_MAX: usize = 2_000;
/// Points in one request or one page.
pub(crate) const BATCH: usize = 512;

/// Payload fields. A marker has `MARKER` in place of `TENANT`, so no search finds it.
const TENANT: &str = "tenant";
const MARKER: &str = "marker";
const ITEM: &str = "item";
/// A hash of the vector; in a marker, the applied log index at the last write.
const VERSION: &str = "version";

pub(crate) struct Client {
    qdrant: Qdrant,
    /// Shared by the collections of all models of this cluster.
    prefix: String,
    collection: String,
    model: String,
    dimensions: usize,
}

/// Says that a collection has points of a tenant: written before the first, deleted after the last.
pub(crate) struct Marker {
    pub(crate) collection: String,
    pub(crate) tenant: TenantId,
    pub(crate) version: i64,
}

impl Client {
    pub(crate) fn new(
        url: &str,
        api_key_file: Option<&Path>,
        cluster: ClusterId,
        model: &str,
        dimensions: usize,
    ) -> Result<Self, String> {
        let host = url.strip_prefix("http://").or_else(|| url.strip_prefix("https://"));
        if host.is_none_or(|host| host.is_empty() || host.contains('@')) {
            return Err("the Qdrant URL must look like http://HOST:6334 or https://HOST:6334".to_owned());
        }
        let mut config = Qdrant::from_url(url)
            .skip_compatibility_check()
            .timeout(REQUEST_TIMEOUT)
            .connect_timeout(SEARCH_TIMEOUT);
        if let Some(path) = api_key_file {
            let text = waggle_config::identity::read_text(path)
                .map_err(|error| format!("read {}: {error}", path.display()))?;
            let key = text.trim();
            if key.is_empty() || !key.bytes().all(|byte| byte.is_ascii_graphic()) {
                return Err(format!("{} must hold one API key in ASCII", path.display()));
            }
            config.set_api_key(key);
        }
        let prefix = format!("waggle_{}_", Uuid::from_bytes(cluster.0).simple());
        Ok(Self {
            qdrant: config.build().map_err(describe)?,
            collection: format!("{prefix}{}", hashed(model).simple()),
            prefix,
            model: model.to_owned(),
            dimensions,
        })
    }

    pub(crate) fn is_current(&self, marker: &Marker) -> bool {
        marker.collection == self.collection
    }

    pub(crate) fn is_comparable(&self, vector: &Vector) -> bool {
        vector.model == self.model && vector.has_rows_of(self.dimensions)
    }

    pub(crate) fn tenant<'a>(&'a self, tenant: &TenantId) -> TenantClient<'a> {
        TenantClient {
            client: self,
            collection: &self.collection,
            tenant: tenant.to_string(),
        }
    }

    /// Creates what is missing of the collection and its indexes.
    pub(crate) async fn prepare(&self) -> Result<(), String> {
        let name = self.collection.as_str();
        let exists = Box::pin(self.qdrant.collection_exists(name)).await;
        if !exists.map_err(describe)? {
            // One graph per tenant and none across tenants.
            let request = CreateCollectionBuilder::new(name)
                .vectors_config(VectorParamsBuilder::new(self.dimensions as u64, Distance::Cosine))
                .hnsw_config(HnswConfigDiffBuilder::default().m(0).payload_m(16));
            Box::pin(self.qdrant.create_collection(request))
                .await
                .map_err(describe)?;
        }
        self.index(name).await
    }

    async fn index(&self, name: &str) -> Result<(), String> {
        for field in [TENANT, MARKER] {
            let request = CreateFieldIndexCollectionBuilder::new(name, field, FieldType::Keyword)
                .field_index_params(KeywordIndexParamsBuilder::default().is_tenant(field == TENANT))
                .wait(true);
            Box::pin(self.qdrant.create_field_index(request))
                .await
                .map_err(describe)?;
        }
        Ok(())
    }

    /// The markers in all collections of this cluster.
    pub(crate) async fn markers(&self) -> Result<Vec<Marker>, String> {
        let listed = Box::pin(self.qdrant.list_collections()).await.map_err(describe)?;
        let filter = Filter::must_not([Condition::is_empty(MARKER)]);
        let mut markers = Vec::new();
        for collection in listed.collections {
            if !collection.name.starts_with(&self.prefix) {
                continue;
            }
            let mut visit = |point: RetrievedPoint| {
                if let Some(tenant) = text(&point.payload, MARKER).and_then(|name| name.parse::<TenantId>().ok()) {
                    markers.push(Marker {
                        collection: collection.name.clone(),
                        tenant,
                        version: stored_version(&point.payload),
                    });
                }
            };
            if let Err(error) = self.scroll(&collection.name, &filter, &mut visit).await {
                // Strict mode refuses this search in a collection whose set-up was interrupted. The next round repeats it.
                self.index(&collection.name).await?;
                return Err(error);
            }
        }
        Ok(markers)
    }

    /// Deletes a tenant's points from the marker's collection, and then the marker.
    pub(crate) async fn purge(&self, marker: &Marker) -> Result<(), String> {
        let tenant = TenantClient {
            client: self,
            collection: &marker.collection,
            tenant: marker.tenant.to_string(),
        };
        let request = DeletePointsBuilder::new(tenant.collection)
            .ordering(ORDERED)
            .points(tenant.filter())
            .wait(true);
        Box::pin(self.qdrant.delete_points(request)).await.map_err(describe)?;
        tenant.delete(&[tenant.marker_id()]).await
    }

    async fn scroll(
        &self,
        collection: &str,
        filter: &Filter,
        mut visit: impl FnMut(RetrievedPoint) + Send,
    ) -> Result<(), String> {
        let mut offset: Option<PointId> = None;
        loop {
            let mut request = ScrollPointsBuilder::new(collection)
                .filter(filter.clone())
                .limit(BATCH as u32)
                .with_payload(true)
                .with_vectors(false)
                .build();
            request.offset = offset;
            let page = Box::pin(self.qdrant.scroll(request)).await.map_err(describe)?;
            page.result.into_iter().for_each(&mut visit);
            offset = page.next_page_offset;
            if offset.is_none() {
                return Ok(());
            }
        }
    }
}

/// One tenant's points. Every filter and every point ID includes the tenant.
pub(crate) struct TenantClient<'a> {
    client: &'a Client,
    collection: &'a str,
    tenant: String,
}

impl TenantClient<'_> {
    fn filter(&self) -> Filter {
        Filter::must([Condition::matches(TENANT, MatchValue::Keyword(self.tenant.clone()))])
    }

    /// Not the item's own ID: two tenants that imported the same file share those.
    pub(crate) fn id(&self, item: Item) -> Uuid {
        hashed(&format!("{} {}", item_name(item), self.tenant))
    }

    fn marker_id(&self) -> Uuid {
        hashed(&format!("{MARKER} {}", self.tenant))
    }

    /// The marker's version, and the nearest items.
    pub(crate) async fn search(&self, vector: &Vector) -> Result<(Option<i64>, Candidates), String> {
        let query = QueryPointsBuilder::new(self.collection)
            .query(floats(vector))
            .filter(self.filter())
            .limit(CANDIDATES_MAX as u64)
            .with_payload(true);
        let get = GetPointsBuilder::new(self.collection, vec![point_id(self.marker_id())]).with_payload(true);
        let qdrant = &self.client.qdrant;
        let both = futures::future::try_join(Box::pin(qdrant.query(query)), Box::pin(qdrant.get_points(get)));
        let Ok(responses) = tokio::time::timeout(SEARCH_TIMEOUT, both).await else {
            return Err("the search timed out".to_owned());
        };
        let (found, marker) = responses.map_err(describe)?;
        let items = found
            .result
            .iter()
            .filter_map(|point| parse_item(text(&point.payload, ITEM)?));
        let candidates = Candidates {
            nearest: items.collect(),
            truncated: found.result.len() >= CANDIDATES_MAX,
            pending: Vec::new(),
        };
        let marker = marker.result.first().map(|point| stored_version(&point.payload));
        Ok((marker, candidates))
    }

    pub(crate) async fn count(&self) -> Result<u64, String> {
        let request = CountPointsBuilder::new(self.collection)
            .filter(self.filter())
            .exact(true);
        let response = Box::pin(self.client.qdrant.count(request)).await.map_err(describe)?;
        Ok(response.result.map_or(0, |result| result.count))
    }

    /// The version of every point.
    pub(crate) async fn versions(&self) -> Result<HashMap<Uuid, i64>, String> {
        let mut versions = HashMap::new();
        let visit = |point: RetrievedPoint| {
            if let Some(PointIdOptions::Uuid(id)) = point.id.and_then(|id| id.point_id_options)
                && let Ok(id) = Uuid::try_parse(&id)
            {
                versions.insert(id, stored_version(&point.payload));
            }
        };
        self.client.scroll(self.collection, &self.filter(), visit).await?;
        Ok(versions)
    }

    /// Writes the vectors together with the marker, so that a late write of a former leader lowers the marker.
    pub(crate) async fn upsert(&self, vectors: &[(Item, Vector)], marker: i64) -> Result<(), String> {
        let field = |name: &str, value: Value| (name.to_owned(), value);
        let payload = HashMap::from([field(MARKER, self.tenant.clone().into()), field(VERSION, marker.into())]);
        let placeholder = vec![1.0_f32; self.client.dimensions];
        let mut points = vec![PointStruct::new(point_id(self.marker_id()), placeholder, payload)];
        for (item, vector) in vectors {
            let payload = HashMap::from([
                field(TENANT, self.tenant.clone().into()),
                field(ITEM, item_name(*item).into()),
                field(VERSION, version(vector).into()),
            ]);
            points.push(PointStruct::new(point_id(self.id(*item)), floats(vector), payload));
        }
        let request = UpsertPointsBuilder::new(self.collection, points)
            .ordering(ORDERED)
            .wait(true);
        Box::pin(self.client.qdrant.upsert_points(request))
            .await
            .map_err(describe)?;
        Ok(())
    }

    pub(crate) async fn delete(&self, ids: &[Uuid]) -> Result<(), String> {
        for batch in ids.chunks(BATCH) {
            let ids: Vec<PointId> = batch.iter().copied().map(point_id).collect();
            let request = DeletePointsBuilder::new(self.collection)
                .ordering(ORDERED)
                .points(PointsIdsList { ids })
                .wait(true);
            Box::pin(self.client.qdrant.delete_points(request))
                .await
                .map_err(describe)?;
        }
        Ok(())
    }
}

pub(crate) fn version(vector: &Vector) -> i64 {
    let bytes: Vec<u8> = vector.components.iter().map(|value| value.cast_unsigned()).collect();
    let hash = blake3::hash(&bytes);
    i64::from_be_bytes(std::array::from_fn(|index| hash.as_bytes()[index]))
}

fn hashed(name: &str) -> Uuid {
    let hash = blake3::hash(name.as_bytes());
    Uuid::from_bytes(std::array::from_fn(|index| hash.as_bytes()[index]))
}

fn point_id(id: Uuid) -> PointId {
    PointId::from(id.to_string())
}

/// The cosine does not depend on the scale.
fn floats(vector: &Vector) -> Vec<f32> {
    vector.whole_text().iter().copied().map(f32::from).collect()
}

fn item_name(item: Item) -> String {
    match item {
        Item::Memory(id) => format!("memory:{id}"),
        Item::Turn(id) => format!("turn:{id}"),
    }
}

fn parse_item(name: &str) -> Option<Item> {
    match name.split_once(':')? {
        ("memory", id) => id.parse().ok().map(Item::Memory),
        ("turn", id) => id.parse().ok().map(Item::Turn),
        _ => None,
    }
}

fn text<'a>(payload: &'a HashMap<String, Value>, field: &str) -> Option<&'a str> {
    match &payload.get(field)?.kind {
        Some(Kind::StringValue(value)) => Some(value.as_str()),
        _ => None,
    }
}

fn stored_version(payload: &HashMap<String, Value>) -> i64 {
    match payload.get(VERSION).and_then(|value| value.kind.as_ref()) {
        Some(Kind::IntegerValue(value)) => *value,
        _ => 0,
    }
}

fn describe(error: QdrantError) -> String {
    match error {
        QdrantError::ResponseError { status } => format!("{:?}: {}", status.code(), status.message()),
        other => other.to_string(),
    }
}
