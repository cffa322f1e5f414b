# The control plane's end of the link to sluice-jobs.
server_sources += files('directory_recorder.cpp', 'job_link.cpp', 'job_monitor.cpp', 'job_socket.cpp')
