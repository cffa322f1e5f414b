# Which records the agents want, and the agents that a record concerns.
core_sources += files(
  'pair_table.cpp', 'read_selectors.cpp', 'selector_messages.cpp', 'selector_table.cpp', 'selectors.cpp',
  'stored_selector.cpp', 'linked_selectors.cpp', 'cache_leases.cpp', 'subscriber_page.cpp')
