# Starts programs, among them sluice-rules; for the configuration, the dataplane and the command.
rule_program_lib = static_library('sluice-rule-program', 'rule_program.cpp', 'spawn.cpp', dependencies: contracts_dep,
  override_options: grouped)
rule_program_dep = declare_dependency(link_with: rule_program_lib, dependencies: contracts_dep)

# Reads and writes whole files; the dataplane's applier links this without the rest of the configuration.
files_lib = static_library('sluice-files', 'private_file.cpp', 'read_file.cpp', 'whole_file.cpp',
  dependencies: [contracts_dep, fmt_dep], override_options: grouped + seldom_run)
files_dep = declare_dependency(link_with: files_lib, dependencies: [contracts_dep, fmt_dep])

# What this machine has, and what the devices of ports need of it; for the dataplane and the command.
machine_lib = static_library('sluice-machine', 'device.cpp', 'lifelines.cpp', 'machine.cpp', 'processor.cpp',
  'taken_cards.cpp', 'users.cpp',
  dependencies: [contracts_dep, fmt_dep], override_options: grouped + seldom_run)
machine_dep = declare_dependency(link_with: machine_lib, dependencies: [contracts_dep, fmt_dep])
