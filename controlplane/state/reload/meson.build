# Commits, confirmations and rollbacks of the configuration file.
committer_lib = static_library('sluice_committer', 'committer.cpp',
  dependencies: [config_dep, process_dep, fmt_dep, spdlog_dep], override_options: seldom_run)
committer_dep = declare_dependency(link_with: committer_lib, dependencies: [config_dep, process_dep])

# Brings a configuration into effect in the subsystems and in the ports of the dataplane.
configuration_deps = [committer_dep, registry_dep, host_dep, forwarding_dep, capability_dep, link_dep, persistence_dep,
  route_image_dep, rules_manager_dep, selector_dep, dead_letters_dep]
configuration_lib = static_library('sluice_configuration',
  'config_log.cpp', 'configurator.cpp', 'live_ports.cpp', 'lost_addresses.cpp', 'missing_interfaces.cpp',
  'port_agreement.cpp', 'port_change.cpp', 'port_places.cpp', 'reload.cpp', 'unsealed_agents.cpp',
  dependencies: configuration_deps, override_options: grouped + seldom_run)
configuration_dep = declare_dependency(link_with: configuration_lib, dependencies: configuration_deps)
