"""Checks the links of Markdown pages, and the references of source files to those pages."""

import os
import re


def read(path):
    with open(path, encoding="utf-8") as file:
        return file.read()


def anchor_of(title):
    """What GitHub makes of a heading."""
    return re.sub(r"[^\w\- ]", "", title.lower()).replace(" ", "-")


def anchors_of(page):
    return set(map(anchor_of, re.findall(r"^#+ (.*)$", read(page), re.MULTILINE)))


def broken_links(page):
    """Yields the relative links whose file or heading does not exist."""
    for link in re.findall(r"\]\((?!https?:)([^)\s]+)\)", read(page)):
        path, _, anchor = link.partition("#")
        target = os.path.join(os.path.dirname(page), path) if path else page
        if not os.path.exists(target) or (anchor and anchor not in anchors_of(target)):
            yield link


def broken_references(text, root):
    """Yields the pages and headings that a source file names, and that don't exist.

    The forms are `docs/page.md`, `"Heading" in docs/page.md` and `docs/page.md, "Heading"`. If the
    heading is a format field, it stands for each string in the rest of the statement.
    """
    text = re.sub(r'"\n\s*"', "", text)  # adjacent string literals
    text = re.sub(r"\n\s*(//|#) ", " ", text).replace('\\"', '"')
    for found in re.finditer(r'(?:"([^"]+)" in )?\b(docs/[\w/-]+\.md)(?:, "([^"]+)")?', text):
        page, heading = os.path.join(root, found[2]), found[1] or found[3]
        headings = [heading] if heading else []
        if heading == "{}":
            headings = re.findall(r'"([A-Z][^"]*)"', text[found.end() + 1:].partition(";")[0])
        if not os.path.exists(page):
            yield found[2]
        else:
            yield from (f"{found[2]}: {each}" for each in headings
                        if anchor_of(each) not in anchors_of(page))
