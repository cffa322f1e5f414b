# Kills a process while it writes. SLUICE_STORE_KILLS sets the number of kills (1000 take some minutes).
store_torture = executable('store_torture', 'kill_fs.cpp', 'store_torture.cpp', 'torture_writer.cpp',
  dependencies: [image_file_dep, store_model_dep, threads_dep], override_options: grouped)
test('store_torture', store_torture, suite: 'integration', timeout: 240, priority: 240,
  args: ['--directory', meson.current_build_dir() / 'torture'])

# Several processes open the same store.
store_openers = executable('store_openers', 'store_openers.cpp',
  dependencies: [image_file_dep, store_model_dep, threads_dep])
test('store_openers', store_openers, suite: 'integration', timeout: 240, priority: 240,
  args: ['--directory', meson.current_build_dir() / 'openers'])
