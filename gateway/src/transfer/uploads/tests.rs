use waggle_domain::cluster::meta::KeyScopes;

use super::*;

fn caller() -> Caller {
    Caller {
        identity: Default::default(),
        tenant: "acme".parse().expect("a tenant id"),
        key_id: "k".to_owned(),
        principal: "key:k".to_owned(),
        scopes: KeyScopes::GRAPH_WRITE,
        permissions: None,
        unlimited: false,
        grants: Vec::new(),
    }
}

#[tokio::test]
async fn a_stalled_upload_ends_and_leaves_its_place() {
    let dir = std::env::temp_dir().join(format!("waggle-uploads-test-{}", Uuid::now_v7()));
    let mut uploads = Uploads::open(&dir, b"secret").expect("open");
    uploads.stall_max = Duration::from_millis(10);
    let silent = Body::from_stream(futures::stream::pending::<io::Result<Vec<u8>>>());
    let ended = uploads.receive(&caller(), silent, Millis(1)).await;
    assert!(ended.is_err_and(|fault| fault.what.contains("no progress")));
    assert!(uploads.state.lock().coming.is_empty());
    std::fs::remove_dir_all(&dir).expect("remove the directory");
}

#[tokio::test]
async fn a_removed_directory_is_recreated() {
    let dir = std::env::temp_dir().join(format!("waggle-uploads-test-{}", Uuid::now_v7()));
    let remove = || std::fs::remove_dir_all(&dir).expect("remove the directory");
    let uploads = Uploads::open(&dir, b"secret").expect("open");
    let caller = caller();
    let now = Millis(1);

    remove();
    let upload = uploads.receive(&caller, Body::from("text"), now).await.expect("upload");
    assert!(uploads.find(&upload.id, &caller, now).is_ok());

    remove();
    assert!(uploads.find(&upload.id, &caller, now).is_err());
    assert!(uploads.scratch().is_ok());
    remove();
}
