rule_program_test = executable('rule_program_test', 'rule_program_test.cpp', 'spawn_test.cpp',
  dependencies: [rule_program_dep, gtest_dep], override_options: grouped)
test('rule_program', rule_program_test, protocol: 'gtest', suite: 'unit')
test('files', executable('files_test', 'files_test.cpp', dependencies: [files_dep, gtest_dep]),
  protocol: 'gtest', suite: 'unit')
