# Headers only. A benchmark program adds this to its dependencies and prints with Measurement (report.hpp).
perf_support_dep = declare_dependency(dependencies: [contracts_dep, fmt_dep])
# A route image by the store's builder.
built_base_dep = declare_dependency(
  link_with: static_library('built_base', 'built_image.cpp', build_by_default: false,
    dependencies: [image_file_dep, table_dep, perf_support_dep]),
  dependencies: [image_file_dep, table_dep])
