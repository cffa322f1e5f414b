# Not under sanitizers: they put an allocator of their own in the place of the one that is watched.
if get_option('b_sanitize') == 'none'
  malloc_watch_test = executable('malloc_watch_test', 'malloc_watch_test.cpp',
    dependencies: [malloc_watch_dep, optimised_gtest_dep, threads_dep])
  test('malloc_watch', malloc_watch_test, protocol: 'gtest', suite: 'unit')
endif
