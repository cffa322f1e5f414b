cli_sources += files('examples.cpp', 'guesses.cpp', 'guide.cpp', 'hints.cpp', 'legends_agents.cpp',
  'legends_router.cpp', 'vocabulary.cpp')
