# SPDX-License-Identifier: Apache-2.0
"""The check accepts items that have moved to another crate, and finds breaks planted in them."""

import subprocess
import tempfile
import unittest
from pathlib import Path

from check import findings

ITEMS = """
    #[derive(Clone)] pub struct Options { pub port: u16, pub name: String }
    impl Options { pub fn open(&self, _retries: u8) -> Mode { Mode::Fast } pub fn close(&self) {} }
    pub enum Mode { Fast, Safe }
    pub fn run() {}
"""


def write(folder, upper, lower):
    manifests = {"upper": '[dependencies]\nlower = { path = "../lower" }', "lower": ""}
    for name, source in {"upper": upper, "lower": lower}.items():
        (folder / name / "src").mkdir(parents=True, exist_ok=True)
        (folder / name / "Cargo.toml").write_text(f'[package]\nname = "{name}"\nversion = "0.1.0"\nedition = "2024"\n{manifests[name]}')
        (folder / name / "src/lib.rs").write_text(source)


class MovedItems(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.folder = Path(cls.enterClassContext(tempfile.TemporaryDirectory()))
        (cls.folder / "Cargo.toml").write_text('[workspace]\nresolver = "3"\nmembers = ["upper", "lower"]\n')
        write(cls.folder, f"pub mod disk {{ {ITEMS} }}", "")
        commit = "cargo generate-lockfile -q; git init -q; git add .; git -c user.name=a -c user.email=a@example.invalid commit -qm a"
        subprocess.run(["sh", "-ec", commit], cwd=cls.folder, check=True)

    def found(self, upper, lower):
        write(self.folder, upper, lower)
        return sorted(line.removeprefix("HEAD ") for line in set(findings(self.folder, ["HEAD"], self.folder, self.folder)))

    def test_moving_renaming_hiding_and_a_new_variant_pass(self):
        lower = ITEMS.replace("Options", "Settings").replace("Safe", "Safe, Slow") + "#[doc(hidden)] pub fn internal() {}"
        upper = "pub mod disk { pub use lower::*; #[doc(hidden)] pub type Options = lower::Settings; }"
        self.assertEqual(self.found(upper, lower.replace("pub fn run", "#[doc(hidden)] pub fn run")), [])

    def test_each_break_in_a_moved_and_hidden_module_is_found(self):
        lower = ITEMS
        for old, new in [("pub fn run() {}", ""), ("pub fn close(&self) {}", ""), (", Safe", ""), ("#[derive(Clone)]", ""),
                         ("pub name", "pub title"), ("u16", "u32"), ("_retries: u8", "_retries: Mode")]:
            lower = lower.replace(old, new)
        found = self.found("#[doc(hidden)] pub use lower::disk;", f"#[doc(hidden)] pub mod disk {{ {lower} }}")
        expected = [("constructible_struct_adds_field", "title"), ("derive_trait_impl_removed", "Clone"), ("enum_variant_missing", "Safe"),
                    ("function_missing", "upper::disk::run"), ("inherent_method_missing", "close"), ("struct_pub_field_missing", "name"),
                    ("type_changed", "Options::open"), ("type_changed", "Options::port")]
        self.assertEqual([line.partition(":")[0] for line in found], [lint for lint, _ in expected], found)
        for line, (_, subject) in zip(found, expected, strict=True):
            self.assertIn(subject, line)

    def test_a_new_documented_item_is_found_once(self):
        lower = ITEMS + "pub struct Extra { pub field: u8 } impl Options { pub fn reopen(&self) {} }"
        self.assertEqual(self.found("pub use lower as disk;", lower), ["new_item: lower::Extra", "new_item: lower::Options::reopen"])


if __name__ == "__main__":
    unittest.main()
