# shellcheck shell=bash
# slow: it waits for two repairs
# shellcheck source=tests/manual/cluster.sh disable=SC1091
source "$CHECKOUT/tests/manual/cluster.sh"
export WAGGLE__NODE__REPAIR_AFTER=10s
start_cluster 127.0.0.1:77 1

# Changes a byte among the rows of node 2's largest table of vectors. A table's properties name its column family.
corrupt_a_file() {
    python3 - <<'END'
from pathlib import Path

tables = [path for path in Path("data-2/store/db").glob("*.sst") if b"namevector" in path.read_bytes()]
with max(tables, key=lambda path: path.stat().st_size).open("r+b") as table:
    content = table.read()
    position = table.seek(len(content) * 2 // 5)
    table.write(bytes([content[position] ^ 4]))
END
}

is_repaired() {
    [ -e data-2/cluster/discarded ] && is_healthy
}

node_4_votes() {
    [[ $(operator shard list | grep -cE '^[01] +[124] +[0-9]+ +3 +[124], [124], [124] ') == 2 ]]
}

before() {
    case "$stage: $1" in
        "damaged: waggle status") eventually prints "is damaged" operator status ;;
        "damaged: waggle policy apply"*) stage=repairing ;;
        "repairing: waggle shard verify"*)
            eventually is_repaired
            stage=repaired
            ;;
        "repaired: waggle status")
            crash node-3
            eventually prints no_spare_node operator status
            ;;
        "repaired: waggle nodes list")
            join_node 4
            eventually node_4_votes
            ;;
    esac
}

afterwards() {
    eventually prints gone operator nodes list
    eventually is_healthy
    eventually operator shard verify
    local id
    while read -r id; do
        curl -fsS -o /dev/null -H "Authorization: Bearer $(< team-key)" "http://127.0.0.1:7701/api/graph/nodes/$id"
    done < stored
    [ "$(wc -l < stored)" = 30 ]
}

for number in $(seq 30); do
    waggle memory add "Parcel $number has arrived" --url http://127.0.0.1:7701 --key-file team-key | stored_id >> stored
done
printf '[repair]\npaused = true\n' > paused.toml
operator policy apply paused.toml
# A verification waits until node 2 has every note, and a start writes them to table files.
eventually operator shard verify
stop node-2
start node-2
eventually curl -fsS http://127.0.0.1:7722/readyz
corrupt_a_file
stage=damaged
