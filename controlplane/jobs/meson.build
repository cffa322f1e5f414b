subdir('link')

# sluice-jobs is left out if one of its libraries is missing, as after the plain quickstart.
sqlite_dep = dependency('sqlite3', version: '>=3.35', include_type: 'system', required: false)
libpq_dep = dependency('libpq', version: '>=14', include_type: 'system', required: false)
has_jobs = sqlite_dep.found() and libpq_dep.found()
if not has_jobs
  message('sluice-jobs is not built; its packages: scripts/install-deps jobs')
  subdir_done()
endif

job_parts_proto = custom_target('job_parts_proto', input: 'store/job_parts.proto',
  output: ['job_parts.pb.cc', 'job_parts.pb.h'],
  command: [protoc, '--cpp_out=@OUTDIR@', '--proto_path=@CURRENT_SOURCE_DIR@/store', '@INPUT@'])
job_parts_dep = declare_dependency(sources: job_parts_proto[1], dependencies: protobuf_dep,
  include_directories: include_directories('.', is_system: true),
  link_with: static_library('sluice_job_parts', job_parts_proto, dependencies: protobuf_dep,
    override_options: ['warning_level=0'], cpp_args: ['-Wno-conversion', '-Wno-shadow']))

jobs_parts = [agent_dep, config_dep, job_parts_dep, libpq_dep, spdlog_dep, sqlite_dep]
jobs_dep = declare_dependency(dependencies: jobs_parts, link_with: static_library('sluice_jobs',
  'store/beat_file.cpp', 'store/database.cpp', 'store/postgres.cpp',
  'store/postgres_bulk.cpp', 'store/sqlite.cpp', 'store/tables.cpp', 'store/vault.cpp',
  'broker/attempts.cpp', 'broker/broker.cpp', 'broker/database_queue.cpp', 'broker/lane.cpp', 'broker/ledger.cpp',
  'broker/request.cpp', 'broker/scheduler.cpp', 'broker/service.cpp', 'broker/sweeper.cpp', 'broker/usage.cpp',
  'broker/history.cpp', 'broker/listing.cpp', 'broker/pauses.cpp', 'broker/status.cpp', 'broker/status_line.cpp',
  dependencies: jobs_parts, override_options: grouped))

sluice_jobs = executable('sluice-jobs', 'main.cpp',
  'daemon/agents.cpp', 'daemon/backlog.cpp', 'daemon/control_link.cpp', 'daemon/daemon.cpp', 'daemon/directory.cpp',
  'daemon/dispatcher.cpp', 'daemon/replica_finder.cpp', 'daemon/tenant_server.cpp',
  dependencies: [jobs_dep, jobs_link_dep, agent_sdk_dep, process_dep, systemd_dep, version_dep],
  override_options: grouped, link_whole: processor_check, install: true, install_dir: get_option('sbindir'))
