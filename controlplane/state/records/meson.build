# What survives a restart: the journal of agents, peers and tenants, their way back, and tenants that are away.
core_sources += files(
  'absent_tenants.cpp', 'agent_record.cpp', 'hash_key.cpp', 'journal.cpp', 'lock_file.cpp', 'persistence.cpp',
  'pass_history_file.cpp', 'restore.cpp', 'stored_agent.cpp', 'tenant_deletion.cpp',
  'inherited_drains_file.cpp', 'state_file.cpp')
