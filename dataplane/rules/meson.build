# Content rules: what the dataplane scans with (the runtime of Hyperscan), and the restricted program that compiles.
hs_runtime_dep = cpp.find_library('hs_runtime')
hs_dep = dependency('libhs', include_type: 'system')
rules_lib = static_library('rules', 'name_matches.cpp', 'rule_set.cpp', 'scan.cpp', dependencies: contracts_dep,
  override_options: message_path)
rules_dep = declare_dependency(link_with: rules_lib, dependencies: [contracts_dep, hs_runtime_dep])
# The compiler's library contains the runtime, too.
rules_compiler_lib = static_library('rules_compiler',
  'program/compile.cpp', 'program/leniency.cpp', 'program/measure.cpp', 'program/messages.cpp', 'program/output.cpp',
  'program/pattern.cpp',
  dependencies: [contracts_dep, hs_dep], link_with: rules_lib, override_options: grouped)
rules_compiler_dep = declare_dependency(link_with: rules_compiler_lib, dependencies: [contracts_dep, hs_dep])
