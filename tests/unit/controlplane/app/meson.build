server_tests += files('binding_files_test.cpp', 'churn_test.cpp', 'cluster_test.cpp', 'expiry_log_test.cpp',
  'failed_start_test.cpp', 'pause_watch_test.cpp')
