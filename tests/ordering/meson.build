# The suite `ordering`: checker.hpp describes how it works. Only clang reports copies of memory to the checker, and
# other sanitizers cannot be combined with this instrumentation.
if cpp.get_id() == 'clang' and sanitizers == 'none'
  # Relacy changes stacks with longjmp(), which _FORTIFY_SOURCE forbids.
  ordering_checker = static_library('ordering_checker', 'checker.cpp', 'sanitizer_calls.cpp',
    dependencies: [contracts_dep, optimised_gtest_dep], cpp_args: '-U_FORTIFY_SOURCE',
    override_options: ['optimization=2'], build_by_default: false)
  # Without optimisation, every function keeps its name, by which the tests weaken its operations.
  test('ordering', executable('ordering_test',
      'nics_test.cpp', 'rings_test.cpp', 'store_test.cpp', 'tables_test.cpp', table_sources,
      files('../../controlplane/store/key_hash.cpp', '../../controlplane/store/overlay/overlay.cpp'),
      cpp_args: ['-fsanitize=thread', '-fsized-deallocation', '--include=tests/ordering/dpdk_model.hpp'],
      link_whole: ordering_checker, dependencies: [table_deps, optimised_gtest_dep], export_dynamic: true,
      override_options: ['optimization=0'], build_by_default: false),
    suite: 'ordering', protocol: 'gtest', timeout: 300)
endif
