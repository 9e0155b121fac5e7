"""Merges the rustdoc JSON of several crates into one crate, `workspace`, with a public module for each.

usage: merge.py CRATE.json... >FILE

cargo-semver-checks sees one crate at a time, so an item that another crate defines and this one re-exports counts as
missing. In the merged crate it follows the re-export and checks the item under each of its paths.
"""

import gc
import json
import re
import sys
from collections.abc import Hashable
from pathlib import Path
from typing import Any

Json = dict[str, Any]

# The keys under which rustdoc writes an item id, or a list of them.
ID_KEYS = {"id", "items", "fields", "variants", "impls", "implementations", "tuple"}
GENERATED = re.compile(r"/postino-proto[-/][0-9a-f]+/out/")
# prost derives these only while every field has them.
CONDITIONAL_DERIVES = {"Copy", "Eq", "Hash"}
ROOT = 0
LOCAL = 0


def definition(summary: Json) -> Hashable:
    """Identifies an item across crates: the path where it is defined, and its kind."""
    return (*summary["path"], summary["kind"])


class Workspace:
    def __init__(self, crates: dict[str, Json]) -> None:
        self.crates = crates
        self.ids: dict[Hashable, int] = {}
        self.external: dict[str, int] = {}
        self.index: dict[int, Json] = {}
        self.paths: dict[int, Json] = {}
        self.defined = {
            definition(summary): (name, int(old))
            for name, crate in crates.items()
            for old, summary in crate["paths"].items()
            if summary["crate_id"] == LOCAL
        }

    def new_id(self, name: str, old: int) -> int:
        key: Hashable = (name, old)
        summary = self.crates[name]["paths"].get(str(old))
        if summary and summary["crate_id"] != LOCAL:
            key = self.defined.get(definition(summary), definition(summary))
        return self.ids.setdefault(key, len(self.ids) + 1)

    def new_crate_id(self, name: str, old: int) -> int:
        if old == LOCAL:
            return LOCAL
        other = self.crates[name]["external_crates"][str(old)]["name"]
        return self.external.setdefault(other, len(self.external) + 1)

    def renumber(self, name: str, value: Any, key: str = "") -> Any:
        if isinstance(value, dict):
            return {inner: self.renumber(name, one, inner) for inner, one in value.items()}
        if isinstance(value, list):
            return [self.renumber(name, one, key) for one in value]
        if isinstance(value, int) and key in ID_KEYS:
            return self.new_id(name, value)
        if key == "crate_id":
            return self.new_crate_id(name, value)
        return value

    def add(self, name: str) -> int:
        """Adds the items of a crate, and returns the id of its root module."""
        crate = self.crates[name]
        for table, merged in ((crate["index"], self.index), (crate["paths"], self.paths)):
            for old, entry in table.items():
                new = self.new_id(name, int(old))
                # The defining crate's entry replaces what other crates know of the item.
                if entry["crate_id"] == LOCAL or new not in merged:
                    merged[new] = self.renumber(name, entry)
        root = self.new_id(name, crate["root"])
        self.index[root]["inner"]["module"]["is_crate"] = False
        return root

    def check_reexports(self) -> None:
        """An unresolved re-export would go unchecked."""
        for item in self.index.values():
            target = item["inner"].get("use", {}).get("id")
            if item["visibility"] != "public" or target is None or target in self.index:
                continue
            if target not in self.paths or self.paths[target]["path"][0] in self.crates:
                raise SystemExit(f"cannot resolve the re-export of {item['inner']['use']['source']}")

    def merge(self) -> Json:
        modules = [self.add(name) for name in self.crates]
        self.check_reexports()
        inner = {"module": {"is_crate": True, "items": modules, "is_stripped": False}}
        self.index[ROOT] = self.index[modules[0]] | {"id": ROOT, "name": "workspace", "attrs": [], "inner": inner}
        self.paths[ROOT] = {"crate_id": LOCAL, "path": ["workspace"], "kind": "module"}
        external = {new: {"name": name, "html_root_url": None, "path": ""} for name, new in self.external.items()}
        merged = {"root": ROOT, "index": self.index, "paths": self.paths, "external_crates": external}
        return next(iter(self.crates.values())) | merged


def is_dropped(impl: Json, *, generated: bool) -> bool:
    """Blanket impls follow from the other impls, and are most of the file."""
    trait = impl["trait"]["path"].rpartition("::")[2] if impl["trait"] else None
    return impl["blanket_impl"] is not None or (generated and trait in CONDITIONAL_DERIVES)


def load(path: Path) -> Json:
    """Reads a crate, and allows its protobuf messages and enums to grow. tests/proto.sh checks how they do."""
    crate: Json = json.loads(path.read_bytes())
    index = crate["index"]
    dropped = set()
    for item in index.values():
        item.update(docs=None, links={})
        ((kind, inner),) = item["inner"].items()
        if kind not in ("struct", "enum", "union"):
            continue
        generated = bool(item["span"] and GENERATED.search(item["span"]["filename"]))
        if generated:
            item["attrs"].append("non_exhaustive")
        dropped |= {one for one in inner["impls"] if is_dropped(index[str(one)]["inner"]["impl"], generated=generated)}
        inner["impls"] = [one for one in inner["impls"] if one not in dropped]
    for item in index.values():
        if trait := item["inner"].get("trait"):
            trait["implementations"] = [one for one in trait["implementations"] if one not in dropped]
    crate["index"] = {old: item for old, item in index.items() if int(old) not in dropped}
    return crate


def main() -> None:
    files = sorted(map(Path, sys.argv[1:]))
    if not files:
        raise SystemExit(__doc__)
    # The collector would walk millions of objects again and again, and there are no cycles.
    gc.disable()
    print(json.dumps(Workspace({file.stem: load(file) for file in files}).merge()))


if __name__ == "__main__":
    main()
