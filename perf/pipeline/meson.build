# The whole pipeline on null ports (scripts/bench pipeline).
worker_run_deps = [worker_dep, pipeline_dep, table_dep, malloc_watch_dep, built_base_dep, perf_support_dep, dpdk_dep]
bench_world = static_library('bench_world', 'bench_world.cpp', 'capability_runs.cpp', 'worker_run.cpp',
  dependencies: worker_run_deps, build_by_default: false)
executable('pipeline_bench', 'pipeline_bench.cpp', 'testpmd.cpp', link_with: bench_world,
  dependencies: worker_run_deps, build_by_default: false)
executable('capability_bench', 'capability_bench.cpp', link_with: bench_world,
  dependencies: worker_run_deps, build_by_default: false)
executable('reroute_bench', 'reroute_bench.cpp', link_with: bench_world,
  dependencies: worker_run_deps, build_by_default: false)
