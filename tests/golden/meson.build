# Golden messages: rows of input, tables, exact output and counters, through the real pipeline over ring ports, whose
# other end is a ring of the test. librte_net_ring is not in libdpdk.pc, because few programs call a driver's own
# functions.
world_deps = [pipeline_dep, table_dep, base_file_dep, test_eal_dep, optimised_gtest_dep, dpdk_dep,
  cpp.find_library('rte_net_ring', dirs: dpdk_libdir)]
world_lib = static_library('golden_world', 'packet.cpp', 'traffic.cpp', 'world.cpp', 'world_groups.cpp',
  dependencies: world_deps, override_options: grouped + seldom_run)
world_dep = declare_dependency(link_with: world_lib, dependencies: world_deps)

golden_test = executable('golden_test',
  'burst_test.cpp', 'capability_rows.cpp', 'image_rows.cpp', 'forward_rows.cpp', 'golden_test.cpp', 'group_rows.cpp',
  'malformed_rows.cpp', 'paths_test.cpp', 'router_rows.cpp', 'shared_lines_test.cpp', 'trace_test.cpp',
  'verdict_rows.cpp', 'shares_test.cpp', 'requests_test.cpp',
  dependencies: world_dep, override_options: grouped + seldom_run)
test('golden', golden_test, protocol: 'gtest', suite: 'golden', timeout: 120)

# Content rules. The compiler of Hyperscan comes first, because its library has the runtime, too.
pipeline_rules_test = executable('pipeline_rules_test', 'rules_test.cpp',
  dependencies: [rules_compiler_dep, world_dep], override_options: seldom_run)
test('pipeline_rules', pipeline_rules_test, protocol: 'gtest', suite: 'golden', timeout: 120)

# Damaged messages of all kinds, while tables and rules change.
hostile_run = executable('hostile_run', 'hostile_rules.cpp', 'hostile_run.cpp',
  dependencies: [rules_compiler_dep, world_dep, fmt_dep], override_options: grouped + seldom_run)
test('hostile_run', hostile_run, suite: ['golden', 'slow'], timeout: 120)

decide_test = executable('decide_test', 'decide_test.cpp', dependencies: [apply_dep, world_dep],
  override_options: seldom_run)
test('decide', decide_test, protocol: 'gtest', suite: 'unit', timeout: 120)

# A worker's reception under overload, behind a simulated NIC in virtual time.
overload_test = executable('overload_test', 'bounded_nic.cpp', 'overload_test.cpp',
  dependencies: [worker_dep, world_dep], override_options: grouped + message_path + seldom_run)
test('overload', overload_test, protocol: 'gtest', suite: ['simulation', 'slow'], timeout: 120)

# Whole workers in their own threads, over the same ports. Not under the thread sanitizer, which does not support the
# fences that order rte_ring's plain loads and stores.
if get_option('b_sanitize') != 'thread'
  worker_test = executable('worker_test', 'worker_test.cpp', dependencies: [worker_dep, malloc_watch_dep, world_dep],
    override_options: seldom_run)
  test('worker', worker_test, protocol: 'gtest', suite: 'unit', timeout: 120)
endif
