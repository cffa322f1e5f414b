# Tests the dataplane as a separate process, in its own namespaces (tests/support/netns.sh). Needs root.
foreach scenario : ['lifecycle', 'refusals', 'workers', 'drivers']
  test('dataplane-' + scenario, find_program('bash'),
    args: files(scenario + '.sh'),
    suite: 'integration',
    protocol: 'tap',
    timeout: 120,
    depends: sluice_dataplane,
    env: ['SLUICE_BUILD=' + meson.project_build_root()])
endforeach
