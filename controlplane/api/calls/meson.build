# Call statistics and service health, summed over all routers.
server_sources += files(
  'call_sums.cpp', 'call_survey.cpp', 'circuit_evidence.cpp', 'circuit_watch.cpp', 'service_log.cpp',
  'service_rows.cpp', 'verdict.cpp')
