# Which agents the other routers have: the protocol, its data and its decisions.
replication_proto = custom_target('replication_proto',
  input: 'replication.proto',
  output: ['replication.pb.cc', 'replication.pb.h'],
  command: [protoc, '--cpp_out=@OUTDIR@', '--proto_path=@CURRENT_SOURCE_DIR@', '@INPUT@'])
replication_proto_lib = static_library('sluice_replication_proto', replication_proto,
  dependencies: protobuf_dep, override_options: ['warning_level=0'],
  cpp_args: ['-Wno-conversion', '-Wno-shadow'])
replication_deps = [registry_dep, declare_dependency(
  sources: replication_proto[1], link_with: replication_proto_lib,
  include_directories: include_directories('.', is_system: true), dependencies: protobuf_dep)]

replication_protocol_lib = static_library('sluice_replication_protocol',
  'claim_gate.cpp', 'claim_table.cpp', 'expressions.cpp', 'find_selectors.cpp', 'finder.cpp', 'follower.cpp',
  'frames.cpp', 'handover.cpp', 'judge.cpp', 'mirror.cpp', 'offer_table.cpp', 'own_log.cpp', 'own_offers.cpp',
  'questions.cpp', 'replica.cpp', 'tenant_match.cpp',
  dependencies: replication_deps, override_options: grouped)
replication_protocol_dep = declare_dependency(link_with: replication_protocol_lib, dependencies: replication_deps)

# Connections to the other routers. This library does not interpret frames.
ssl_dep = dependency('libssl', include_type: 'system')
replication_streams_lib = static_library('sluice_replication_streams',
  'connection.cpp', 'handshake.cpp', 'inbox.cpp', 'listener.cpp', 'mesh.cpp', 'plain_transport.cpp', 'send_queue.cpp',
  'streams.cpp', 'tls_transport.cpp',
  dependencies: [contracts_dep, config_dep, asio_dep, ssl_dep, crypto_dep, fmt_dep], override_options: grouped)
replication_streams_dep = declare_dependency(link_with: replication_streams_lib,
  dependencies: [contracts_dep, config_dep, asio_dep, ssl_dep, crypto_dep, fmt_dep])

# Both, and the routes to the agents of other routers.
replication_whole_deps = [replication_protocol_dep, replication_streams_dep, membership_dep, forwarding_dep, host_dep,
  process_dep]
replication_lib = static_library('sluice_replication',
  'agent_exchange.cpp', 'audit.cpp', 'evacuation.cpp', 'exchange_log.cpp', 'finding_watch.cpp', 'move_watch.cpp',
  'remote_members.cpp', 'remote_routes.cpp', 'replication.cpp', 'replication_status.cpp', 'standby_agents.cpp',
  dependencies: replication_whole_deps, override_options: grouped)
replication_dep = declare_dependency(link_with: replication_lib, dependencies: replication_whole_deps)
