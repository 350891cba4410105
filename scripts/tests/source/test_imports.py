"""What two folders of tests share is in the harness.

The release check relies on that: a change to one folder outdates the results of no other."""

import ast

import paths

PACKAGES = ["benchmarks", "harness", "pages", "tests"]


def imported_names(file):
    """The absolute names, each as a tuple of its parts."""
    package = file.relative_to(paths.SCRIPTS).parent.parts
    for statement in ast.walk(ast.parse(file.read_text())):
        if isinstance(statement, ast.Import):
            yield from (tuple(alias.name.split(".")) for alias in statement.names)
        elif isinstance(statement, ast.ImportFrom):
            base = package[: len(package) + 1 - statement.level] if statement.level else ()
            module = statement.module.split(".") if statement.module else []
            yield from ((*base, *module, alias.name) for alias in statement.names)


def test_a_folder_of_tests_is_imported_only_by_its_own_files():
    files = [file for package in PACKAGES for file in (paths.SCRIPTS / package).rglob("*.py")]
    imports = [(file, name) for file in files for name in imported_names(file) if name[0] == "tests"]
    assert imports
    foreign = [
        f"{file} imports {'.'.join(name)}"
        for file, name in imports
        if file.relative_to(paths.SCRIPTS).parts[:2] != name[:2]
    ]
    assert not foreign, "move what is shared into scripts/harness"
