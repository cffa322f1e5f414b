# Capabilities as addresses: who has them, and the groups from which the dataplane chooses.
core_sources += files(
  'address_book.cpp', 'address_holders.cpp',
  'address_index.cpp', 'capability.cpp', 'choice.cpp', 'explain.cpp', 'failed_members.cpp',
  'cluster_table.cpp', 'member_rosters.cpp',
  'circuit_breaker.cpp', 'load_sampler.cpp', 'member_ejections.cpp',
  'far_members.cpp', 'group_writer.cpp', 'groups.cpp', 'member_addresses.cpp', 'member_groups.cpp',
  'linked_groups.cpp', 'shared_expressions.cpp', 'slots.cpp')
