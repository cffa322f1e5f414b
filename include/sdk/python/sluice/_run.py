"""Implements `sluice run MODULE:APP`, which serves an App until it receives SIGTERM or SIGINT."""

from __future__ import annotations

import argparse
import asyncio
import contextlib
import importlib
import logging
import os
import signal
import sys
import threading
import traceback
from collections.abc import Sequence
from types import ModuleType

from ._agent import Agent
from ._app import App
from ._message import CLOSE_TIMEOUT_MS, Error, milliseconds
from ._reload import Reloader

_SIGNALS = (signal.SIGTERM, signal.SIGINT)


def _say(text: str) -> None:
    print(f"sluice: {text}\n", end="", file=sys.stderr, flush=True)  # One write keeps other threads out of the line.


def _import(name: str) -> ModuleType:
    """Imports a module by its name or path. A failure in the module's own code is shown with its traceback."""
    sys.path.insert(0, os.getcwd())
    if name.endswith(".py") or os.sep in name:
        folder, name = os.path.split(os.path.abspath(name.removesuffix(".py")))
        sys.path.insert(0, folder)
    if not all(name.split(".")):
        raise Error("name the application as MODULE:APP, such as shop:app")
    try:
        return importlib.import_module(name)
    except Exception as error:
        if isinstance(error, ModuleNotFoundError) and f"{name}.".startswith(f"{error.name}."):
            raise Error(f"there is no module '{name}' in {sys.path[0]} or on Python's search path") from None
        frames = error.__traceback__
        while frames is not None and frames.tb_frame.f_code.co_name != "<module>":
            frames = frames.tb_next
        traceback.print_exception(type(error), error, frames)
        raise Error(f"importing '{name}' with {sys.executable} failed") from None


def _load(target: str) -> App:
    name, _, variable = target.partition(":")
    module, variable = _import(name), variable or "app"
    app = getattr(module, variable, None)
    if not isinstance(app, App):
        found = " or ".join(f"{name}:{key}" for key, value in vars(module).items() if isinstance(value, App))
        problem = "does not exist" if app is None else f"has the type {type(app).__name__}, not sluice.App"
        raise Error(f"'{variable}' in {getattr(module, '__file__', None) or name} {problem}; "
                    + (f"try {found}" if found else "create an application with sluice.App()"))
    if not app.capabilities:
        raise Error(f'{target} has no functions; declare one with @{variable}.serve("CAPABILITY")')
    return app


def _restore_signals_in_children() -> None:
    """A forked child inherits the event loop's wakeup descriptor, so terminating it would stop the application."""
    handlers = {number: signal.getsignal(number) for number in _SIGNALS}
    forking = threading.local()

    def block() -> None:
        forking.mask = signal.pthread_sigmask(signal.SIG_BLOCK, _SIGNALS)

    def unblock() -> None:
        signal.pthread_sigmask(signal.SIG_SETMASK, forking.mask)

    def restore() -> None:
        signal.set_wakeup_fd(-1)
        while handlers:  # The child's own children keep the handlers that it installs.
            signal.signal(*handlers.popitem())
        unblock()

    os.register_at_fork(before=block, after_in_parent=unblock, after_in_child=restore)


async def _serve(app: App, reloader: Reloader | None) -> None:
    loop, task = asyncio.get_running_loop(), asyncio.current_task()
    agent: Agent | None = None

    def end() -> None:
        if agent is not None:
            agent.drain()
        elif task is not None:
            task.cancel()

    def exit_at_next_signal(*_: object) -> None:
        for number in _SIGNALS:
            signal.signal(number, signal.SIG_DFL)

    def stop() -> None:
        exit_at_next_signal()
        if reloader is not None:
            reloader.is_cancelled = True
        end()
        _say("draining; a second signal exits immediately")  # Calls can begin before the application is ready.

    async def end_after_change() -> None:
        if reloader is not None:
            await reloader.watch()
            _say(f"{reloader.changed[0]} has changed; restarting")
            end()

    for number in _SIGNALS:
        try:
            loop.add_signal_handler(number, stop)
            # This also runs if the application blocks the loop, which learns of signals through its wakeup descriptor.
            signal.signal(number, exit_at_next_signal)
        except NotImplementedError:  # Event loops on Windows do not handle signals.
            signal.signal(number, lambda *_: loop.call_soon_threadsafe(stop))
    watching = loop.create_task(end_after_change())
    async with app:
        agent = app.agent
        _say(f"serving {', '.join(app.capabilities)} as {agent.name}")
        await agent.run()
        watching.cancel()


def main(arguments: Sequence[str]) -> int:
    parser = argparse.ArgumentParser(prog="sluice run", allow_abbrev=False, description=(
        "Serves the functions of a sluice.App. On SIGTERM or Ctrl-C, it finishes the calls in progress and exits."))
    parser.add_argument("target", metavar="MODULE:APP", help="such as shop:app, for the variable 'app' in shop.py")
    parser.add_argument("--file", help="the credentials file; default: that of the App, or else the environment")
    parser.add_argument("--drain-timeout", metavar="SECONDS", type=float,
                        help=f"how long calls may run after the signal; default: {CLOSE_TIMEOUT_MS // 1000}")
    parser.add_argument("--reload", action="store_true",
                        help="restart when a Python file below the current directory changes; for development")
    options = parser.parse_args(arguments)
    if options.drain_timeout is not None and not options.drain_timeout >= 0:
        parser.error("--drain-timeout must not be negative")
    return _run_until_change(options) if options.reload else _run(options)


def _run_until_change(options: argparse.Namespace) -> int:
    """An application that fails is started again after the next edit."""
    reloader = Reloader(os.path.dirname(options.target.partition(":")[0]))
    try:
        status = _run(options, reloader)
    except (Exception, SystemExit):
        traceback.print_exc()
        status = 1
    if status and not reloader.is_cancelled and not reloader.changed:
        with contextlib.suppress(KeyboardInterrupt):
            _say("waiting for a file to change")
            reloader.wait()
    reloader.limit_wait_for_threads(_say)
    return status


def _run(options: argparse.Namespace, reloader: Reloader | None = None) -> int:
    try:
        app = _load(options.target)
        logging.basicConfig(format="%(name)s: %(message)s")  # This does nothing if the module has set up logging.
        if options.file is not None:
            app.file = options.file
        if options.drain_timeout is not None:
            app.options["close_timeout_ms"] = milliseconds(options.drain_timeout)
        if hasattr(os, "register_at_fork"):
            _restore_signals_in_children()
        asyncio.run(_serve(app, reloader))
    except Error as error:
        _say(str(error))
        return 1
    except (asyncio.CancelledError, KeyboardInterrupt):
        _say("stopped before the application was ready")
    return 0
