# The schema of the API, generated once; the command links api_proto_dep and nothing else of the control plane.
# Include "sluice.grpc.pb.h".
grpc_cpp_plugin = find_program('grpc_cpp_plugin')
api_headers = []
api_messages = []
api_services = []
foreach name : ['capability', 'cluster', 'configuration', 'dead_letters', 'rules', 'selectors', 'sluice', 'store',
  'verdicts', 'passes', 'revocations', 'load_test', 'calls', 'nics', 'jobs']
  generated = custom_target(name + '_proto', input: name + '.proto',
    output: [name + '.pb.cc', name + '.pb.h', name + '.grpc.pb.cc', name + '.grpc.pb.h'],
    command: [protoc, '--cpp_out=@OUTDIR@', '--grpc_out=@OUTDIR@',
      '--plugin=protoc-gen-grpc=' + grpc_cpp_plugin.full_path(), '--proto_path=@CURRENT_SOURCE_DIR@', '@INPUT@'])
  # Each of these files defines the same two names.
  api_messages += ['#define schemas @0@_schemas'.format(name),
    '#define file_default_instances @0@_default_instances'.format(name), '#include "@0@.pb.cc"'.format(name),
    '#undef schemas', '#undef file_default_instances']
  api_services += generated[2]
  api_headers += [generated[1], generated[3]]
endforeach
# Most of the time goes into the headers of protobuf and gRPC, so messages and services are one unit each.
all_messages = configure_file(input: 'messages.cpp.in', output: 'messages.cpp',
  configuration: {'messages': '\n'.join(api_messages)})
api_messages_lib = static_library('sluice_api_messages', all_messages, api_headers,
  dependencies: [protobuf_dep, grpc_dep], override_options: ['warning_level=0'] + seldom_run,
  cpp_args: ['-Wno-conversion', '-Wno-shadow'])
api_proto_lib = static_library('sluice_api_proto', api_services, api_headers,
  dependencies: [protobuf_dep, grpc_dep], override_options: ['warning_level=0'] + seldom_run + grouped,
  cpp_args: ['-Wno-conversion', '-Wno-shadow'], link_with: api_messages_lib)
api_proto_dep = declare_dependency(
  sources: api_headers, link_with: api_proto_lib,
  include_directories: include_directories('.', is_system: true),
  dependencies: [protobuf_dep, grpc_dep])
