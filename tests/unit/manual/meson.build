# Whatever README.md and the manual name must exist.
check_manual = ['-B', files('check_manual.py'), '--sluice', sluice_command]
system_python = find_program('/usr/bin/python3')
test('manual', system_python, args: check_manual, suite: 'unit')
test('manual-checker', system_python, args: check_manual + '--self-test', suite: 'unit')
test('manual-installed', system_python, args: [files('installed_test.py'), meson.project_build_root()], suite: 'unit')
test('manual-figures', system_python, args: [files('../../../perf/results/publish.py'), '--check'], suite: 'unit')
