#!/usr/bin/env bash
# Starts a one-node Kubernetes at 10.90.0.1, inside the machine of scripts/test-runtimes.sh.
set -euo pipefail
[ "$(hostname)" = machine ] || { echo "run this through scripts/test-runtimes.sh" >&2; exit 1; }
ip=10.90.0.1
dir=/var/lib/kubernetes
config=$HOME/.kube/config
mkdir -p "$dir" /etc/cni/net.d
cd "$dir"
daemon() { systemd-run --quiet --unit "$1" --property Restart=always --property Delegate=yes "$@"; }

ip link add uplink type bridge
ip address add "$ip/24" dev uplink
ip link set uplink up
ip route add default dev uplink
sysctl -q net.ipv4.ip_forward=1
iptables -P FORWARD ACCEPT
# The kubelet insists on these values, which belong to the host. It reads them from ordinary files instead.
fake() { echo "$2" > "${1##*/}" && mount --bind "${1##*/}" "/proc/sys/$1"; }
fake kernel/panic 10
fake kernel/panic_on_oops 1
fake vm/overcommit_memory 1

cat > /etc/cni/net.d/pods.conflist << 'END'
{"name": "pods", "cniVersion": "0.4.0", "plugins": [
  {"type": "bridge", "isDefaultGateway": true, "hairpinMode": true, "ipam": {"type": "host-local", "subnet": "10.91.0.0/24"}}]}
END
cat > /etc/containerd/config.toml << 'END'
version = 2
[plugins."io.containerd.grpc.v1.cri"]
cni = { bin_dir = "/usr/lib/cni" }
disable_apparmor = true
disable_cgroup = true
disable_hugetlb_controller = true
restrict_oom_score_adj = true
sandbox_image = "docker.io/library/pause:latest"
END
systemctl restart containerd docker
tar -C /usr/bin -ch catatonit | docker import --change 'ENTRYPOINT ["/catatonit", "-P"]' - pause
docker save pause waggle:test | ctr --namespace k8s.io images import -

openssl req -x509 -nodes -newkey rsa:2048 -subj /CN=kubernetes -addext "subjectAltName=IP:$ip" -keyout key.pem -out api.pem
token=$(openssl rand -hex 16)
echo "$token,admin,admin,system:masters" > users.csv
mkdir -p "$(dirname "$config")"
cat > "$config" << END
{"kind": "Config", "apiVersion": "v1", "current-context": "test",
 "clusters": [{"name": "test", "cluster": {"server": "https://$ip:6443", "certificate-authority": "$dir/api.pem"}}],
 "users": [{"name": "test", "user": {"token": "$token"}}],
 "contexts": [{"name": "test", "context": {"cluster": "test", "user": "test"}}]}
END
daemon etcd --unsafe-no-fsync --data-dir "$dir/etcd"
daemon kube-apiserver --advertise-address "$ip" --etcd-servers http://127.0.0.1:2379 --token-auth-file "$dir/users.csv" \
    --tls-cert-file "$dir/api.pem" --{tls-private,service-account,service-account-signing}-key-file="$dir/key.pem" \
    --service-account-issuer https://kubernetes --service-cluster-ip-range 10.92.0.0/24 --kubelet-preferred-address-types InternalIP
until kubectl get --raw /readyz &> /dev/null; do sleep 1; done

cat > kubelet.json << END
{"kind": "KubeletConfiguration", "apiVersion": "kubelet.config.k8s.io/v1beta1", "clusterDNS": ["$ip"],
 "clusterDomain": "cluster.local", "resolvConf": "", "authorization": {"mode": "AlwaysAllow"},
 "authentication": {"webhook": {"enabled": false}, "anonymous": {"enabled": true}},
 "enforceNodeAllocatable": [], "cgroupsPerQOS": false, "failSwapOn": false, "localStorageCapacityIsolation": false,
 "imageGCHighThresholdPercent": 100, "evictionHard": {"nodefs.available": "100Mi"}}
END
printf '. {\n bind %s\n kubernetes cluster.local {\n  kubeconfig %s\n }\n}\n' "$ip" "$config" > Corefile
daemon coredns -conf "$dir/Corefile"
daemon kube-scheduler --kubeconfig "$config" --leader-elect=false
daemon kube-controller-manager --kubeconfig "$config" --leader-elect=false --service-account-private-key-file "$dir/key.pem"
daemon kube-proxy --kubeconfig "$config" --oom-score-adj=0 --conntrack-{max-per-core,tcp-timeout-established,tcp-timeout-close-wait}=0
daemon kubelet --kubeconfig "$config" --node-ip "$ip" --config "$dir/kubelet.json"

# A released volume is not used again, so there are enough for two installations.
for number in {1..8}; do
    mkdir -p "volumes/$number"
    kubectl create --filename - << END
{"kind": "PersistentVolume", "apiVersion": "v1", "metadata": {"name": "local-$number"}, "spec": {
  "local": {"path": "$dir/volumes/$number"}, "accessModes": ["ReadWriteOnce"], "capacity": {"storage": "20Gi"},
  "nodeAffinity": {"required": {"nodeSelectorTerms": [
    {"matchExpressions": [{"key": "kubernetes.io/hostname", "operator": "In", "values": ["machine"]}]}]}}}}
END
done
kubectl wait --for create node/machine --timeout 2m
kubectl wait --for condition=Ready node/machine --timeout 2m
