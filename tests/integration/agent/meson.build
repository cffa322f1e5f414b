# The class for single datagrams with real routers, in its own namespaces (tests/support/netns.sh). Needs root.
datagram_agent = executable('datagram_agent', 'datagram_agent.cpp', dependencies: agent_sdk_dep,
  override_options: ['optimization=0'])
test('datagram-class', find_program('bash'), args: files('datagram-class.sh'), suite: 'integration', protocol: 'tap',
  timeout: 180, env: ['SLUICE_BUILD=' + meson.project_build_root()],
  depends: [datagram_agent, sluice_command, sluice_dataplane, sluice_controlplane])
