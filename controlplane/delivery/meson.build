# The ways to address agents other than by id, what was not delivered, and how calls fare.
# These do not use each other.
subdir('capabilities')
subdir('selectors')
subdir('rules')
subdir('dead_letters')
subdir('calls')
