# The poll loop of one worker.
worker_deps = [contracts_dep, obs_dep, table_dep, pipeline_dep, dpdk_dep, numa_dep]
if get_option('buildtype') == 'debug'
  worker_deps += malloc_watch_dep   # aborts a debug build when a worker allocates
endif
worker_lib = static_library('worker', 'dispatch.cpp', 'idle.cpp', 'loop.cpp', 'worker.cpp', dependencies: worker_deps,
  override_options: grouped)
worker_dep = declare_dependency(link_with: worker_lib, dependencies: worker_deps)
