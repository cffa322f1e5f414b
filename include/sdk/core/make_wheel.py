"""Packs the Python package and the library into a wheel.

Usage: make_wheel.py PYPROJECT HEADER METADATA_HEADER LIBRARY WHEEL

Needs only Python itself, so it works without a network. See PEP 427 for the format."""
import base64
import hashlib
import pathlib
import sys
import tomllib
import zipfile


def metadata(project: dict, readme: str) -> str:
    lines = ["Metadata-Version: 2.1", f"Name: {project['name']}", f"Version: {project['version']}",
             f"Summary: {project['description']}", f"License: {project['license']['text']}",
             f"Requires-Python: {project['requires-python']}", "Description-Content-Type: text/markdown"]
    # Who has the library needs aiohttp only on request.
    needs = [needed + "; extra == 'gateway'" * needed.startswith("aiohttp") for needed in project["dependencies"]]
    for extra, packages in project["optional-dependencies"].items():
        lines.append(f"Provides-Extra: {extra}")
        needs += [f"{package}; extra == '{extra}'" for package in packages]
    return "\n".join([*lines, "Provides-Extra: gateway", *(f"Requires-Dist: {needed}" for needed in needs), "", readme])


def record(name: str, content: bytes) -> str:
    digest = base64.urlsafe_b64encode(hashlib.sha256(content).digest()).rstrip(b"=").decode()
    return f"{name},sha256={digest},{len(content)}\n"


def main(pyproject: pathlib.Path, header: pathlib.Path, metadata_header: pathlib.Path, library: pathlib.Path,
         wheel: pathlib.Path) -> None:
    project = tomllib.loads(pyproject.read_text(encoding="utf-8"))["project"]
    _, version, *tags = wheel.stem.split("-")
    if version != project["version"]:
        sys.exit(f"{pyproject} has version {project['version']}, but the library has {version}")
    package = pyproject.parent / "sluice"
    modules = sorted(path for path in package.iterdir() if path.suffix in (".py", ".pyi", ".typed"))
    files = {f"sluice/{path.name}": path.read_bytes() for path in [*modules, header, metadata_header, library]}
    info = f"{project['name'].replace('-', '_')}-{version}.dist-info"
    readme = (pyproject.parent / project["readme"]).read_text(encoding="utf-8")
    files[f"{info}/METADATA"] = metadata(project, readme).encode()
    files[f"{info}/WHEEL"] = ("Wheel-Version: 1.0\nGenerator: sluice\nRoot-Is-Purelib: false\n"
                              f"Tag: {'-'.join(tags)}\n").encode()
    records = "".join(record(name, content) for name, content in files.items()) + f"{info}/RECORD,,\n"
    files[f"{info}/RECORD"] = records.encode()
    with zipfile.ZipFile(wheel, "w", zipfile.ZIP_DEFLATED) as archive:
        for name, content in files.items():
            archive.writestr(zipfile.ZipInfo(name), content, zipfile.ZIP_DEFLATED)


main(*map(pathlib.Path, sys.argv[1:]))
