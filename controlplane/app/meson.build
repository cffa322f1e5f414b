# Makes the program out of its parts: wiring, start, stop, signals.
server_sources += files(
  'binding_files.cpp', 'cluster.cpp', 'controlplane.cpp', 'expiry_log.cpp', 'notify.cpp', 'wiring.cpp')
