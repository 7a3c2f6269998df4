apiVersion: v2
name: waggle
description: Shared long-term memory for AI agents
version: 0.10.0
appVersion: 0.10.0
kubeVersion: ">=1.26.0-0"
