"""usage: distinct.py python|typescript FOLDER

Unpacks the package tests of each release into FOLDER/RELEASE, and deletes those that would only repeat a test of this tree or of a later
release. Prints the releases that have any left. A test is a repetition only if it and all that it reads are the same.
"""

import ast
import re
import sys
import tarfile
from pathlib import Path

HERE = Path(__file__).resolve().parent
ROOT = HERE.parents[2]
# Its input assumes the longer context of that release.
OUTDATED = {"3ee1ef6b": {"test_context_fits_its_budget"}}


def files_read_by(source, tree):
    """The guide's code and the examples, if the source names them."""
    texts = []
    if "GUIDE" in source:
        texts += re.findall(r"(?s)```python\n(from agents .*?)```", (tree / "docs/guide/python.md").read_text())
    if "examples/" in source:
        texts += [file.read_text() for file in sorted(tree.glob("examples/*")) if file.is_file()]
    return tuple(texts)


def package_imports(module):
    names = set()
    for item in module.body:
        if isinstance(item, ast.Import | ast.ImportFrom):
            names |= {f"{getattr(item, 'module', '')} {alias.name}" for alias in item.names}
    return {name for name in names if "waggle_agent" in name}


def prune_python(tree, seen, outdated):
    """Returns the rewritten source of each file, or None for one without a new test."""
    pruned = {}
    for file in sorted(tree.glob("python/tests/**/test_*.py")):
        module = ast.parse(file.read_text())
        tests = []
        for case in module.body:
            if isinstance(case, ast.ClassDef):
                tests += [(case, item) for item in case.body if getattr(item, "name", "").startswith("test")]
        for case, test in tests:
            case.body.remove(test)
        # A release that adds a test often adds an import for it, which changes no other test. A name of the package that only this
        # release imports must still be there, so its file runs whole.
        has_own_import = not package_imports(module) <= seen
        seen |= package_imports(module)
        support = "\n".join(ast.unparse(item) for item in module.body if not isinstance(item, ast.Import | ast.ImportFrom))
        has_new = False
        for case, test in tests:
            source = ast.unparse(test)
            key = (support, case.name, source, files_read_by(source, tree))
            if (has_own_import or key not in seen) and test.name not in outdated:
                seen.add(key)
                case.body.append(test)
                has_new = True
        for case, _ in tests:
            case.body = case.body or [ast.Pass()]
        pruned[file] = ast.unparse(module) if has_new else None
    return pruned


def prune_typescript(tree, seen, _outdated):
    """Compares whole files, because Python cannot parse them."""
    folder = tree / "typescript/tests"
    support = tuple(file.read_text() for file in sorted(folder.glob("*.ts")) if not file.name.endswith(".test.ts"))
    pruned = {}
    for file in sorted(folder.glob("*.test.ts")):
        source = file.read_text()
        key = (support, source, files_read_by(source, tree))
        pruned[file] = None if key in seen else source
        seen.add(key)
    return pruned


def main(package, folder):
    prune = {"python": prune_python, "typescript": prune_typescript}[package]
    seen = set()
    prune(ROOT, seen, set())
    for release in reversed((HERE.parent / "releases.txt").read_text().split()):
        archive = HERE / f"{release}.tar.gz"
        # The first releases had no packages.
        if not archive.exists():
            continue
        tree = Path(folder) / release
        with tarfile.open(archive) as tar:
            tar.extractall(tree)
        pruned = prune(tree, seen, OUTDATED.get(release, set()))
        for file, source in pruned.items():
            if source is None:
                file.unlink()
            else:
                file.write_text(source)
        if any(pruned.values()):
            print(release)


if __name__ == "__main__":
    main(*sys.argv[1:])
