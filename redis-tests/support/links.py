"""Checks the links of Markdown pages."""

import os
import re


def read(path):
    with open(path, encoding="utf-8") as file:
        return file.read()


def anchors_of(page):
    """What GitHub makes of the headings."""
    titles = re.findall(r"^#+ (.*)$", read(page), re.MULTILINE)
    return {re.sub(r"[^\w\- ]", "", title.lower()).replace(" ", "-") for title in titles}


def broken_links(page):
    """Yields the relative links whose file or heading does not exist."""
    for link in re.findall(r"\]\((?!https?:)([^)\s]+)\)", read(page)):
        path, _, anchor = link.partition("#")
        target = os.path.join(os.path.dirname(page), path) if path else page
        if not os.path.exists(target) or (anchor and anchor not in anchors_of(target)):
            yield link
