# What operators and their programs ask.
subdir('proto')
subdir('health')
subdir('calls')
subdir('services')
subdir('metrics')
