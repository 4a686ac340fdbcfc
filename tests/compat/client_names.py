"""Lists the public names of the client libraries by reading their sources, without a compiler.

    client_names.py FOLDER    writes client-LANGUAGE.txt for each library; run it once for a release

The Go and TypeScript readers rely on the layout that the formatters enforce. A list holds names
only, so a changed parameter type is not detected.
"""

import ast
import pathlib
import re
import sys
from collections.abc import Callable, Iterator

ROOT = pathlib.Path(__file__).resolve().parents[2]
COMMENT_OR_STRING = re.compile(r'//[^\n]*|/\*.*?\*/|("(?:\\.|[^"\\\n])*")', re.DOTALL)


def without_comments(path: pathlib.Path) -> str:
    return COMMENT_OR_STRING.sub(lambda match: match[1] or "", path.read_text(encoding="utf-8"))


def collapse(pattern: str, replacement: str, text: str) -> str:
    """Replaces nested matches, from the inside out."""
    count = 1
    while count:
        text, count = re.subn(pattern, replacement, text)
    return text


# ---- C and C++ ----


def c_names(root: pathlib.Path) -> Iterator[str]:
    """Constants include their values, which are compiled into programs."""
    yield from re.findall(r"\bkvstore_\w+|\bKVSTORE_\w+ = \d+", without_comments(root / "lib/kvstore.h"))


def cpp_names(root: pathlib.Path) -> Iterator[str]:
    for header in (root / "clients/cpp/include").rglob("*.h"):
        yield f"<{header.relative_to(root / 'clients/cpp/include')}>"
        text = re.sub(r"(?m)^#.*|\[\[.*?\]\]|\bKVSTORE_API\b", "", without_comments(header))
        yield from cpp_scope(collapse(r"\([^()]*\)", "@", text), "", is_public=True)


def cpp_statements(text: str) -> Iterator[tuple[str, str | None]]:
    """Yields each top-level statement as the text before its braces and the text inside them."""
    depth = start = opening = 0
    for match in re.finditer(r"[{};]", text):
        at = match.start()
        depth += {"{": 1, "}": -1, ";": 0}[match[0]]
        if match[0] == "{" and depth == 1:
            opening = at
        elif depth == 0:
            yield (text[start:at], None) if match[0] == ";" else (text[start:opening], text[opening + 1:at])
            start = at + 1


def cpp_scope(text: str, prefix: str, is_public: bool) -> Iterator[str]:
    """`text` has @ in place of each pair of parentheses."""
    for head, body in cpp_statements(text):
        for label in re.findall(r"\b(public|protected|private):", head):
            is_public = label == "public"
        head = collapse(r"<[^<>]*>", " ", re.sub(r"\b(public|protected|private):|\brequires\s*@", "", head))
        if not is_public or re.search(r"\bnamespace detail\b|\bfriend\b", head):
            continue
        if scope := re.search(r"\b(namespace|enum class|enum|class|struct)\s+([\w:]+)", head):
            if body is None:
                continue
            name = prefix + scope[2]
            yield name
            if scope[1].startswith("enum"):
                yield from (f"{name}::{value}" for value in re.findall(r"(?:^|,)\s*(\w+)", body))
            else:
                yield from (f"{name} : {base}" for base in re.findall(r"\bpublic ([\w:]+)", head))
                yield from cpp_scope(body, f"{name}::", is_public=scope[1] != "class")
        elif member := re.search(r"(operator[^\w@]+|~?\w+)\s*(?:@|=|$)", head):
            yield prefix + member[1]


# ---- Go ----


def go_names(root: pathlib.Path) -> Iterator[str]:
    module = root / "clients/go"
    for path in module.rglob("*.go"):
        if path.name.endswith("_test.go") or "internal" in path.relative_to(module).parts:
            continue
        text = without_comments(path)
        package = re.findall(r"(?m)^package (\w+)", text)[0]
        for name in go_declarations(text):
            if all(part[0].isupper() for part in name.split(".")):
                yield f"{package}.{name}"


def go_declarations(text: str) -> Iterator[str]:
    yield from re.findall(r"(?m)^(?:func|type|const|var) (\w+)", text)
    for receiver, method in re.findall(r"(?m)^func \((?:\w+ )?\*?(\w+)[^)]*\) (\w+)", text):
        yield f"{receiver}.{method}"
    for block in re.findall(r"(?ms)^(?:const|var|type) \($(.*?)^\)", text):
        yield from go_entries(block)
    for name, block in re.findall(r"(?ms)^type (\w+)[^\n]* (?:struct|interface) \{$(.*?)^\}", text):
        yield from (f"{name}.{member}" for member in go_entries(block))
    for name, line in re.findall(r"(?m)^type (\w+).* (?:struct|interface)\{ (.*) \}", text):
        yield from (f"{name}.{member}" for member in go_entries(f"\t{line}"))


def go_entries(block: str) -> list[str]:
    return [name for names in re.findall(r"(?m)^\t\*?(\w+(?:, \w+)*)", block) for name in names.split(", ")]


# ---- TypeScript ----

TS_DECLARATION = re.compile(
    r"^export (?:abstract |async )?(class|interface|type|const|function)\*? (\w+)(.*?)(?=^[a-z]|\Z)",
    re.MULTILINE | re.DOTALL,
)
TS_MEMBER = re.compile(
    r"^  (?!private |protected )(?:(?:abstract|override|static|readonly|async|get|set) )*\*?"
    r"(\w+|\[[\w.]+\])\??(?:[(<:]| =)",
    re.MULTILINE,
)


def js_names(root: pathlib.Path) -> Iterator[str]:
    folder = root / "clients/js/src"
    exports = re.findall(r'export (?:type )?(\*|\{[^}]*\}) from "\./(\w+)\.js"', without_comments(folder / "index.ts"))
    for chosen, module in exports:
        found = TS_DECLARATION.findall(without_comments(folder / f"{module}.ts"))
        declarations = {name: (kind, text) for kind, name, text in found}
        for name in declarations:
            if chosen == "*" or name in re.findall(r"\w+", chosen):
                yield name
                yield from (f"{name}.{member}" for member in ts_members(name, declarations))


def ts_members(name: str, declarations: dict[str, tuple[str, str]]) -> set[str]:
    """Includes inherited members. For a type alias: its properties and string literals."""
    kind, text = declarations.get(name, ("", ""))
    if kind == "type":
        return set(re.findall(r'"\w+"|\w+(?=\??:)', text))
    if kind not in ("class", "interface"):
        return set()
    head = text.partition("{")[0]
    inherited = {member for base in re.findall(r"\b[A-Z]\w+", head) for member in ts_members(base, declarations)}
    omitted = set(re.findall(r'"(\w+)"', head))
    return set(TS_MEMBER.findall(text)) | (inherited - omitted)


# ---- Python ----


class PythonPackage:
    """Finds definitions by following the relative imports of a flat package."""

    def __init__(self, folder: pathlib.Path) -> None:
        self.modules = {path.stem: ast.parse(path.read_bytes()).body for path in folder.glob("*.py")}

    def find(self, module: str, name: str) -> tuple[str, ast.stmt] | None:
        for node in self.modules.get(module, []):
            if isinstance(node, ast.ImportFrom) and node.level == 1 and node.module:
                for alias in node.names:
                    if (alias.asname or alias.name) == name:
                        return self.find(node.module, alias.name)
            elif defined_name(node) == name:
                return module, node
        return None

    def exports(self, module: str) -> Iterator[str]:
        listed = self.find(module, "__all__")
        for name in string_literals(listed[1]) if listed else []:
            if found := self.find(module, name):
                yield name
                yield from (name + detail for detail in self.details(*found))

    def details(self, module: str, node: ast.stmt) -> Iterator[str]:
        """Yields `.member` for a class, `(parameter)` for a function, and `['value']` for a Literal."""
        if isinstance(node, ast.ClassDef):
            yield from self.members(module, node)
        elif isinstance(node, ast.FunctionDef | ast.AsyncFunctionDef):
            parameters = (each.arg for each in node.args.args + node.args.kwonlyargs)
            yield from (f"({name})" for name in parameters if name not in ("self", "cls"))
            for options in re.findall(r"Unpack\[(\w+)\]", ast.unparse(node.args)):
                if found := self.find(module, options):
                    yield from (f"({key[1:]})" for key in self.details(*found))
        elif "Literal[" in ast.unparse(node):
            yield from (f"[{value!r}]" for value in string_literals(node))

    def members(self, module: str, node: ast.ClassDef) -> Iterator[str]:
        for base in (ast.unparse(base).partition("[")[0] for base in node.bases):
            if found := self.find(module, base):
                yield from self.details(*found)
            elif base.endswith(("Error", "Exception")):
                yield f" : {base}"
        for member in node.body:
            name = defined_name(member)
            if re.fullmatch(r"[a-zA-Z]\w*|__(?!(?:doc|slots|del|init|post_init)__)\w+__", name):
                yield f".{name}"
            # Programs construct only the client. It creates the other objects.
            if name[:1].isalpha() or (node.name, name) == ("KVStoreClient", "__init__"):
                yield from (f".{name}{detail}" for detail in self.details(module, member))
        for target in ast.walk(node):
            if isinstance(target, ast.Attribute) and isinstance(target.ctx, ast.Store):
                if ast.unparse(target.value) == "self" and not target.attr.startswith("_"):
                    yield f".{target.attr}"


def defined_name(node: ast.stmt) -> str:
    if isinstance(node, ast.ClassDef | ast.FunctionDef | ast.AsyncFunctionDef):
        return node.name
    if isinstance(node, ast.Assign):
        return ast.unparse(node.targets[0])
    return ast.unparse(node.target) if isinstance(node, ast.AnnAssign) else ""


def string_literals(node: ast.AST) -> list[str]:
    return [each.value for each in ast.walk(node) if isinstance(each, ast.Constant) and isinstance(each.value, str)]


def python_names(root: pathlib.Path) -> Iterator[str]:
    package = PythonPackage(root / "clients/python/src/kvstore")
    for module, prefix in (("__init__", "kvstore"), ("aio", "kvstore.aio")):
        yield from (f"{prefix}.{name}" for name in package.exports(module))


READERS: dict[str, Callable[[pathlib.Path], Iterator[str]]] = {
    "c": c_names, "cpp": cpp_names, "go": go_names, "js": js_names, "python": python_names,
}  # fmt: skip


def public_names(language: str, root: pathlib.Path = ROOT) -> set[str]:
    return set(READERS[language](root))


def write_lists(folder: pathlib.Path, root: pathlib.Path = ROOT) -> None:
    for language in READERS:
        lines = "".join(f"{name}\n" for name in sorted(public_names(language, root)))
        (folder / f"client-{language}.txt").write_text(lines, encoding="utf-8")


if __name__ == "__main__":
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    write_lists(pathlib.Path(sys.argv[1]))
