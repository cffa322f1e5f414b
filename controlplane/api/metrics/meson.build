# The Prometheus endpoint.
metrics_parts = [membership_dep, replication_dep, persistence_dep, dead_letters_dep, registry_dep, forwarding_dep,
  host_dep, link_dep, route_image_dep, rules_manager_dep, selector_dep, prometheus_dep, fmt_dep, spdlog_dep, health_dep,
  calls_dep]
metrics_lib = static_library('sluice_metrics', 'cluster.cpp', 'dataplane.cpp', 'dead_letters.cpp',
  'exchange.cpp', 'metrics.cpp', 'rules.cpp', 'selectors.cpp', 'bonds.cpp',
  'credentials.cpp', 'calls.cpp',
  dependencies: metrics_parts, override_options: grouped + seldom_run)
metrics_dep = declare_dependency(link_with: metrics_lib, dependencies: metrics_parts)
