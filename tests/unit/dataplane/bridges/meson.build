bridge_python = import('python').find_installation('/usr/bin/python3', modules: ['aiohttp', 'cffi'])
if get_option('b_sanitize') == 'none'  # Python itself is not instrumented
  foreach name, file : {'a2a_bridge': 'a2a_test.py', 'a2a_stop': 'a2a_stop_test.py',
    'a2a_http': 'a2a_http_test.py', 'a2a_servers': 'a2a_servers_test.py', 'mcp_bridge': 'mcp_test.py',
    'mcp_life': 'mcp_life_test.py', 'mcp_http': 'mcp_http_test.py', 'bridge_callers': 'callers_test.py',
    'mcp_sessions': 'mcp_sessions_test.py'}
    test(name, bridge_python, args: [files(file), meson.project_source_root(), meson.project_build_root()],
      depends: [agent_shared, toy_router], timeout: 180,
      suite: name in ['a2a_stop', 'a2a_servers'] ? ['unit', 'slow'] : ['unit'])
  endforeach
  test('mcp_list', bridge_python, args: ['-B', files('mcp_list_test.py'), meson.project_source_root()], suite: 'unit')
endif
