# sluice job.
cli_sources += files('job_commands.cpp', 'output.cpp', 'session.cpp')
