gateway_mcp_test = executable('gateway_mcp_test', 'mcp_rules_test.cpp', 'mcp_test.cpp',
  dependencies: [gateway_dep, gtest_dep])
test('gateway_mcp', gateway_mcp_test, protocol: 'gtest', suite: 'unit')
test('gateway', executable('gateway_test', 'frames_test.cpp', '../../../fuzz/gateway_fuzz.cpp',
  dependencies: [gateway_dep, gtest_dep, gmock_dep], override_options: grouped + seldom_run),
  protocol: 'gtest', suite: 'unit')
