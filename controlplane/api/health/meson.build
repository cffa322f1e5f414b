# The table of what can be wrong, for the control plane and the command, and the probes of what lies outside both.
health_parts = [api_proto_dep, config_dep, fmt_dep, threads_dep]
health_lib = static_library('sluice_health',
  'probes.cpp', 'rows_agents.cpp', 'rows_dataplane.cpp', 'rows_machine.cpp', 'rows_network.cpp', 'rows_services.cpp',
  'rows_calls.cpp', 'rows_jobs.cpp', 'table.cpp', 'gateway_reports.cpp',
  dependencies: health_parts, override_options: grouped + seldom_run)
health_dep = declare_dependency(link_with: health_lib, dependencies: health_parts)
