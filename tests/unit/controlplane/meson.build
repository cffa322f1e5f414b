# Folders whose tests include the same large headers add their files to one program.
core_tests = []
server_tests = []  # These link gRPC, so the regular sanitizer stage leaves them out.

subdir('store')
subdir('registry')
subdir('routing')
subdir('delivery')
subdir('cluster')
subdir('state')
subdir('api')
subdir('app')
subdir('cli')
subdir('jobs')

test('controlplane-core', executable('controlplane_core_test', core_tests,
  dependencies: [core_dep, agent_dep, fault_fs_dep, crypto_dep, gtest_dep, gmock_dep, threads_dep],
  override_options: grouped),
  protocol: 'gtest', suite: 'unit', timeout: 600, priority: 1)
test('controlplane-server', executable('controlplane_server_test', server_tests,
  dependencies: [server_dep, config_dep, yaml_dep, fault_fs_dep, gtest_dep], override_options: grouped),
  protocol: 'gtest', suite: 'unit', timeout: 240)
