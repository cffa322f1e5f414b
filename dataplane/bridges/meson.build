# The bridges for A2A and MCP, above the Python package of the library. They need the packages python3-aiohttp and
# python3-cffi when they run.
if python.found()
  install_subdir('common/sluice_bridge_common', install_dir: modules, exclude_directories: '__pycache__')
  install_data('a2a/sluice-a2a', install_dir: get_option('bindir'), install_mode: 'rwxr-xr-x')
  install_subdir('a2a/sluice_a2a', install_dir: modules, exclude_directories: '__pycache__')
  install_man('../../config/deploy/man/sluice-a2a.1')
  install_data('mcp/sluice-bridge', install_dir: get_option('bindir'), install_mode: 'rwxr-xr-x')
  install_subdir('mcp/sluice_bridge', install_dir: modules, exclude_directories: '__pycache__')
  install_man('../../config/deploy/man/sluice-bridge.1')
  foreach command : ['mcp/sluice-bridge', 'a2a/sluice-a2a']
    configure_file(input: 'uninstalled.sh', output: command.split('/')[1],
      configuration: {'source': meson.project_source_root(), 'build': meson.project_build_root(), 'command': command})
  endforeach
endif
