# Programs for one messaging system each; agent_bench.sh runs them. NATS and ZeroMQ need scripts/install-deps bench.
agent_peers = [agent_shared, executable('sluice_peer', 'sluice_peer.cpp',
  dependencies: [contracts_dep, threads_dep], link_with: agent_shared, override_options: message_path,
  build_by_default: false)]
agent_peers += executable('grpc_peer', 'grpc_peer.cpp',
  custom_target('echo_proto', input: 'echo.proto',
    output: ['echo.pb.cc', 'echo.pb.h', 'echo.grpc.pb.cc', 'echo.grpc.pb.h'],
    command: [protoc, '--cpp_out=@OUTDIR@', '--grpc_out=@OUTDIR@',
      '--plugin=protoc-gen-grpc=' + grpc_cpp_plugin.full_path(), '--proto_path=@CURRENT_SOURCE_DIR@', '@INPUT@']),
  dependencies: [contracts_dep, protobuf_dep, grpc_dep, threads_dep],
  cpp_args: ['-Wno-conversion', '-Wno-shadow'], build_by_default: false)
foreach system : ['nats', 'zmq']
  system_dep = dependency('lib' + system, required: false, include_type: 'system')
  if system_dep.found()
    agent_peers += executable(system + '_peer', system + '_peer.cpp',
      dependencies: [contracts_dep, system_dep, threads_dep], build_by_default: false)
  endif
endforeach
agent_peers += executable('link_emulator', 'link_emulator.cpp', override_options: message_path, build_by_default: false)
agent_peers += shared_module('socket_limits', 'socket_limits.cpp', name_prefix: '', build_by_default: false)
alias_target('agent_peers', agent_peers)
