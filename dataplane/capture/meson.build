# Packet capture for `sluice port capture`.
recorder_deps = [contracts_dep, dpdk_dep, pcap_dep]
recorder_dep = declare_dependency(dependencies: recorder_deps,
  link_with: static_library('capture-recorder', 'recorder.cpp', 'hooks.cpp', dependencies: recorder_deps,
    override_options: grouped + message_path))
capture_deps = [recorder_dep, io_dep, apply_dep, process_dep]
capture_dep = declare_dependency(dependencies: capture_deps,
  link_with: static_library('capture-server', 'server.cpp', dependencies: capture_deps, override_options: seldom_run))
