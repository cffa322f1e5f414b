#!/usr/bin/env bash
# The Compose and Kubernetes files: their own tools must accept them, and bwrap runs each container as those tools have
# understood it. No engine and no kubelet takes part. Started by scripts/package --try-image.
#   container_files.sh ARCHIVE-OF-THE-IMAGE
# shellcheck disable=SC2317,SC2016  # functions are called by name; jq expands
"$(dirname "$0")/container_tools.sh" || exit 1
# shellcheck source=tests/e2e/gateway/gateway.sh
. "$(dirname "$0")/../e2e/gateway/gateway.sh"
# shellcheck source=tests/package/containers.sh
. "$source_root/tests/package/containers.sh"
# shellcheck source=tests/package/user.sh
. "$source_root/tests/package/user.sh"
files=$source_root/config/deploy/container
load_image "$1"

echoes() { [ "$(curl -sS -H "Authorization: Bearer $2" -d hello "$1/any/echo")" = hello ]; }
# serves TEXT URL PASS
serves() {
  check "$1: the agent answers" wait_for 60 echoes "$2" "$3"
  check "$1: the tool answers" wait_for 60 shouts "$2" "$3"
}

# run_described HOST NAME JSON: runs {entrypoint, arguments, mounts: [[VOLUME, PATH, READ-ONLY]], no_network}. What it
# leaves out comes from the image.
run_described() {
  local volume path is_read_only options=() words
  while read -r volume path is_read_only; do
    [ -d "/run/volumes/$volume" ] || install -d -m 1777 "/run/volumes/$volume"
    if [ "$is_read_only" = true ]; then options+=(--ro-bind); else options+=(--bind); fi
    options+=("/run/volumes/$volume" "$path")
    mkdir -p "$rootfs$path"
  done < <(query '.mounts[] | map(tostring) | join(" ")' <<<"$3")
  [ "$(query .no_network <<<"$3")" != true ] || options+=(--unshare-net)
  mapfile -t words < <(jq -r --slurpfile image "$work/image.json" \
    'if .entrypoint then .entrypoint + .arguments else $image[0].Entrypoint + (.arguments // $image[0].Cmd) end | .[]' \
    <<<"$3")
  run_container "$1" "$2" "$image_user" "${options[@]}" -- "${words[@]}"
}

host container
veth - bridge0 container eth0
configure_link - bridge0 10.88.0.1/24
configure_link container eth0 10.88.0.2/24

# ---- Compose.
compose() { docker-compose --file "$1" config --format json; }
compose "$files/compose.yaml" >"$work/compose.json"
of_compose() { query "$1" "$work/compose.json"; }
check "Compose refuses a wrong key, so its verdict counts" \
  not compose - < <(sed s/cap_drop/cap_dorp/ "$files/compose.yaml")
is "each service is the image, read-only and without capabilities" \
  "$(of_compose '[.services[] | "\(.image) \(.read_only) \(.cap_drop[])"] | unique[]')" "sluice true ALL"
is "only loopback is published" "$(of_compose '[.services[].ports[]?.host_ip] | unique[]')" 127.0.0.1
run_service() {
  run_described container "$1" "$(of_compose ".services.$1"' | {entrypoint, arguments: .command,
    no_network: (.network_mode == "none"),
    mounts: ([.volumes[] | [.source, .target, .read_only]] + [.tmpfs[] | ["tmpfs-'"$1"'", ., false]])}')"
}
mapfile -t health < <(of_image '.Healthcheck.Test[1:][]')
mapfile -t agents < <(of_compose '.services | map_values(select(.depends_on.router)) | keys[]')
url=http://10.88.0.2:$(of_compose '.services.router.ports[0].target')
run_service router
check "the router gets healthy" wait_for 60 in_container router "${health[@]}"
for name in "${agents[@]}"; do run_service "$name"; done
serves Compose "$url" "$(variable_of router SLUICE_PASS)"
check "SIGTERM ends the router" stop_container router
rm -rf /run/volumes/tmpfs-router
run_service router
serves "after its restart with a new key" "$url" "$(variable_of router SLUICE_PASS)"
for name in "${agents[@]}" router; do check "SIGTERM ends $name" stop_container "$name"; done
rm -rf /run/volumes

# ---- An API server of Kubernetes.
kube=$work/kube
mkdir "$kube"
openssl genrsa -out "$kube/accounts.key" 2048 2>"$work/out"
token=$(openssl rand -hex 16)
echo "$token,admin,1,system:masters" >"$kube/tokens"
start etcd etcd --data-dir "$storage/etcd" --unsafe-no-fsync
start apiserver kube-apiserver --etcd-servers http://127.0.0.1:2379 --cert-dir "$kube" --bind-address 127.0.0.1 \
  --advertise-address 10.88.0.1 --token-auth-file "$kube/tokens" --service-cluster-ip-range 10.96.0.0/24 \
  --service-account-issuer test --service-account-{,signing-}key-file="$kube/accounts.key"
kubectl() {
  HOME=$kube command kubectl --kubeconfig /dev/null --server https://127.0.0.1:6443 --token "$token" \
    --certificate-authority "$kube/apiserver.crt" --tls-server-name kubernetes --namespace trial "$@"
}
wait_for 300 kubectl get --raw /readyz
kubectl create namespace trial >"$work/out"
# Of a Deployment, Pod Security only warns.
kubectl label namespace trial pod-security.kubernetes.io/{enforce,warn}=restricted >"$work/out"
accepted() { kubectl apply --dry-run=server --validate=strict --warnings-as-errors --output json --filename "$1"; }
says() { ! accepted - >"$work/said" 2>&1 && grep -q "$1" "$work/said"; }
refuses_change() { sed "$1" "$files/kubernetes/dev.yaml" | says "$2"; }
check "Kubernetes refuses a capability, so its verdict counts" \
  wait_for 30 refuses_change 's/drop: \[ALL\]/&, add: [NET_ADMIN]/' 'violate PodSecurity "restricted'
check "and a wrong field" refuses_change s/startupProbe/startProbe/ 'unknown field'
for name in dev agents; do
  accepted "$files/kubernetes/$name.yaml" >"$work/$name.json"
  is "it accepts $name.yaml, with the image read-only" "$(query '[(.items // [.])[].spec.template.spec |
    (.initContainers + .containers)[]? | "\(.image) \(.securityContext.readOnlyRootFilesystem)"] | unique[]' \
    "$work/$name.json")" "sluice true"
done
kill9 apiserver 2>/dev/null
kill9 etcd 2>/dev/null

# ---- dev.yaml.
of_pod() { query '(.items // [.])[] | select(.kind == "Deployment").spec.template.spec | '"$2" "$work/$1.json"; }
# run_of_pod FILE CONTAINER NAME
run_of_pod() {
  run_described container "$3" "$(of_pod "$1" '(.initContainers + .containers)[] | select(.name == "'"$2"'") |
    {entrypoint: .command, arguments: .args, mounts: [.volumeMounts[] | [.name, .mountPath, .readOnly]]}')"
}
is "the Service selects the pod" "$(query '.items[1].spec.selector == .items[0].spec.template.metadata.labels' \
  "$work/dev.json")" true
url=http://10.88.0.2:$(query '.items[1].spec.ports[0].targetPort' "$work/dev.json")
mapfile -t probe < <(of_pod dev '.initContainers[0].startupProbe.exec.command[]')
mapfile -t agents < <(of_pod dev '.containers[].name')
run_of_pod dev router router
check "the router's startup probe passes" wait_for 60 in_container router "${probe[@]}"
check "and its readiness probe" curl -fsS "http://10.88.0.2:$(of_pod dev \
  '.initContainers[0] | "\(.ports[0].containerPort)\(.readinessProbe.httpGet.path)"')"
for name in "${agents[@]}"; do run_of_pod dev "$name" "$name"; done
serves dev.yaml "$url" "$(variable_of router SLUICE_PASS)"
for name in "${agents[@]}" router; do check "SIGTERM ends $name" stop_container "$name"; done

# ---- agents.yaml, with a full router outside.
write_router r <<YAML
ports:
$(port 1)
$gateway_ports
$tenants
YAML
start_router r
give_link wire1 container 10.77.1.2/24
write_gateway g 8443 plain 'insecure: true'
sed -i 's/listen: 127.0.0.1:8443/listen: 0.0.0.0:8443/' "$work/g.yaml"
run_gateway g
caller=$(make_pass caller --call echo)
secret=/run/volumes/$(of_pod agents '.volumes[] | select(.secret).name')
install -d -m 755 "$secret"
mapfile -t replicas < <(seq -f 'replica%g' "$(query .spec.replicas "$work/agents.json")")
members() { [ "$(ask agent resolve echo 2>/dev/null | grep -c e2e/test/echo)" = "$1" ]; }
for address in 10.77.1.1 ws://10.88.0.1:8443; do
  make_pass echo --offer echo --router "$address" --file "$secret/echo.agent" >"$work/out"
  chmod 644 "$secret/echo.agent"
  for name in "${replicas[@]}"; do run_of_pod agents echo "$name"; done
  check "all replicas register by $address" wait_for 60 members "${#replicas[@]}"
  check "and answer" echoes "${url_of[g]}" "$caller"
  for name in "${replicas[@]}"; do check "SIGTERM ends $name" stop_container "$name"; done
  check "they have left" wait_for 10 members 0
  rm "$secret/echo.agent"
done
finish
