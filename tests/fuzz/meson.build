# libFuzzer targets, built by clang 19 only: CXX=clang++-19 meson setup -Dfuzzing=true (.ci/run does it, with address
# and undefined sanitizers and coverage for all code). Each <name>_fuzz.cpp checks properties with FUZZ_REQUIRE. The
# suite fuzz-smoke runs each for a few seconds from its seeds. To run one longer:
# <build>/tests/fuzz/<name>_fuzz -max_total_time=600
if get_option('fuzzing')
  if cpp.get_id() != 'clang'
    error('fuzzing needs clang: CXX=clang++-19')
  endif
  # Name: linked dependencies, directory of seeds.
  fuzz_targets = {
    'agent': [[agent_engine_dep], meson.current_source_dir() / 'corpus' / 'agent'],
    'call_report': [[agent_dep, report_reader_dep], meson.current_source_dir() / 'corpus' / 'call_report'],
    'config': [[config_dep], meson.project_source_root() / 'config/deploy/examples'],
    'context': [[agent_engine_dep, crypto_dep], meson.current_source_dir() / 'corpus' / 'context'],
    'dead_letter': [[core_dep], meson.current_source_dir() / 'corpus' / 'dead_letter'],
    'frame': [[pipeline_dep], meson.current_source_dir() / 'corpus' / 'frame'],
    'lzw': [[membership_dep], meson.current_source_dir() / 'corpus' / 'lzw'],
    'lzw_full': [[membership_dep], meson.current_source_dir() / 'corpus' / 'lzw_full'],
    'link': [[apply_dep, core_dep], meson.current_source_dir() / 'corpus' / 'link'],
    'membership_core': [[membership_dep], meson.current_source_dir() / 'corpus' / 'membership_core'],
    'membership_meta': [[membership_dep], meson.current_source_dir() / 'corpus' / 'membership_meta'],
    'membership_packet': [[membership_dep], meson.current_source_dir() / 'corpus' / 'membership_packet'],
    'membership_stream': [[membership_dep], meson.current_source_dir() / 'corpus' / 'membership_stream'],
    'msgpack': [[membership_dep], meson.current_source_dir() / 'corpus' / 'msgpack'],
    'names': [[contracts_dep, crypto_dep], meson.current_source_dir() / 'corpus' / 'names'],
    'pass': [[contracts_dep, crypto_dep], meson.current_source_dir() / 'corpus' / 'pass'],
    'replication_frame': [[core_dep], meson.current_source_dir() / 'corpus' / 'replication_frame'],
    'replication_replica': [[core_dep], meson.current_source_dir() / 'corpus' / 'replication_replica'],
    'rules': [[rules_compiler_dep], meson.current_source_dir() / 'corpus' / 'rules'],
    'sealing': [[agent_dep], meson.current_source_dir() / 'corpus' / 'sealing'],
    'store_base': [[contracts_dep], meson.current_source_dir() / 'corpus' / 'store_base'],
    'store_log': [[store_dep, fault_fs_dep], meson.current_source_dir() / 'corpus' / 'store_log'],
    'store_manifest': [[store_dep], meson.current_source_dir() / 'corpus' / 'store_manifest'],
    'store_segment': [[store_dep, fault_fs_dep], meson.current_source_dir() / 'corpus' / 'store_segment'],
  }
  if has_jobs
    fuzz_targets += {'jobs': [[jobs_dep], meson.current_source_dir() / 'corpus' / 'jobs']}
  endif
  if has_gateway
    fuzz_targets += {'gateway_mcp': [[gateway_dep], meson.current_source_dir() / 'corpus' / 'gateway_mcp']}
    fuzz_targets += {'gateway_token': [[gateway_dep], meson.current_source_dir() / 'corpus' / 'gateway_token']}
    fuzz_targets += {'gateway': [[gateway_dep], meson.current_source_dir() / 'corpus' / 'gateway']}
    fuzz_targets += {
      'gateway_connection': [[gateway_dep, report_reader_dep],
        meson.current_source_dir() / 'corpus' / 'gateway_connection']}
  endif
  foreach name, target : fuzz_targets
    fuzz_program = executable(name + '_fuzz', name + '_fuzz.cpp', dependencies: target[0],
      link_args: '-fsanitize=fuzzer')
    test('fuzz_' + name, fuzz_program, suite: 'fuzz-smoke', timeout: 60,
      # libFuzzer's default exit status for a crash, 77, means "skipped" to meson.
      args: ['-error_exitcode=1', '-seed=1', '-max_total_time=5', '-timeout=10', '-max_len=4096',
             '-create_missing_dirs=1', '-print_final_stats=1',
             '-artifact_prefix=' + meson.current_build_dir() / name + '-',
             meson.current_build_dir() / 'corpus-' + name, target[1]])
  endforeach
endif
