rules_test = executable('rules_test', 'scan_test.cpp', dependencies: [rules_compiler_dep, optimised_gtest_dep])
test('rules', rules_test, protocol: 'gtest', suite: 'unit')
rules_program_test = executable('rules_program_test', 'program_test.cpp', dependencies: [rule_program_dep, gtest_dep],
  cpp_args: '-DSLUICE_RULES="' + sluice_rules.full_path() + '"')
# Not a unit test, because those also run under the address sanitizer, which needs more memory than the program may use.
test('rules_program', rules_program_test, protocol: 'gtest', suite: 'integration',
  depends: sluice_rules, timeout: 90)
