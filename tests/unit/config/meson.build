test('config', executable('config_test',
  'change/diff_test.cpp', 'change/edit_test.cpp', 'change/history_test.cpp', 'change/join_token_test.cpp',
  'change/next_start_test.cpp', 'change/rewrite_test.cpp', 'change/show_test.cpp', 'change/takeover_test.cpp',
  'deploy/delivered_test.cpp', 'formats/formats_test.cpp', 'load/agents_file_test.cpp', 'load/bonds_test.cpp',
  'load/capabilities_test.cpp', 'load/checks_test.cpp', 'load/machine_test.cpp', 'load/router_endpoints_test.cpp',
  'load/routes_test.cpp', 'load/rules_test.cpp', 'os/files_test.cpp', 'os/missing_address_test.cpp',
  'load/jobs_test.cpp', 'load/shorthand_test.cpp', 'change/effects_test.cpp',
  'load/memory_need_test.cpp', 'load/seal_test.cpp', 'os/rule_program_test.cpp', 'os/spawn_test.cpp',
  'os/whole_file_test.cpp', 'schema/gateway_page_test.cpp', 'schema/keys_test.cpp', 'schema/places_test.cpp',
  'schema/saved_files_test.cpp', 'schema/values_test.cpp', 'load/lost_traffic_test.cpp',
  dependencies: [config_dep, formats_dep, gtest_dep, gmock_dep], override_options: grouped),
  protocol: 'gtest', suite: 'unit', timeout: 90)
subdir('process')
subdir('deploy')
if get_option('b_sanitize') == 'none'  # none of the product's programs takes part
  test('wireshark', find_program('/usr/bin/python3'), suite: ['unit', 'slow'], timeout: 120,
    args: [files('deploy/wireshark_test.py'), meson.project_source_root(), find_program('tshark').full_path()])
endif
