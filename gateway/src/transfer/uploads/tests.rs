use waggle_domain::cluster::meta::KeyScopes;

use super::*;

#[tokio::test]
async fn a_removed_directory_is_recreated() {
    let dir = std::env::temp_dir().join(format!("waggle-uploads-test-{}", Uuid::now_v7()));
    let remove = || std::fs::remove_dir_all(&dir).expect("remove the directory");
    let uploads = Uploads::open(&dir, b"secret").expect("open");
    let caller = Caller {
        identity: Default::default(),
        tenant: "acme".parse().expect("a tenant id"),
        key_id: "k".to_owned(),
        principal: "key:k".to_owned(),
        scopes: KeyScopes::GRAPH_WRITE,
        permissions: None,
        unlimited: false,
        grants: Vec::new(),
    };
    let now = Millis(1);

    remove();
    let upload = uploads.receive(&caller, Body::from("text"), now).await.expect("upload");
    assert!(uploads.find(&upload.id, &caller, now).is_ok());

    remove();
    assert!(uploads.find(&upload.id, &caller, now).is_err());
    assert!(uploads.scratch().is_ok());
    remove();
}
