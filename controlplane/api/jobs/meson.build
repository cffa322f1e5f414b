# The control plane's end of the link to sluice-jobs.
server_sources += files('job_link.cpp', 'job_monitor.cpp', 'job_socket.cpp')
