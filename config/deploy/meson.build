# What is installed beside the programs.
subdir('man')
subdir('manual')
# systemd looks into lib/systemd/system of /usr/local and of /usr. The examples are for /etc/sluice/sluice.yaml and
# /etc/logrotate.d/sluice.
foreach unit : ['sluice-dataplane.service', 'sluice-controlplane.service', 'sluice-machine.service',
  'sluice-machine.timer', 'sluice-console.service']
  configure_file(input: 'systemd' / unit, output: unit,
    configuration: {'bindir': get_option('prefix') / get_option('bindir'),
                    'sbindir': get_option('prefix') / get_option('sbindir'),
                    # From DPDK 25.11 on, the TAP driver follows its interface into other network namespaces.
                    'namespaces': dpdk_pc.version().version_compare('>= 25.11') ? 'net' : 'yes'},
    install: true, install_dir: get_option('prefix') / 'lib' / 'systemd' / 'system')
endforeach
install_data('systemd/sluice.sysusers', rename: 'sluice.conf',
  install_dir: get_option('prefix') / 'lib' / 'sysusers.d')
install_data('examples/default.yaml', rename: 'sluice.yaml',
  install_dir: get_option('datadir') / 'doc' / 'sluice' / 'examples')
install_subdir('examples/ansible', install_dir: get_option('datadir') / 'doc' / 'sluice' / 'examples')
install_data('logrotate/sluice', rename: 'sluice.logrotate',
  install_dir: get_option('datadir') / 'doc' / 'sluice' / 'examples')
install_data('monitoring/prometheus-alerts.yml', 'monitoring/grafana-dashboard.json',
  'monitoring/grafana-services.json',
  install_dir: get_option('datadir') / 'sluice')
install_subdir('../../perf/pktgen', install_dir: get_option('datadir') / 'sluice')
# Wireshark of Debian finds it below /usr only.
install_data('wireshark/sluice.lua', install_dir: get_option('libdir') / 'wireshark' / 'plugins')
