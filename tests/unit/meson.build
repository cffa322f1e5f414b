# Each subsystem has one program, because each pays for the same headers. A second one needs a reason: it replaces
# functions of libc, it has the threads (the thread sanitizer runs whole programs), or it runs long.
subdir('include')
subdir('dataplane')
subdir('include/sdk')
subdir('dataplane/bridges')
subdir('config')
subdir('controlplane')
subdir('manual')
subdir('scripts')
