# Assembles the program: preflight, launch, manager loop.
app_deps = [process_dep, io_dep, table_dep, worker_dep, apply_dep, capture_dep, systemd_dep]
app_lib = static_library('app',
  'core_times.cpp', 'eal.cpp', 'eal_args.cpp', 'exclusive_devices.cpp', 'hotplug.cpp', 'huge_reserve.cpp',
  'kernel_filters.cpp', 'kernel_waits.cpp', 'leftovers.cpp', 'manager.cpp',
  'manager_cores.cpp',
  'memory_plan.cpp', 'notify.cpp', 'port_changer.cpp', 'port_differences.cpp', 'port_opener.cpp', 'preflight.cpp',
  'preflight_interfaces.cpp', 'preflight_ports.cpp', 'quick_start.cpp', 'router.cpp', 'router_succession.cpp',
  'succession.cpp', 'wiring.cpp', 'device_resets.cpp', 'footprint.cpp', 'socket_files.cpp', 'restart_checks.cpp',
  'worker_watch.cpp',
  dependencies: app_deps, override_options: grouped + seldom_run)
app_dep = declare_dependency(link_with: app_lib, dependencies: app_deps)
