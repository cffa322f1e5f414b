test('agent_engine', executable('agent_engine_test', 'blocks_test.cpp', 'compression_test.cpp', 'deadline_test.cpp',
  'engine_test.cpp', 'parts_test.cpp', 'refused_test.cpp', 'sender_test.cpp', 'timers_test.cpp',
  'callers_test.cpp', 'errors_test.cpp', 'patience_test.cpp', 'turns_test.cpp', 'runs_test.cpp', 'sharing_test.cpp',
  'closing_test.cpp', 'serving_test.cpp', 'simulation_test.cpp', 'transport_test.cpp', 'vectors_test.cpp',
  'attempts_test.cpp', 'tool_calls_test.cpp', 'transport_part_test.cpp', 'caller_part_test.cpp', 'server_part_test.cpp',
  'long_path_test.cpp', 'unusable_reply_test.cpp', 'free_slots_test.cpp', 'closed_port_test.cpp', 'slot_table_test.cpp',
  dependencies: [agent_engine_dep, crypto_dep, gtest_dep, gmock_dep], override_options: grouped + long_tested),
  protocol: 'gtest', suite: 'unit', timeout: 120)
test('agent_session', executable('agent_session_test', 'session_changes_test.cpp', 'session_test.cpp',
  'registration_state_test.cpp', 'router_selection_test.cpp', 'post_filter_test.cpp',
  'bulk_test.cpp', 'credential_test.cpp', 'local_test.cpp', 'sealer_test.cpp', 'tickets_test.cpp',
  'standing_test.cpp', 'noise_test.cpp', 'sealing_test.cpp', 'sealing_input_test.cpp', 'cipher_test.cpp',
  'call_counts_test.cpp', 'call_reporter_test.cpp', 'traces_test.cpp', 'records_test.cpp', 'jobs_test.cpp',
  'handover_test.cpp', 'publisher_test.cpp', 'client_rules_test.cpp', 'record_order_test.cpp', 'rotation_test.cpp',
  'selector_changes_test.cpp', 'record_moves_test.cpp', 'own_message_test.cpp', 'context_test.cpp',
  'context_transport_test.cpp', 'shared_batch_test.cpp',
  dependencies: [agent_dep, gtest_dep, gmock_dep], override_options: grouped),
  protocol: 'gtest', suite: 'unit', timeout: 120)
test('agent_io', executable('agent_io_test', 'reader_election_test.cpp', 'spin_policy_test.cpp',
  'join_proof_test.cpp',
  dependencies: [agent_dep, gtest_dep], override_options: grouped),
  protocol: 'gtest', suite: 'unit')
if not get_option('agent-only')
  test('call_report', executable('call_report_test', 'call_parents_test.cpp', 'call_report_test.cpp',
    dependencies: [agent_dep, report_reader_dep, gtest_dep, gmock_dep], override_options: grouped),
    protocol: 'gtest', suite: 'unit')
endif
# A router without DPDK on 127.0.0.1, also for tests in other languages and by hand.
toy_router_lib = static_library('toy_router', 'toy_router.cpp', dependencies: agent_dep)
toy_router = executable('toy-router', 'toy_router_main.cpp', link_with: toy_router_lib, dependencies: agent_dep)
# Through sluice/agent.hpp, which cannot share a group with the library's own headers: each has a sluice::Error.
test('agent_library', executable('agent_library_test', 'library_batch_test.cpp', 'library_events_test.cpp',
  'library_parts_test.cpp', 'library_selectors_test.cpp', 'library_service_test.cpp', 'library_test.cpp',
  'library_testing_test.cpp', 'library_files_test.cpp', 'library_handlers_test.cpp', 'library_traces_test.cpp',
  'library_callers_test.cpp', 'library_exit_test.cpp', 'library_metadata_test.cpp', 'library_compression_test.cpp',
  'library_takeover_test.cpp',
  link_with: toy_router_lib, dependencies: [agent_dep, gtest_dep, gmock_dep], override_options: grouped),
  protocol: 'gtest', suite: 'unit')
if get_option('agent-only') and not meson.is_cross_build()
  # In a build of everything, installing takes too long.
  test('agent_installed', find_program('installed.sh'), args: [meson.project_source_root(), meson.project_build_root()],
    depends: [agent_shared, toy_router], suite: 'unit', timeout: 120)
endif
agent_burst = executable('agent-burst', 'burst.cpp', dependencies: agent_dep)
slow_agent = executable('slow-agent', 'slow.cpp', dependencies: agent_dep)
replica_agent = executable('replica-agent', 'replica.cpp', dependencies: agent_dep)
# The example, for scenarios with real routers.
echo_agent = executable('echo-agent', '../../../../include/sdk/examples/echo.cpp', dependencies: agent_dep)
if meson.is_cross_build() and not get_option('agent-only')
  subdir_done()  # the build of the library alone tests the wheel
elif meson.is_cross_build()
  other_python = executable('python', 'python_main.cpp', dependencies: dependency('python3-embed'))
  test('agent_wheel', find_program('wheel.sh'), suite: 'unit', timeout: 60,
    args: [meson.project_source_root(), python_wheel, toy_router.full_path(), other_python.full_path(),
           'qemu-' + host_machine.cpu_family()], depends: [toy_router, other_python])
  subdir_done()
endif
python = import('python').find_installation('/usr/bin/python3', modules: 'cffi')
if get_option('b_sanitize') == 'none'  # Python itself is not instrumented
  test('agent_python', python, args: [files('python_test.py'), meson.project_source_root(), meson.project_build_root()],
    depends: [agent_shared, toy_router], suite: 'unit', timeout: 60)
  test('agent_python_service', python,
    args: [files('python_service_test.py'), meson.project_source_root(), meson.project_build_root()],
    depends: [agent_shared, toy_router], suite: 'unit', timeout: 90)
  test('agent_python_application', python,
    args: ['-B', files('python_application_test.py'), meson.project_source_root(), meson.project_build_root()],
    depends: [agent_shared, toy_router], suite: 'unit', timeout: 180)
  test('agent_wheel', find_program('wheel.sh'), args: [meson.project_source_root(), python_wheel, toy_router],
    suite: ['unit', 'slow'], timeout: 60)
  if agents_run_anywhere and host_machine.cpu_family() == 'x86_64'
    test('agent_baseline', find_program('baseline.sh'), args: agent_shared, suite: 'unit', timeout: 60)
    test('agent_old_cpu', find_program('wheel.sh'), suite: ['unit', 'slow'], timeout: 180,
      args: [meson.project_source_root(), python_wheel, toy_router, python.full_path(),
             'qemu-x86_64', '-cpu', 'qemu64'])
  endif
endif
# The clients of a gateway. They need nothing that is built, so one run without a sanitizer is enough.
if not get_option('agent-only') and get_option('b_sanitize') == 'none'
  test('agent_python_gateway', python, args: ['-B', files('python_gateway_test.py'), meson.project_source_root()],
    suite: 'unit', timeout: 120)
  test('agent_python_offers', python, args: ['-B', files('python_offers_test.py'), meson.project_source_root()],
    suite: 'unit')
  test('agent_python_rules', python, args: ['-B', files('python_rules_test.py'), meson.project_source_root()],
    suite: 'unit', timeout: 120)
  foreach language : ['python', 'typescript']
    test('agent_' + language + '_moves', python, suite: ['unit', 'slow'], timeout: 600,
      args: ['-B', files('moves_test.py'), meson.project_source_root(), language])
  endforeach
  test('agent_python_testing', python, args: ['-B', files('python_testing_test.py'), meson.project_source_root()],
    suite: 'unit', timeout: 60)
  test('agent_python_app', python, args: ['-B', files('python_app_test.py'), meson.project_source_root()],
    suite: 'unit', timeout: 60)
  test('agent_python_signatures', python,
    args: ['-B', files('python_signatures_test.py'), meson.project_source_root()], suite: 'unit', timeout: 60)
  # Debian 12 has Pydantic 1 and Debian 13 has Pydantic 2. Another interpreter in PATH can supply the second version.
  python_in_path = find_program('python3')
  if run_command(python_in_path, '-c', 'import pydantic_core', check: false).returncode() == 0
    foreach part : ['app', 'signatures']
      test('agent_pydantic2_' + part, python_in_path,
        args: ['-B', files('python_' + part + '_test.py'), meson.project_source_root()], suite: 'unit', timeout: 60)
    endforeach
  endif
  test('agent_python_traces', python, args: ['-B', files('python_traces_test.py'), meson.project_source_root()],
    suite: 'unit', timeout: 300)
  test('agent_typescript', find_program('typescript.sh'), suite: 'unit', timeout: 600)  # the first run uses npm
endif
