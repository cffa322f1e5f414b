table_lib = static_library('table',
  'adjacency_table.cpp', 'image_load.cpp', 'image_memory.cpp', 'image_table.cpp', 'delta_filter.cpp',
  'forwarding_state.cpp', 'group.cpp', 'group_slots.cpp', 'group_table.cpp', 'hash_reader.cpp', 'member_table.cpp',
  'negative_cache.cpp', 'node_array.cpp', 'readers.cpp', 'route_cache.cpp', 'route_table.cpp', 'routes.cpp',
  'slot_memory.cpp', 'tables.cpp', 'tables_image.cpp',
  dependencies: [contracts_dep, dpdk_dep, fmt_dep, numa_dep], override_options: grouped)
table_dep = declare_dependency(link_with: table_lib,
  dependencies: [contracts_dep, dpdk_dep, fmt_dep, numa_dep])
