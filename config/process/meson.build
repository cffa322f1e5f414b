# What both daemons have: command line, log and SIGHUP.
process_lib = static_library('sluice-process', 'arguments.cpp', 'hangup.cpp', 'journal.cpp', 'log.cpp',
  dependencies: [config_dep, spdlog_dep],
  override_options: grouped + seldom_run)
process_dep = declare_dependency(link_with: process_lib, dependencies: [config_dep, spdlog_dep])
