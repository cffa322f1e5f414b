# The control plane's end of the link to sluice-jobs.
server_sources += files('database_recorder.cpp', 'job_link.cpp', 'job_monitor.cpp', 'job_socket.cpp')
