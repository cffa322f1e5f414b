# Bottom up: a directory may use those above it in this list.
subdir('store')
subdir('registry')
subdir('routing')
subdir('delivery')
subdir('cluster')
subdir('state')
subdir('api')
subdir('app')
subdir('cli')

sluice_controlplane = executable('sluice-controlplane', 'main.cpp', dependencies: [controlplane_app_dep, version_dep],
  override_options: seldom_run, link_whole: processor_check, install: true, install_dir: get_option('sbindir'))
