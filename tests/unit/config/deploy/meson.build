# Which alerts of config/deploy/monitoring fire for which metrics.
# That the metrics exist: tests/unit/controlplane/api/metrics.
if get_option('b_sanitize') == 'none'  # none of the product's programs takes part
  test('alerts', find_program('promtool'), args: ['test', 'rules', files('alerts_test.yml')], suite: 'unit')
  test('dashboard', find_program('/usr/bin/python3'), suite: 'unit',
    args: [files('dashboard_test.py'), meson.project_source_root(), find_program('promtool').full_path()])
endif
