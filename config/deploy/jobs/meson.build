# What is installed beside sluice-jobs.
install_man('../man/sluice-jobs.8')
configure_file(input: '../systemd/sluice-jobs.service', output: 'sluice-jobs.service',
  configuration: {'sbindir': get_option('prefix') / get_option('sbindir')},
  install: true, install_dir: get_option('prefix') / 'lib' / 'systemd' / 'system')
install_data('../systemd/sluice-jobs.sysusers', rename: 'sluice-jobs.conf',
  install_dir: get_option('prefix') / 'lib' / 'sysusers.d')
