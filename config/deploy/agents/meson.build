# What a host of agents gets beside the library, also from a build with agent-only.
install_data('sluice-agent@.service', install_dir: get_option('prefix') / 'lib' / 'systemd' / 'system')
install_data('example-mcp-server', install_dir: get_option('datadir') / 'sluice-bridge', install_mode: 'rwxr-xr-x')
