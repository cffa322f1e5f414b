"""Starts a bridge, also from a clone. It imports only the standard library, so that it can say what is missing."""

import importlib
import os
import pathlib
import sys

LIBRARY = "include/sdk/core/libsluice-agent.so.0"
PACKAGES = {"sluice": "python3-sluice", "aiohttp": "python3-aiohttp", "yarl": "python3-aiohttp", "cffi": "python3-cffi"}


def use_clone() -> None:
    """Its library goes before one that is installed, but not before one that the user names."""
    for root in pathlib.Path(__file__).resolve().parents[4:5]:
        if (root / "include/sdk/python/sluice").is_dir():
            named = [os.path.abspath(path) for path in os.environ.get("PYTHONPATH", "").split(":") if path]
            place = max((at + 1 for at, path in enumerate(sys.path) if path in named), default=1)
            sys.path.insert(place, str(root / "include/sdk/python"))
            for built in (root / "build" / LIBRARY, root / "build-dev" / LIBRARY):
                if built.is_file():
                    os.environ.setdefault("SLUICE_AGENT_LIBRARY", str(built))


def run(program: str) -> int:
    use_clone()
    try:
        main = importlib.import_module(program.replace("-", "_") + ".main").main
    except ModuleNotFoundError as error:
        if error.name not in PACKAGES:
            raise
        sys.exit(f"{program}: the Python module {error.name} is missing; install the package {PACKAGES[error.name]}")
    return int(main())
