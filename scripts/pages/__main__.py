"""Writes the generated pages of deploy/docs. tests/manual/test_reference_pages.py checks that they are current."""

import argparse
import shutil

from broker import fresh_directory
from harness import Cluster
from pages.generator import MANUAL, generate


def main() -> None:
    argparse.ArgumentParser(prog="scripts/reference-pages", description=__doc__).parse_args()
    with Cluster(fresh_directory("reference-pages")) as cluster:
        pages = generate(cluster)
        cluster.check()
    shutil.rmtree(cluster.directory)
    for name, text in pages.items():
        (MANUAL / name).write_text(text)


if __name__ == "__main__":
    main()
