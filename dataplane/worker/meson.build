# The poll loop of one worker.
worker_deps = [contracts_dep, obs_dep, table_dep, pipeline_dep, dpdk_dep, numa_dep]
worker_lib = static_library('worker', 'dispatch.cpp', 'idle.cpp', 'loop.cpp', 'receiver.cpp', 'worker.cpp',
  dependencies: worker_deps, override_options: grouped + message_path)
# It aborts a debug build when a worker allocates. Not inside worker_lib: a program that links both whole has it twice.
if get_option('buildtype') == 'debug'
  worker_deps += malloc_watch_dep
endif
worker_dep = declare_dependency(link_with: worker_lib, dependencies: worker_deps)
