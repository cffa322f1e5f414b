#!/usr/bin/env bash
# exposure.sh FOLDER: prints how exposed systemd finds each unit in the folder, and fails above 3.5.
set -euo pipefail
for unit in sluice-dataplane sluice-controlplane sluice-console sluice-jobs; do
  systemd-analyze security --offline=true --threshold=35 --no-pager "$1/$unit.service" | tail -n 1
done
