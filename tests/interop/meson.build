# Tests against programs by other authors: Debian's serf, and a member built here with the Go library memberlist. Each
# scenario runs in its own namespaces. They wait long for their protocols, and so start first.
interop_scenarios = ['memberlist', 'mixed-faults', 'serf', 'serf-keys']
foreach scenario : interop_scenarios
  test(scenario, find_program('bash'),
    args: files(scenario + '.sh'),
    suite: 'interop',
    protocol: 'tap',
    priority: 300,
    timeout: 300,
    depends: [sluice_controlplane, sluice_command],
    env: ['SLUICE_BUILD=' + meson.project_build_root()])
endforeach
# The A2A bridge between the official client and servers, which npm installs.
if get_option('b_sanitize') == 'none'  # Python itself is not instrumented
  test('a2a_official', bridge_python,
    args: [files('a2a_official_test.py'), meson.project_source_root(), meson.project_build_root()],
    depends: [agent_shared, toy_router], suite: 'interop', priority: 300, timeout: 300)
endif
