controlplane_app_test = executable('controlplane_app_test',
  'binding_files_test.cpp', 'cluster_test.cpp', 'expiry_log_test.cpp', 'failed_start_test.cpp', 'pause_watch_test.cpp',
  'churn_test.cpp',
  dependencies: [server_dep, fault_fs_dep, gtest_dep], override_options: grouped)
test('controlplane_app', controlplane_app_test, protocol: 'gtest', suite: 'unit', timeout: 180)
