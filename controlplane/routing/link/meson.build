# The control plane's end of the link to the dataplane, and what the dataplane reports over it.
core_sources += files(
  'applied_waiters.cpp', 'events.cpp', 'full_tables.cpp', 'handshake.cpp', 'link.cpp', 'link_starter.cpp',
  'port_links.cpp', 'session.cpp', 'validate.cpp', 'linked_renewals.cpp', 'agent_reminder.cpp', 'receive_losses.cpp',
  'closed_port_notifier.cpp', 'refusal_filter.cpp')
