# Only the command itself is compiled with the other commands, because the rest needs no gRPC.
cli_sources += files('capture_command.cpp')
cli_capture_deps = [contracts_dep, fmt_dep, pcap_dep]
cli_capture_dep = declare_dependency(dependencies: cli_capture_deps,
  link_with: static_library('sluice-cli-capture', 'filter.cpp', 'pcapng.cpp', 'source.cpp', 'writer.cpp',
    dependencies: cli_capture_deps, override_options: grouped))
