#!/usr/bin/env bash
# exposure.sh FOLDER: prints how exposed systemd finds each unit in the folder, and fails above 3.5.
set -euo pipefail
units=(sluice-dataplane sluice-controlplane sluice-console)
[ ! -d "$1/jobs" ] || units+=(jobs/sluice-jobs)
for unit in "${units[@]}"; do
  systemd-analyze security --offline=true --threshold=35 --no-pager "$1/$unit.service" | tail -n 1
done
