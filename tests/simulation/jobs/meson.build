test('jobs-progress', executable('jobs_progress_test', 'progress_test.cpp',
    dependencies: [has_jobs ? jobs_dep : disabler(), gtest_dep]),
  protocol: 'gtest', suite: ['simulation', 'slow'], timeout: 120)
