# The Prometheus endpoint.
server_sources += files('cluster.cpp', 'dataplane.cpp', 'dead_letters.cpp',
  'exchange.cpp', 'metrics.cpp', 'rules.cpp', 'selectors.cpp', 'bonds.cpp',
  'credentials.cpp', 'calls.cpp', 'nics.cpp', 'jobs.cpp')
