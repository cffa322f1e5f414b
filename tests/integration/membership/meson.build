# Members of a cluster on the loopback interface: real sockets, real time, the local profile made faster.
membership_driver_test = executable('membership_driver_test', 'driver_test.cpp', 'membership_test.cpp',
  'streams_test.cpp',
  dependencies: [membership_dep, gtest_dep], override_options: grouped)
# Alone: members must answer probes within 40 ms.
test('membership_driver', membership_driver_test, protocol: 'gtest', suite: ['integration', 'alone'],
  is_parallel: false, priority: -1, timeout: 60)
