# shellcheck shell=bash disable=SC2154  # the variables come from agent_bench.sh and tests/e2e/router.sh
# Starts the servers and clients of the agent suite's rows.

bin=/run/programs # An ordinary user may have no access to the build directory.
tcp_sink=10.78.2.2:7703
gateway_address=10.78.1.1:8443
starting=() # the servers that will log "ready"
beside_worker=()
[ "$core" = 0 ] || beside_worker=(taskset -c "0-$((core - 1))")
as_user=()
if [ "$link" != tuned ]; then
  needs root tun
  as_user=(setpriv --reuid nobody --regid nogroup --clear-groups --no-new-privs env "LD_PRELOAD=$bin/socket_limits.so")
fi
give_to_user() { [ "$link" = tuned ] || chown nobody "$@"; }
uses_gateway() { [[ ${rows[*]} = *-gateway* ]]; }

install_programs() {
  local from=${peers:-$build}/perf/agent library=include/sdk/core/libsluice-agent.so.0
  [ -x "$from/link_emulator" ] || bail "because $from is incomplete. Build the target agent_peers, or use --peers"
  install -D -t $bin "$from"/{*_peer,link_emulator,socket_limits.so}
  install -D -t $bin/lib1 "${asker_library:-$build}/$library"
  install -D -t $bin/lib2 "${server_library:-$build}/$library"
  ! uses_gateway || cp -r "$here/gateway_peer.py" "$source_root/include/sdk/python/sluice" $bin
  openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -noenc -subj /CN=bench \
    -addext "subjectAltName=IP:10.78.2.2,IP:${gateway_address%:*},DNS:bench" -keyout "$work/tls.key" \
    -out "$work/tls.crt" 2>/dev/null
  give_to_user "$work" "$work"/tls.*
}

drop_rows_without_programs() {
  local name
  for name in nats zmq; do
    [[ ${rows[*]} = *$name* ]] || continue
    if [ -x "$bin/${name}_peer" ] && { [ $name = zmq ] || hash nats-server; }; then continue; fi
    note "$name is not measured; 'scripts/install-deps bench' installs it"
    mapfile -t rows < <(printf '%s\n' "${rows[@]}" | sed "/^$name/d")
  done
  if uses_gateway && ! program sluice-gateway >/dev/null; then
    note "the gateway is not measured; build the target dataplane/gateway/sluice-gateway"
    mapfile -t rows < <(printf '%s\n' "${rows[@]}" | sed '/^sealed-gateway/d')
  fi
}

# write_agent SYSTEM INSTANCE ROUTER FILE: a program can open many agents with the file of an instance "unnamed...".
write_agent() {
  local pass=$work/$1-${3##*/}.pass
  if [[ $1 = sealed* ]]; then
    [ -e "$pass" ] || ask pass create "bench/agent/$1" --tenant 3 --want topic --offer '**' --router "$3" --file "$pass"
    cp "$pass" "$4"
    [[ $2 = unnamed* ]] || echo "name: bench/agent/$1/$2" >>"$4"
  else
    ask agent token "bench/agent/$1/$2" --tenant 1 --router "$3" --file "$4"
  fi
  give_to_user "$4"
}

# locate SYSTEM INSTANCE HOST-NUMBER: sets a program's host $at, its command $peer and its argument $where.
locate() {
  local router=10.77.$3.1
  at=h$3 peer=("$bin/${1%-*}_peer")
  [[ $1 != *-local ]] || at=- router=/run/r/local/local
  case $1 in
    sealed-gateway)
      peer=("${beside_worker[@]}" env no_proxy='*' "SSL_CERT_FILE=$work/tls.crt" "$bin/gateway_peer.py")
      where=$work/$1-$2.agent
      [ -e "$where" ] || write_agent "$1" "$2" "wss://$gateway_address" "$where" >/dev/null
      ;;
    sluice* | sealed*)
      peer=("${beside_worker[@]}" env "LD_LIBRARY_PATH=$bin/lib$3" "$bin/sluice_peer") where=$work/$1-$2.agent
      [ -e "$where" ] || write_agent "$1" "$2" "$router" "$where" >/dev/null
      ;;
    grpc) where=10.78.2.2:7700 ;;
    grpc-tls) where=10.78.2.2:7701 ;;
    grpc-local) where=unix:/run/grpc.sock ;;
    zmq) where=tcp://10.78.2.2:7702 ;;
    zmq-local) where=ipc:///run/zmq.sock ;;
    nats) where=nats://10.78.$3.1:4222 ;;
    nats-local) where=nats://127.0.0.1:4223 ;;
    nats-tls) where=nats://10.78.$3.1:4224 ;;
  esac
  [[ $1 != grpc-tls || $2 != *model* ]] || where=10.78.2.2:7704
  [[ $1 != *-tls ]] || peer=(env "TLS=$work/tls" "${peer[@]}")
  peer=("${as_user[@]}" "${peer[@]}")
}

# read_row ROW...: sets its $target, its number of $receivers, and the $variables for its settings and call options.
read_row() {
  local word flag flags=0
  target='' receivers=1 variables=()
  shift 3
  if [[ ${2:-} = [0-9]* ]]; then
    target=$1 receivers=$2
    shift 2
  fi
  for word in "${@^^}"; do
    if [[ $word = *=* ]]; then
      variables+=("$word")
    else
      flag=$(sed -n "s/^ *SLUICE_$word = \([^,/]*\).*/\1/p" "$source_root/include/sluice/agent.h")
      [ -n "$flag" ] || bail "because sluice/agent.h has no flag SLUICE_$word"
      flags=$((flags | flag))
    fi
  done
  variables+=("CALL_FLAGS=$flags")
}

# start_broker SYSTEM PORT
start_broker() {
  local tls=()
  [ "$1" != nats-tls ] || tls=(--tlsverify --tls{,ca}cert="$work/tls.crt" --tlskey="$work/tls.key")
  start "$1" "${as_user[@]}" nats-server --port "$2" "${tls[@]}"
  wait_for logged "$1" 'Server is ready'
}

# serve SYSTEM INSTANCE [VARIABLE=VALUE]...: starts a server, unless it is running.
serve() {
  [ -z "${pid_of[$1-$2]:-}" ] || return 0
  locate "$1" "$2" 2
  [[ $1 != nats* || -n ${pid_of[$1]:-} ]] || start_broker "$1" "${where##*:}"
  start_in "$at" "$1-$2" env "${@:3}" "${peer[@]}" serve "$where"
  # The clients of these two wait for their servers.
  [[ $1 = grpc* || $1 = zmq* ]] || starting+=("$1-$2")
}

# serve_row ROW...: starts the servers that the row needs.
serve_row() {
  local n topics busy=0
  set -- "${1%-gateway}" "${@:2}"
  read_row "$@"
  [[ ! $* =~ busy=([0-9]+) ]] || busy=${BASH_REMATCH[1]}
  if [ "$2" = incast ] && ! alive tcp-sink; then
    start_in h2 tcp-sink "$here/tcp_sink.py" $tcp_sink
    starting+=(tcp-sink)
  fi
  case ${target:-$2} in
    @*)
      for ((n = 1; n <= busy; n++)); do serve "$1" "unnamed-${4#@}$n" "OFFER=${4#@}" OCCUPIED=1; done
      for (( ; n <= $5; n++)); do serve "$1" "${4#@}$n" "OFFER=${4#@}" "${variables[@]}"; done
      ;;
    shares) for ((n = 0; n < $5; n++)); do serve "$1" "share$n" "SHARE=$n" "SUBSCRIBERS=$5"; done ;;
    subscribers)
      for ((n = 1; n <= $5; n++)); do
        case $n in 1) topics='1 8 100' ;; [2-8]) topics='8 100' ;; *) topics=100 ;; esac
        serve "$1" "subscriber$n" "TOPICS=$topics"
      done
      ;;
    suspended) serve "$1" suspended "${variables[@]}" ;;
    tokens) serve "$1" model MODEL=1 ;;
    *) serve "${1%-python}" server ;;
  esac
}

# select_costs SYSTEM: adds the $variables of costs.hpp. The link emulator would do a part of the programs' work in the
# kernel, and a veth does not count the headers of the packets that it carries as one.
select_costs() {
  local n pids=${pid_of[$1]:-${pid_of[r-dp]}}
  if [[ $link = [0-9]* ]]; then
    case $1 in sluice | sealed) variables+=(CABLE=wire1) ;; *) variables+=(CABLE=eth1) ;; esac
  else
    for ((n = 1; n <= receivers; n++)); do pids+=" ${pid_of[$1-subscriber$n]}"; done
    variables+=("CPU_PIDS=$pids")
  fi
}

# run_client ROW...: prints the number per second, lines of "VALUE UNIT NAME", or both.
run_client() {
  local system=${1%-python} instance=asker
  read_row "$@"
  local -x SERVER=bench/agent/$system/server SUBSCRIBERS=$receivers TCP_SINK=$tcp_sink
  [[ $target != @* ]] || SERVER=$target
  case $2 in
    latency | incast) instance=unnamed-asker ;;
    records) select_costs "$1" ;;
    tokens) instance=unnamed-model-asker SERVER=bench/agent/$system/model ;;
    suspended) variables+=("SERVER=bench/agent/$system/suspended" "RECEIVER_PID=${pid_of[$1-suspended]}") ;;
  esac
  locate "$system" $instance 1
  if [ "$1" = sluice-python ]; then
    in_host "$at" env PYTHONPATH="$source_root/include/sdk/python" SLUICE_AGENT_LIBRARY=$bin/lib1/libsluice-agent.so.0 \
      taskset -c 0 "$source_root/perf/agent/python_peer.py" "$where" "$3" "$seconds"
  else
    in_host "$at" env "${variables[@]}" "${peer[@]}" ask "$where" "$2" "$3" "$seconds"
  fi
}
