# What operators and their programs ask.
subdir('proto')
subdir('health')
subdir('calls')
subdir('jobs')
subdir('services')
subdir('metrics')
