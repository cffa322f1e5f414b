# Tests the command with both processes, in its own namespaces (tests/support/netns.sh). Needs root.
# Alone: it measures the rate of a sender.
test('cli-commands', find_program('bash'), args: files('commands.sh'), suite: ['integration', 'alone'], protocol: 'tap',
  is_parallel: false, priority: -1, timeout: 180, env: ['SLUICE_BUILD=' + meson.project_build_root()],
  depends: [sluice_command, sluice_dataplane, sluice_controlplane])
