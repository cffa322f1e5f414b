# On simulated machines: a folder with the files of /sys, /proc and /etc.
cli_tests += files('arm64_test.cpp', 'clouds_test.cpp', 'devices_test.cpp', 'jobs_test.cpp', 'large_server_test.cpp',
  'plan_test.cpp', 'refusals_test.cpp', 'wishes_test.cpp')
