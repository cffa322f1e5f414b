test('gateway', executable('gateway_test',
  'a2a_test.cpp', 'access_test.cpp', 'counting_test.cpp', 'proxy_test.cpp', 'reply_body_test.cpp',
  'connection_test.cpp', 'connection_life_test.cpp', 'frames_revised_test.cpp', 'frames_test.cpp',
  'mcp_joined_test.cpp', 'mcp_rules_test.cpp', 'mcp_test.cpp', 'metrics_test.cpp', '../../../fuzz/gateway_fuzz.cpp',
  'sign_in_test.cpp', 'sign_in_life_test.cpp', 'token_test.cpp', 'traces_test.cpp', 'jobs_test.cpp',
  'frames_move_test.cpp', 'mcp_apps_test.cpp', 'record_batches_test.cpp', 'confirmations_test.cpp',
  'context_headers_test.cpp', 'metadata_test.cpp',
  dependencies: [gateway_dep, config_dep, report_reader_dep, gtest_dep, gmock_dep], override_options: grouped),
  protocol: 'gtest', suite: 'unit', timeout: 90)
