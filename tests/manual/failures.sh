# shellcheck shell=bash
# slow: a call without a quorum waits for its timeout
# shellcheck source=tests/manual/cluster.sh disable=SC1091
source "$CHECKOUT/tests/manual/cluster.sh"
start_cluster 127.0.0.1:77 1

team() {
    waggle memory "$@" --url http://127.0.0.1:7701 --key-file team-key
}

# A leader misses a follower only after 5 s, and must be shown as well even then.
a_leader_misses_node_2() {
    prints "lacks nod_2" curl -s http://127.0.0.1:7721/readyz http://127.0.0.1:7723/readyz
}

before() {
    case "$down: $1" in
        "one: waggle status")
            eventually a_leader_misses_node_2
            eventually prints no_spare_node operator status
            ;;
        "one: waggle nodes list") eventually is_healthy ;;
        "one: waggle memory search"*)
            crash node-2
            crash node-3
            down=two
            eventually prints shard_unavailable operator status
            ;;
        "two: waggle memory search"*) eventually team search billing ;;
    esac
}

afterwards() {
    start node-2
    eventually is_healthy
    eventually operator shard verify
}

crash node-2
down=one
# The page's last search must find what was written while node 2 was down.
eventually team add "Billing deploys on Fridays"
