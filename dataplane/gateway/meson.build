# sluice-gateway. Where one of its libraries is missing, as after the plain quickstart, it is left out.
simdjson_dep = dependency('simdjson', include_type: 'system', required: false)
cjose_dep = dependency('cjose', include_type: 'system', required: false)
curl_dep = dependency('libcurl', version: '>=7.87', include_type: 'system', required: false)
has_gateway = (simdjson_dep.found() and cjose_dep.found() and curl_dep.found() and
  cpp.has_header('boost/beast/version.hpp'))
if not has_gateway
  message('sluice-gateway is not built; its packages: scripts/install-deps gateway')
  subdir_done()
endif

# Its logic, without sockets and Beast, for tests and fuzz targets, too. simdjson's header would slow down a group.
gateway_deps = [agent_dep, fmt_dep, spdlog_dep]
gateway_json_lib = static_library('sluice-gateway-json', 'common/json.cpp', dependencies: [contracts_dep, simdjson_dep])
gateway_routes_lib = static_library('sluice-gateway-routes',
  'a2a/calls.cpp', 'a2a/cards.cpp', 'a2a/rpc.cpp', 'a2a/search.cpp',
  'http/listings.cpp', 'mcp/calls.cpp', 'mcp/changes.cpp', 'mcp/entries.cpp', 'mcp/handler.cpp',
  'mcp/joined.cpp', 'mcp/links.cpp', 'mcp/request.cpp', 'mcp/routes.cpp', 'mcp/schemas.cpp', 'mcp/server_lists.cpp',
  'mcp/bindings.cpp', 'mcp/replica_survey.cpp', 'mcp/tool_replies.cpp', 'mcp/tool_routes.cpp',
  dependencies: gateway_deps, override_options: grouped)
gateway_sign_in_lib = static_library('sluice-gateway-sign-in',
  'common/audit.cpp', 'common/otlp.cpp', 'common/rights.cpp', 'common/spans.cpp',
  'sign_in/discovery.cpp', 'sign_in/keys.cpp', 'sign_in/sign_in.cpp', 'sign_in/token.cpp',
  dependencies: gateway_deps + [cjose_dep], override_options: grouped)
gateway_lib = static_library('sluice-gateway',
  'agents/agent.cpp', 'agents/calls.cpp', 'agents/counting.cpp', 'agents/lookups.cpp', 'agents/options.cpp',
  'agents/authentication.cpp', 'agents/expired_passes.cpp', 'agents/users_pass_monitor.cpp',
  'agents/pool.cpp', 'agents/pubsub_calls.cpp',
  'agents/published_records.cpp', 'common/call_context.cpp', 'common/refusals.cpp', 'common/request.cpp',
  'http/context_headers.cpp',
  'http/admission.cpp', 'http/connection.cpp', 'http/failures.cpp', 'http/head.cpp', 'http/metrics.cpp',
  'http/job_result.cpp', 'http/jobs.cpp', 'http/reply_body.cpp', 'http/response.cpp', 'http/routes.cpp',
  'websocket/backlog.cpp', 'websocket/delivery.cpp', 'websocket/frame_channel.cpp', 'websocket/frame_format.cpp',
  'websocket/frame_socket.cpp', 'websocket/frames.cpp', 'websocket/frames_life.cpp', 'websocket/handover.cpp',
  'websocket/incoming_calls.cpp', 'websocket/offer_set.cpp', 'websocket/outgoing_calls.cpp',
  dependencies: gateway_deps, link_whole: [gateway_json_lib, gateway_routes_lib, gateway_sign_in_lib],
  override_options: grouped)

# By itself, because it takes long to compile.
gateway_codec_lib = static_library('sluice-gateway-codec', 'codec/beast.cpp',
  dependencies: [contracts_dep, threads_dep],
  override_options: get_option('optimization') == '3' ? ['optimization=2'] : [])
gateway_dep = declare_dependency(link_with: [gateway_lib, gateway_codec_lib],
  dependencies: gateway_deps + [cjose_dep, config_dep, simdjson_dep])

sluice_gateway = executable('sluice-gateway',
  'certificate.cpp', 'check_token.cpp', 'issuer.cpp', 'main.cpp', 'server.cpp', 'sockets.cpp', 'state_reporter.cpp',
  'span_sender.cpp', 'web_client.cpp',
  dependencies: [gateway_dep, process_dep, curl_dep, dependency('libssl', include_type: 'system'), systemd_dep,
                 version_dep],
  override_options: grouped, link_whole: processor_check, install: true, install_dir: get_option('sbindir'))

custom_target('sluice-gateway.8', input: '../../config/deploy/man/sluice-gateway.8.in', output: 'sluice-gateway.8',
  command: [config_man, '@INPUT@'], capture: true, install: true, install_dir: get_option('mandir') / 'man8')
configure_file(input: '../../config/deploy/systemd/sluice-gateway.service', output: 'sluice-gateway.service',
  configuration: {'sbindir': get_option('prefix') / get_option('sbindir')},
  install: true, install_dir: get_option('prefix') / 'lib' / 'systemd' / 'system')
install_data('../../config/deploy/systemd/sluice-gateway.sysusers', rename: 'sluice-gateway.conf',
  install_dir: get_option('prefix') / 'lib' / 'sysusers.d')
