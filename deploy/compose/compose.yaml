# Three nodes, a gateway, Prometheus and Grafana on one machine. See docs/operate/containers.md.
name: waggle

x-waggle: &waggle
  image: waggle
  pull_policy: never
  entrypoint: [sh, -ec]
  init: true
  read_only: true
  cap_drop: [ALL]
  tmpfs: ["/run/waggle:uid=7700,mode=0700"]
  restart: unless-stopped
  stop_grace_period: 2m
  depends_on:
    seed: { condition: service_completed_successfully }

x-node: &node
  <<: *waggle
  command:
    - >-
      set -- --config /etc/waggle/node.toml --seed-file /var/lib/waggle-seed/seed
      --nodes 1@node-1:7710,2@node-2:7710,3@node-3:7710;
      waggle cluster bootstrap "$$@" --create-if-all-empty;
      waggle cluster bootstrap "$$@" --renew-every 24h &
      exec waggle node --config /etc/waggle/node.toml

services:
  seed:
    image: waggle
    pull_policy: build
    build: { context: ../.., dockerfile: deploy/Containerfile }
    entrypoint: [sh, -ec]
    # It also notes the choice of a backup, so that the gateway needs none of the credentials in backup.env.
    command:
      - |
        umask 077
        cd /var/lib/waggle-seed
        choice=undecided
        if [ "$$BACKUP_TO" = none ]; then
          choice=none
        elif [ -n "$$BACKUP_TO" ] || [ -n "$$(ls /var/lib/waggle-backups)" ]; then
          choice=scheduled
        elif [ ! -s seed ]; then
          echo "set BACKUP_TO in backup.env to s3://BUCKET/PREFIX, to /var/lib/waggle-backups or to none" >&2
          exit 2
        fi
        echo "$$choice" > backup
        test -s seed || head -c 32 /dev/urandom | base64 > seed
    env_file: [{ path: backup.env, required: false }]
    volumes: [seed:/var/lib/waggle-seed, backups:/var/lib/waggle-backups:ro]

  node-1:
    <<: *node
    environment: { WAGGLE__NODE__ADVERTISE: "node-1:7710" }
    volumes: [node-1:/var/lib/waggle, seed:/var/lib/waggle-seed:ro, ./node.toml:/etc/waggle/node.toml:ro]
  node-2:
    <<: *node
    environment: { WAGGLE__NODE__ADVERTISE: "node-2:7710" }
    volumes: [node-2:/var/lib/waggle, seed:/var/lib/waggle-seed:ro, ./node.toml:/etc/waggle/node.toml:ro]
  node-3:
    <<: *node
    environment: { WAGGLE__NODE__ADVERTISE: "node-3:7710" }
    volumes: [node-3:/var/lib/waggle, seed:/var/lib/waggle-seed:ro, ./node.toml:/etc/waggle/node.toml:ro]

  gateway:
    <<: *waggle
    command:
      - >-
        set -- --config /etc/waggle/gateway.toml --seed-file /var/lib/waggle-seed/seed;
        waggle cluster bootstrap "$$@";
        waggle cluster bootstrap "$$@" --renew-every 24h &
        WAGGLE__GATEWAY__BACKUP=$$(cat /var/lib/waggle-seed/backup) exec waggle gateway --config /etc/waggle/gateway.toml
    environment: { WAGGLE_ADMIN_URL: "http://127.0.0.1:7701" }
    # /tmp holds uploads.
    volumes: [/tmp, seed:/var/lib/waggle-seed:ro, ./gateway.toml:/etc/waggle/gateway.toml:ro]
    ports: ["127.0.0.1:7700:7700"]

  # backup.env sets BACKUP_TO: s3://BUCKET/PREFIX with the AWS_ variables, /var/lib/waggle-backups for the volume, or
  # none. It may set BACKUP_RECIPIENT, a public key. The backup is continuous unless the location has only full
  # backups; BACKUP_FOLLOW=always or never decides instead.
  backup:
    <<: *waggle
    command:
      - >-
        grep -qx scheduled /var/lib/waggle-seed/backup || exec sleep infinity;
        set -- --config /etc/waggle/gateway.toml --seed-file /var/lib/waggle-seed/seed;
        waggle cluster bootstrap "$$@";
        waggle cluster bootstrap "$$@" --renew-every 24h &
        exec waggle backup create --config /etc/waggle/gateway.toml --to "$${BACKUP_TO:-/var/lib/waggle-backups}"
        --follow="$${BACKUP_FOLLOW:-auto}" --every 6h --keep 28 $${BACKUP_RECIPIENT:+--recipient "$$BACKUP_RECIPIENT"}
    env_file: [{ path: backup.env, required: false }]
    volumes: [backups:/var/lib/waggle-backups, seed:/var/lib/waggle-seed:ro, ./gateway.toml:/etc/waggle/gateway.toml:ro]

  # Optional: `docker compose --profile drill up` restores the backups into a temporary volume once a day. For encrypted ones,
  # mount the private key, and name it as BACKUP_IDENTITY_FILE in backup.env.
  drill:
    <<: *waggle
    profiles: [drill]
    command:
      - >-
        set -- --config /etc/waggle/gateway.toml --seed-file /var/lib/waggle-seed/seed;
        waggle cluster bootstrap "$$@";
        waggle cluster bootstrap "$$@" --renew-every 24h &
        exec waggle backup drill --config /etc/waggle/gateway.toml --from "$${BACKUP_TO:-/var/lib/waggle-backups}"
        --every 24h $${BACKUP_IDENTITY_FILE:+--identity-file "$$BACKUP_IDENTITY_FILE"}
    env_file: [{ path: backup.env, required: false }]
    volumes: [/tmp, backups:/var/lib/waggle-backups:ro, seed:/var/lib/waggle-seed:ro, ./gateway.toml:/etc/waggle/gateway.toml:ro]

  # `docker compose run --rm restore` fills the empty volume of node 1 from the newest backup, while nodes 2 and 3 wait.
  # With BACKUP_RECIPIENT, it reads the private key from standard input. `-e BACKUP_ID=ID` names another backup.
  restore:
    <<: *waggle
    profiles: [restore]
    restart: "no"
    depends_on: [node-2, node-3]
    command:
      - >-
        if [ -e data/identity/started ]; then echo "node 1 has data; remove the volumes of all nodes first" >&2; exit 1; fi;
        exec waggle cluster bootstrap --config /etc/waggle/node.toml --seed-file /var/lib/waggle-seed/seed
        --nodes 1@node-1:7710,2@node-2:7710,3@node-3:7710 --create-if-all-empty
        --restore-from "$${BACKUP_TO:-/var/lib/waggle-backups}"
        $${BACKUP_ID:+--restore-id "$$BACKUP_ID"} $${BACKUP_RECIPIENT:+--identity-file /dev/stdin}
    environment: { WAGGLE__NODE__ADVERTISE: "node-1:7710" }
    env_file: [{ path: backup.env, required: false }]
    volumes:
      - /tmp
      - node-1:/var/lib/waggle
      - backups:/var/lib/waggle-backups:ro
      - seed:/var/lib/waggle-seed:ro
      - ./node.toml:/etc/waggle/node.toml:ro

  # Optional: `docker compose --profile curator up`. See docs/guide/curator.md.
  curator:
    <<: *waggle
    profiles: [curator]
    entrypoint: [waggle, curate, --watch]
    command: ["--endpoint=${CURATOR_ENDPOINT:-}", "--api=${CURATOR_API:-openai}", "--model=${CURATOR_MODEL:-}"]
    environment: { WAGGLE_URL: "http://gateway:7700" }
    # WAGGLE_KEY and WAGGLE_MODEL_KEY.
    env_file: [{ path: curator.env, required: false }]

  # Optional: `docker compose --profile qdrant up`. See docs/operate/qdrant.md.
  qdrant:
    image: qdrant/qdrant:v1.20.0
    profiles: [qdrant]
    restart: unless-stopped
    environment: { QDRANT__TELEMETRY_DISABLED: "true" }
    volumes: [qdrant:/qdrant/storage]

  prometheus:
    image: prom/prometheus:v3.5.0
    restart: unless-stopped
    volumes:
      - prometheus:/prometheus
      - ./prometheus.yaml:/etc/prometheus/prometheus.yml:ro
      - ../prometheus/alerts.yaml:/etc/prometheus/alerts.yaml:ro
    ports: ["127.0.0.1:9090:9090"]

  grafana:
    image: grafana/grafana:11.6.0
    restart: unless-stopped
    volumes:
      - grafana:/var/lib/grafana
      - ../grafana/provisioning:/etc/grafana/provisioning:ro
      - ../grafana/dashboards:/etc/grafana/dashboards:ro
    ports: ["127.0.0.1:3000:3000"]

volumes: { seed: {}, node-1: {}, node-2: {}, node-3: {}, backups: {}, qdrant: {}, prometheus: {}, grafana: {} }
