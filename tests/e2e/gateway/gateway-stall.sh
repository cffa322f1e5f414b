#!/usr/bin/env bash
# A client that leaves a suspended gateway does not get the broadcasts that were waiting there.
# shellcheck source=tests/e2e/gateway/gateway.sh
. "$(dirname "$0")/gateway.sh"

tenants='tenants: [{id: 1, name: one, seal: off, token-key: 00112233445566778899aabbccddeeff}]'
start_gateway_router
start_gateway g 8080 plain
start_gateway other 8081 plain
start_echo
check "the old connection gets no broadcast from after the move" \
  "${raw_client[@]}" "${url_of[g]}" "$(make_pass mover --offer echo)" moves_during_stall "${pid_of[g]}" \
  curl -fsS -H "Authorization: Bearer $(make_pass web)" -d all "${url_of[other]}/all/echo?timeout=3"
finish
