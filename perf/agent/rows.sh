# shellcheck shell=bash disable=SC2154  # the variables come from agent_bench.sh
# The rows of the agent suite. README.md explains their names:
#
#   SYSTEM KIND BYTES [@CAPABILITY N | subscribers N | shares N] [CALL-OPTION] [SETTING=NUMBER]...

# Each of these gets its own rows to eight replicas. An option is a flag of sluice/agent.h, without "SLUICE_".
call_options=(repeatable eager)

rows=()
add_row() { [[ ! $* =~ $only ]] || rows+=("$*"); }

add_tuned_rows() {
  local system bytes kind n place
  for system in sluice sealed grpc grpc-tls {sluice,sealed,grpc}-local {nats,zmq}{,-local}; do
    [[ $mtu-$offloads = 1500-on || $system != *-local ]] || continue
    for bytes in 1000 100000; do add_row "$system" requests $bytes; done
    add_row "$system" 64 1000
    [[ $system = grpc* ]] || for bytes in 1000 64; do add_row "$system" messages $bytes; done
    [[ $system = nats* ]] || add_row "$system" requests 10000000
    [[ $system = nats* || $system = zmq* ]] || add_row "$system" parts 100
    case $system in
      sluice | sealed | nats) for n in 1 8 100; do add_row "$system" records 1000 subscribers $n; done ;;
    esac
    [[ $system = sluice* ]] || continue
    place=
    [ "$system" = sluice ] || place=local-
    for kind in requests 64; do add_row "$system" $kind 1000 "@${place}one" 1; done
    for kind in requests 64 messages; do add_row "$system" $kind 1000 "@${place}eight" 8; done
  done
  add_row sluice-python 64 1000
  [ "$mtu-$offloads" != 1500-on ] || add_row sealed values 1000 shares 8 # ever different values among 1 M selectors
}

# add_request_rows SYSTEM [WORD...]
add_request_rows() {
  add_row "$1" requests 1000 "${@:2}"
  add_row "$1" 64 1000 "${@:2}"
  add_row "$1" latency 1000 "${@:2}" rate=10
  add_row "$1" latency 1000 "${@:2}" rate=500
  add_row "$1" latency 1000 "${@:2}" rate=500 bulk=1000000
}

add_user_rows() {
  local system option bytes streams
  for system in sealed grpc-tls nats-tls; do add_request_rows $system; done
  add_request_rows sealed @eight 8
  for option in "${call_options[@]}"; do add_request_rows sealed @eight 8 "$option"; done
  add_row sealed-gateway requests 1000 @eight 8
  # The long warm-up is limited to the links with a delay and without loss. A smoke run only waits for the first run.
  if [[ $link != veth && $link != 0 && ($link != *:* || $warm_up_s = 0) ]]; then
    add_row sealed requests 1000 @eight 8 "warm_up_s=$warm_up_s"
  fi
  add_row sealed 64 1000 @one 1
  if [[ $link = veth || $link = 0 ]]; then
    add_row sluice 64 1000
    add_row sluice 64 1000 @one 1
    add_row sluice 64 1000 @eight 8
  fi
  for system in sealed grpc-tls; do
    for bytes in 1000000 10000000; do add_row $system requests $bytes; done
    add_row $system parts 100
    add_row $system incast 1000000 senders=1
    add_row $system incast 100000 senders=128
  done
  if [[ $link != veth && $link != 0 ]]; then
    for streams in 40 400; do
      for system in sealed grpc-tls; do add_row $system tokens 40 streams=$streams; done
    done
  fi
  add_row sealed requests 1000000 @eight 8
  add_row sealed messages 1000 @eight 8
  for system in sealed nats-tls nats; do
    add_row $system messages 1000
    add_row $system records 1000 subscribers 1
  done
  for system in sealed nats-tls; do add_row $system records 1000 subscribers 8; done
  [ "$link" = veth ] || add_row sealed-gateway records 1000 subscribers 8
  add_row sealed backlog 1000 @three 3 work_ms=100
  add_row sealed backlog 1000 @forty 40 work_ms=100 busy=37
  # With loss, the queued messages would take more than a minute to arrive.
  [[ $link = *:* ]] || add_row sealed suspended 100000 memory_mb=8 burst_mb=64
}

select_rows() { if [ "$link" = tuned ]; then add_tuned_rows; else add_user_rows; fi; }
