# On simulated machines: a folder with the files of /sys, /proc and /etc.
test('setup', executable('setup_test', 'devices_test.cpp', 'plan_test.cpp', 'refusals_test.cpp', 'wishes_test.cpp',
  'large_server_test.cpp', 'jobs_test.cpp', 'clouds_test.cpp', 'arm64_test.cpp',
  dependencies: [cli_dep, gmock_dep, gtest_dep], override_options: grouped), protocol: 'gtest', suite: 'unit')
