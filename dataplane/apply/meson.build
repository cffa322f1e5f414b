# The manager's side of the link: server, applier, hold queue, bridge between workers and control plane.
apply_deps = [table_dep, pipeline_dep, rule_program_dep, contracts_dep, dpdk_dep, fmt_dep, spdlog_dep, threads_dep,
  files_dep]
apply_lib = static_library('apply',
  'applier.cpp', 'apply.cpp', 'apply_groups.cpp', 'apply_small.cpp', 'apply_tables.cpp', 'bridge_dead.cpp',
  'bridge_hold.cpp', 'command_check.cpp', 'control_bridge.cpp', 'frames.cpp', 'hold_queue.cpp', 'image_intake.cpp',
  'link_judge.cpp', 'link_prober.cpp', 'link_server.cpp', 'link_socket.cpp', 'object_intake.cpp', 'object_loader.cpp',
  'rule_compiler.cpp', 'rule_intake.cpp', 'rule_publisher.cpp',
  'small_state.cpp', 'status_memory.cpp', 'transmitter.cpp',
  'bridge_reports.cpp', 'bridge_requests.cpp', 'flow_check.cpp',
  dependencies: apply_deps, override_options: grouped)
apply_dep = declare_dependency(link_with: apply_lib, dependencies: apply_deps)
