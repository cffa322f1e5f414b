"""Splits a page of the manual into its code blocks, prose and anchors."""

import pathlib
import re
from collections.abc import Iterator
from dataclasses import dataclass

ROOT = pathlib.Path(__file__).resolve().parents[3]
PAGES = "config/manual"

Problem = tuple[int, str]


def read(path: pathlib.Path) -> str:
    return path.read_text(encoding="utf-8", errors="replace")


def unroff(text: str) -> str:
    return re.sub(r"\\f[BIR]", "", text.replace("\\-", "-").replace("\\e", "\\").replace("\\&", ""))


@dataclass
class Block:
    """A block of code: its language, the number of its first line, its lines."""

    language: str
    line: int
    text: str


@dataclass
class Page:
    """A page taken apart. In `prose` the blocks of code are blank, so that line numbers stay."""

    name: str
    blocks: list[Block]
    prose: list[str]

    def inline_code(self) -> Iterator[tuple[int, str]]:
        for number, line in enumerate(self.prose, 1):
            for span in re.findall(r"`([^`]+)`", line):
                yield number, span.replace("\\|", "|")


def take_apart(name: str, text: str) -> Page:
    blocks: list[Block] = []
    prose: list[str] = []
    inside = False
    for number, line in enumerate(text.splitlines(), 1):
        fence = re.match(r"\s*```(\w*)", line)
        if fence:
            inside = not inside
            if inside:
                blocks.append(Block(fence.group(1), number + 1, ""))
        elif inside:
            blocks[-1].text += line + "\n"
        prose.append("" if fence or inside else line)
    return Page(name, blocks, prose)


def anchors(text: str) -> set[str]:
    """Of the headings, as GitHub makes them."""
    found: set[str] = set()
    for line in take_apart("", text).prose:
        heading = re.match(r"#+ +(.*?) *$", line)
        if not heading:
            continue
        slug = re.sub(r"[^\w\- ]", "", heading.group(1).lower()).replace(" ", "-")
        number = 0
        while (unique := slug if number == 0 else f"{slug}-{number}") in found:
            number += 1
        found.add(unique)
    return found
