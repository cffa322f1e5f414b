# Bottom up: a directory may use those above it in this list.
# Each compilation unit instantiates the templates in our headers again. Most directories therefore add their files to
# one of two large libraries: the core, or the server, which also needs gRPC. scripts/check-includes keeps them layered.
core_sources = []
core_parts = [agent_sdk_dep, process_dep, asio_dep]
subdir('store')
subdir('registry')
subdir('routing')
subdir('delivery')
subdir('cluster')
subdir('state')
core_parts += [host_dep, image_file_dep, membership_dep]
core_dep = declare_dependency(dependencies: core_parts,
  link_with: static_library('sluice_core', core_sources, dependencies: core_parts, override_options: grouped))

subdir('jobs')

server_sources = []
subdir('api')
subdir('app')
server_parts = [core_dep, health_dep, jobs_link_dep, prometheus_dep, systemd_dep]
server_dep = declare_dependency(dependencies: server_parts,
  link_with: static_library('sluice_server', server_sources, dependencies: server_parts,
    override_options: grouped + seldom_run + (cpp.get_id() == 'gcc' ? ['unity_size=16'] : [])))  # or gcc needs 3 GB

subdir('cli')

sluice_controlplane = executable('sluice-controlplane', 'main.cpp', dependencies: [server_dep, version_dep],
  override_options: seldom_run, link_whole: processor_check, install: true, install_dir: get_option('sbindir'))
