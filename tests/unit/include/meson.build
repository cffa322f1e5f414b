test('contracts', executable('contracts_test',
  'hash/aes_test.cpp', 'hash/crc32c_test.cpp', 'hash/id_hash_test.cpp', 'hash/isa_test.cpp', 'hash/siphash_test.cpp',
  'link/ring_test.cpp', 'link/rule_text_test.cpp', 'wire/content_test.cpp', 'wire/envelope_test.cpp',
  'wire/inet_test.cpp', 'wire/trace_context_test.cpp', 'base/baggage_test.cpp', 'cpu/cycles_test.cpp',
  'cpu/vector_test.cpp',
  dependencies: [contracts_dep, optimised_gtest_dep, threads_dep], override_options: grouped),
  protocol: 'gtest', suite: 'unit', timeout: 90)
# The frames of load tests are read by the dataplane's parser, which needs no DPDK environment.
test('base', executable('base_test',
  'base/base64_test.cpp', 'base/bit_set_test.cpp', 'base/delay_watch_test.cpp',
  'base/edit_distance_test.cpp', 'base/expression_test.cpp',
  'base/ids_test.cpp', 'base/json_writer_test.cpp', 'base/parse_number_test.cpp',
  'base/passed_descriptors_test.cpp', 'base/selector_test.cpp', 'base/table_memory_test.cpp',
  'base/text_test.cpp', 'loadtest/loadtest_test.cpp', 'loadtest/measure_test.cpp', 'loadtest/search_test.cpp',
  dependencies: [pipeline_dep, crypto_dep, fmt_dep, gtest_dep], override_options: grouped),
  protocol: 'gtest', suite: 'unit', timeout: 90)
subdir('agent')
