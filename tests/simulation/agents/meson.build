# The agents' library against a model of the routers.
test('agent_fleet', executable('agent_fleet_test', 'crowd.cpp', 'crowd_test.cpp', 'fleet.cpp', 'fleet_test.cpp',
  'ledger.cpp', 'program.cpp', 'routers.cpp',
  dependencies: [agent_dep, optimised_gtest_dep, gmock_dep], override_options: grouped),
  protocol: 'gtest', suite: ['simulation', 'slow'], timeout: 120)
# Its transport on long, lossy, narrow and shared links.
test('agent_paths', executable('agent_paths_test', 'paths_test.cpp', 'hazards_test.cpp', 'routers.cpp', 'station.cpp',
  'traffic.cpp', 'compression_test.cpp', 'round_trips_test.cpp',
  dependencies: [agent_dep, optimised_gtest_dep, gmock_dep], override_options: grouped + long_tested),
  protocol: 'gtest', suite: ['simulation', 'slow'], timeout: 300)
