test('base', executable('base_test', 'base64_test.cpp', 'bit_set_test.cpp', 'expression_test.cpp', 'ids_test.cpp',
  'edit_distance_test.cpp', 'json_writer_test.cpp', 'passed_descriptors_test.cpp', 'selector_test.cpp',
  'table_memory_test.cpp', 'text_test.cpp',
  dependencies: [contracts_dep, crypto_dep, fmt_dep, gtest_dep], override_options: grouped),
  protocol: 'gtest', suite: 'unit')
