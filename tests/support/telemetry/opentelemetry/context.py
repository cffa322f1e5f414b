"""The current context."""

import contextvars

Context = dict
_current = contextvars.ContextVar("context", default=Context())
get_current, attach, detach = _current.get, _current.set, _current.reset
