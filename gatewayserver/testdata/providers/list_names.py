"""Lists the usage fields and the headers in the sources of the libraries openai and anthropic, which lie in the given folder."""

import ast
import functools
import pathlib
import re
import sys

root = pathlib.Path(sys.argv[1])


@functools.cache
def read_module(path):
    """Returns a module's classes, aliases and imported modules by name."""
    names = {}
    for node in ast.parse(path.read_text(encoding="utf-8")).body:
        if isinstance(node, ast.ClassDef):
            names[node.name] = node
        elif isinstance(node, ast.AnnAssign) and node.value:
            names[node.target.id] = node.value
        elif isinstance(node, ast.ImportFrom) and node.level and node.module:
            source = path.parents[node.level - 1].joinpath(*node.module.split(".")).with_suffix(".py")
            if source.exists() and "types" in source.relative_to(root).parts:
                names.update({alias.name: source for alias in node.names})
    return names


def list_fields(path, name):
    """Yields the paths of the fields below the type with this name."""
    found = read_module(path).get(name)
    if isinstance(found, pathlib.Path):
        yield from list_fields(found, name)
    elif isinstance(found, ast.ClassDef):
        for field in found.body:
            if isinstance(field, ast.AnnAssign):
                yield from list_leaves(path, field)
    elif found:
        yield from list_below(path, found)


def list_below(path, annotation):
    for node in ast.walk(annotation):
        if isinstance(node, ast.Name):
            yield from list_fields(path, node.id)


def list_leaves(path, field):
    below = [field.target.id + "." + rest for rest in list_below(path, field.annotation)]
    return below or [field.target.id]


def list_usage(library):
    for path in (root / library / "types").rglob("*.py"):
        if re.search(r"_params?$", path.stem) or "organization" in path.relative_to(root).parts:  # requests, and the accounts' reports
            continue
        if "usage" in path.read_text(encoding="utf-8"):
            for found in read_module(path).values():
                for field in found.body if isinstance(found, ast.ClassDef) else []:
                    if isinstance(field, ast.AnnAssign) and "usage" in field.target.id:
                        yield from list_leaves(path, field)


def list_headers(library):
    for path in (root / library).rglob("*.py"):
        text = path.read_text(encoding="utf-8")
        yield from re.findall(r'"((?i:x|openai|anthropic)-[\w-]+)"', text)
        for entries in re.findall(r"headers = \{([^}]*)", text):
            yield from re.findall(r'"([A-Za-z]+(?:-\w+)+|[A-Z][a-z]+)":', entries)
        yield from re.findall(r'headers\["([\w-]+)"\] = ', text)


names = set()
for library in ("openai", "anthropic"):
    names.update("usage " + name for name in list_usage(library))
    names.update("header " + name.lower() for name in list_headers(library))
print("\n".join(sorted(names)))
