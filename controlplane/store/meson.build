# The durable route index: log, overlay, segments, compaction, manifest.
store_lib = static_library('sluice_store',
  'engine.cpp', 'estimator.cpp', 'index.cpp', 'key_hash.cpp', 'manifest.cpp', 'manifest_store.cpp', 'metrics.cpp',
  'number_search.cpp', 'overlay_memory.cpp', 'reader.cpp', 'segment_files.cpp', 'snapshot.cpp', 'store_files.cpp',
  'tables.cpp', 'version.cpp', 'versions.cpp', 'writer.cpp', 'care/backup.cpp', 'care/migrator.cpp',
  'care/operations.cpp', 'care/remains.cpp', 'care/rewrite.cpp', 'care/salvage.cpp', 'care/verifier.cpp',
  'compaction/compaction_policy.cpp', 'compaction/compactor.cpp', 'compaction/merge.cpp',
  'compaction/merge_for_reads.cpp', 'compaction/pace.cpp', 'compaction/segment_job.cpp', 'file/file_copy.cpp',
  'file/fs.cpp', 'file/fs_posix.cpp', 'file/lock_holder.cpp', 'file/readable.cpp', 'filter/fuse_filter.cpp',
  'log/log_batch.cpp', 'log/log_files.cpp', 'log/log_format.cpp', 'log/log_reader.cpp', 'log/log_remains.cpp',
  'log/log_writer.cpp', 'overlay/overlay.cpp', 'overlay/overlay_pool.cpp', 'overlay/overlay_source.cpp',
  'segment/entry_codec.cpp',
  'segment/phf_builder.cpp', 'segment/segment.cpp', 'segment/segment_blocks.cpp', 'segment/segment_output.cpp',
  'segment/segment_remains.cpp', 'segment/segment_source.cpp', 'segment/segment_writer.cpp',
  dependencies: [contracts_dep, fmt_dep, spdlog_dep, threads_dep], override_options: grouped + long_tested)
store_dep = declare_dependency(link_with: store_lib, dependencies: [contracts_dep, fmt_dep, spdlog_dep, threads_dep])
