# For the router's programs, as `link_whole`.
processor_check = []
if agents_run_anywhere
  processor_check = static_library('sluice-processor-check',
    (host_machine.cpu_family() == 'x86_64' ? 'x86' : 'arm64') / 'processor_check.cpp', cpp_args: agent_cpu_args)
endif
