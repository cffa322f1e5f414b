# Against control planes and routers made of canned answers, on unix sockets and loopback.
cli_tests = files('apply_test.cpp', 'backup_test.cpp', 'bonds_test.cpp', 'capture_test.cpp', 'cluster_setup_test.cpp',
  'commands_test.cpp', 'complete_test.cpp', 'config_test.cpp', 'console_test.cpp', 'doctor_test.cpp',
  'edit_property_test.cpp', 'edit_test.cpp', 'errors_test.cpp', 'fixture.cpp', 'guide_test.cpp', 'help_test.cpp',
  'hints_test.cpp', 'job_test.cpp', 'jobs_files_test.cpp', 'loadtest_test.cpp', 'nics_test.cpp', 'parse_test.cpp',
  'revoke_test.cpp', 'sample.cpp', 'sample_limits.cpp', 'sample_services.cpp', 'selector_test.cpp', 'service_test.cpp',
  'slow_paths_test.cpp', 'status_wait_test.cpp', 'store_test.cpp', 'text_test.cpp', 'traffic_test.cpp',
  'users_text_test.cpp')
subdir('setup')
cli_test = executable('cli_test', cli_tests,
  dependencies: [cli_dep, pcap_dep, gtest_dep, gmock_dep], override_options: grouped)
test('cli', cli_test, protocol: 'gtest', suite: 'unit', timeout: 120, env: ['TZ=UTC', 'GRPC_VERBOSITY=NONE'])
foreach size, variables : page_sizes
  test('cli-' + size, cli_test, args: '--gtest_filter=StoreEstimate.AdvisesHugePages*', env: variables,
    depends: large_pages, protocol: 'gtest', suite: 'unit')
endforeach
if get_option('b_sanitize') == 'none'
  test('console_map', find_program('env'), args: ['node', files('console_map_test.mjs')], suite: 'unit', timeout: 60)
endif
