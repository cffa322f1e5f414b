# sluice setup.
cli_sources += files('drivers.cpp', 'jobs.cpp',
  'cards.cpp', 'configuration.cpp', 'daemons.cpp', 'first_agents.cpp', 'kernel.cpp', 'needs.cpp', 'plan.cpp',
  'prompts.cpp', 'sizing.cpp', 'system.cpp', 'this_system.cpp', 'wishes.cpp', 'workers.cpp', 'changes.cpp',
  'setup_command.cpp')
dpdk_version = dpdk_pc.version().split('.')
cli_sources += configure_file(input: 'dpdk_release.cpp.in', output: 'dpdk_release.cpp',
  configuration: {'release': dpdk_version[0] + dpdk_version[1]})
