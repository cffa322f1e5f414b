"""Implements `sluice run --reload`. The process replaces itself, so no old module or supervisor stays behind."""

from __future__ import annotations

import asyncio
import atexit
import contextlib
import importlib.util
import os
import sys
import threading
import time
from collections.abc import Callable

_POLL_S = 0.3
_THREADS_TIMEOUT_S = 3
_IGNORED = ("__pycache__", "node_modules", "site-packages")


class Reloader:
    """Watches the Python files below the current directory and below `folder`. Create it before importing the app."""

    def __init__(self, folder: str) -> None:
        self.changed: list[str] = []
        self.is_cancelled = False
        self._directory, self._environment = os.getcwd(), dict(os.environ)  # The application may change both.
        self._arguments = getattr(sys, "orig_argv", ["", "-m", "sluice", *sys.argv[1:]])[1:]
        self._folders = {self._directory, os.path.abspath(folder)}
        self._versions = self._scan()
        atexit.register(self._restart)  # It runs after the exit functions that the application registers.

    def _scan(self) -> set[tuple[str, int, int]]:
        versions = set()
        for root in self._folders:
            for folder, folders, files in os.walk(root):
                folders[:] = [name for name in folders if name[0] != "." and name not in _IGNORED]
                for path in (os.path.join(folder, name) for name in files if name.endswith(".py") and name[0] != "."):
                    with contextlib.suppress(OSError):  # An editor may be replacing the file.
                        status = os.stat(path)
                        versions.add((path, status.st_mtime_ns, status.st_size))
        return versions

    def _changes(self) -> list[str]:
        return sorted({path for path, *_ in self._scan() ^ self._versions})

    async def watch(self) -> None:
        """Returns when a file has been changed, added or removed."""
        while not self.changed:
            await asyncio.sleep(_POLL_S)
            self.changed = await asyncio.to_thread(self._changes)

    def wait(self) -> None:
        """Does the same without an event loop."""
        while not self.changed:
            time.sleep(_POLL_S)
            self.changed = self._changes()

    def limit_wait_for_threads(self, say: Callable[[str], None]) -> None:
        """Python runs exit functions only after all threads have ended, so one that stays would prevent the restart."""
        def restart_later() -> None:
            time.sleep(_THREADS_TIMEOUT_S)
            threads = [one for one in threading.enumerate() if not one.daemon and one is not threading.main_thread()]
            if threads:
                say(f"the thread '{threads[0].name}' has not ended; restarting anyway")
                self._restart()

        if self.changed and not self.is_cancelled:
            threading.Thread(target=restart_later, daemon=True).start()

    def _restart(self) -> None:
        if self.is_cancelled or not self.changed:
            return
        for path in self._changes():  # Cached bytecode records whole seconds, so it can hide a quick second edit.
            with contextlib.suppress(OSError):
                os.remove(importlib.util.cache_from_source(path))
        sys.stdout.flush()
        os.chdir(self._directory)
        os.execve(sys.executable, [sys.executable, *self._arguments], self._environment)
