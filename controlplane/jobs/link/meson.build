# The messages between sluice-jobs and the control plane.
jobs_link_proto = custom_target('jobs_link_proto', input: 'jobs_link.proto',
  output: ['jobs_link.pb.cc', 'jobs_link.pb.h'],
  command: [protoc, '--cpp_out=@OUTDIR@', '--proto_path=@CURRENT_SOURCE_DIR@', '@INPUT@'])
jobs_link_dep = declare_dependency(sources: jobs_link_proto[1], dependencies: protobuf_dep,
  include_directories: include_directories('.', is_system: true),
  link_with: static_library('sluice_jobs_link', jobs_link_proto, dependencies: protobuf_dep,
    override_options: ['warning_level=0'], cpp_args: ['-Wno-conversion', '-Wno-shadow']))
