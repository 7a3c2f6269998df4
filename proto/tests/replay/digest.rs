/// FNV-1a over the stored form of every row, in key order.
fn digest(model: &Model) -> u64 {
    let bytes = model.rows().flat_map(|(_, row)| {
        let stored = waggle_proto::log::encode_row(row);
        (stored.len() as u64).to_le_bytes().into_iter().chain(stored)
    });
    bytes.fold(0xcbf2_9ce4_8422_2325, |hash, byte| {
        (hash ^ u64::from(byte)).wrapping_mul(0x100_0000_01b3)
    })
}
