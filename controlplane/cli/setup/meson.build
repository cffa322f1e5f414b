# sluice setup.
cli_sources += files('drivers.cpp', 'jobs.cpp',
  'cards.cpp', 'configuration.cpp', 'daemons.cpp', 'first_agents.cpp', 'kernel.cpp', 'needs.cpp', 'plan.cpp',
  'prompts.cpp', 'sizing.cpp', 'system.cpp', 'this_system.cpp', 'wishes.cpp', 'workers.cpp', 'changes.cpp',
  'setup_command.cpp')
