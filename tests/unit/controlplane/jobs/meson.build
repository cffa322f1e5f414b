# The scenario jobs-postgres runs this program again, on PostgreSQL and through PgBouncer.
jobs_test = executable('jobs_test', 'isolation_test.cpp', 'operations_test.cpp',
  'request_test.cpp', 'scheduling_test.cpp', 'service_test.cpp', 'storage_test.cpp', 'upgrade_test.cpp',
  'users_test.cpp',
  dependencies: [has_jobs ? jobs_dep : disabler(), gtest_dep], override_options: grouped)
test('jobs', jobs_test, protocol: 'gtest', suite: 'unit', timeout: 120)
