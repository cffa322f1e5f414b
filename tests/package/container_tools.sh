#!/usr/bin/env bash
# Fails, with a remedy, unless PATH has the programs that check the Compose and Kubernetes files. Debian has no API
# server of Kubernetes, and Debian 12 only a Compose that is too old.
set -euo pipefail
missing=()
for name in kubectl kube-apiserver etcd; do command -v $name >/dev/null || missing+=("$name"); done
[[ $(docker-compose config --help 2>/dev/null) == *--format* ]] || missing+=('docker-compose 2 or later')
[ "${#missing[@]}" -gt 0 ] || exit 0
cat >&2 <<TEXT
the trial of the Compose and Kubernetes files needs these in PATH: ${missing[*]}
Take them from their makers, or from conda-forge:
  micromamba create -y -p /opt/kube -c conda-forge docker-compose kubernetes-client kubernetes-server etcd
  export PATH=/opt/kube/bin:\$PATH
TEXT
exit 1
