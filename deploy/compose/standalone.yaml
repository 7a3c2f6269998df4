# A team's server in one container, behind your HTTPS proxy. See docs/operate/single-node.md.
name: waggle-standalone

services:
  waggle:
    image: waggle
    pull_policy: build
    build: { context: ../.., dockerfile: deploy/Containerfile }
    # The shell reads BACKUP_TO and BACKUP_RECIPIENT from backup.env.
    entrypoint: [sh, -ec]
    command:
      - >-
        exec waggle standalone --url "$$PUBLIC_URL" --listen 0.0.0.0:7700 --data /var/lib/waggle/standalone
        --backup-to "$${BACKUP_TO:-$$DEFAULT_BACKUP_TO}" $${BACKUP_RECIPIENT:+--backup-recipient "$$BACKUP_RECIPIENT"}
    environment:
      PUBLIC_URL: ${WAGGLE_PUBLIC_URL:?set WAGGLE_PUBLIC_URL to the address that people use}
      DEFAULT_BACKUP_TO: ${BACKUP_TO:-/var/lib/waggle-backups}
    env_file: [{ path: backup.env, required: false }]
    # Nothing listens on the UDP port until you invite another site.
    ports: ["127.0.0.1:7700:7700", "7710:7710/udp"]
    volumes: [data:/var/lib/waggle, backups:/var/lib/waggle-backups]
    init: true
    read_only: true
    cap_drop: [ALL]
    tmpfs: [/tmp]
    restart: unless-stopped
    stop_grace_period: 2m

volumes:
  data:
  backups:
