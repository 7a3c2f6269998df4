"""The check of the Rust API fails on planted breaks, in a repository with one small crate."""

import os
import shutil
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

SCRIPTS = Path(__file__).resolve().parents[1]
RELEASED = """
mod inner { pub fn run() {} } pub use inner::*; pub struct Options { pub a: u8 } pub enum Step { One }
const COUNT: usize = 12;
pub const ALL: [&str; COUNT] = [""; COUNT];
pub static FIRST: Option<Step> = None;
pub type Check = fn(i8) -> bool;
impl Options { pub const LIMIT: u32 = 7; }
#[non_exhaustive] pub enum Open { A }
pub trait Sized32 { const BITS: i16; }
"""


class RustApi(unittest.TestCase):
    def setUp(self):
        self.root = Path(self.enterContext(tempfile.TemporaryDirectory()))
        shutil.copytree(SCRIPTS / "compatibility", self.root / "scripts/compatibility")
        self.lists = self.root / "tests/compatibility"
        self.lists.mkdir(parents=True)
        for name in ("releases", "rust-paths", "rust-members", "rust-exhaustive-types", "rust-additions", "rust-constants"):
            (self.lists / f"{name}.txt").touch()
        self.assertEqual(self.problems(RELEASED), "")
        git = ["git", "-c", "user.name=test", "-c", "user.email=test@example.org", "-c", "commit.gpgsign=false"]
        for words in (["init"], ["add", "."], ["commit", "-m", "Release"]):
            subprocess.run([*git, *words], cwd=self.root, check=True, capture_output=True)

    def problems(self, source, update="1"):
        (self.root / "waggle_x.rs").write_text(source)
        subprocess.run([SCRIPTS / "rustdoc-json.sh", "--edition=2024", "waggle_x.rs"], cwd=self.root, check=True)
        command, env = [sys.executable, "scripts/compatibility/rust_api.py", "doc"], os.environ | {"UPDATE": update}
        done = subprocess.run(command, cwd=self.root, env=env, capture_output=True, text=True, check=False)
        self.assertEqual(bool(done.returncode), bool(done.stderr))
        return done.stderr

    def test_a_path_cannot_go_even_with_its_line(self):
        (self.lists / "rust-paths.txt").write_text("")
        self.assertIn("`waggle_x::run` is gone", self.problems(RELEASED.replace("run", "start")))

    def test_a_struct_cannot_grow_even_if_that_is_listed(self):
        (self.lists / "rust-additions.txt").write_text("waggle_x::Options::b\n")
        for field in ("pub b: u8", "b: u8"):
            self.assertIn("waggle_x::Options", self.problems(RELEASED.replace("a: u8", f"a: u8, {field}")))

    def test_an_enum_grows_only_by_a_listed_variant(self):
        grown = RELEASED.replace("One", "One, Two(u8)")
        self.assertIn("waggle_x::Step", self.problems(grown, update=""))
        (self.lists / "rust-additions.txt").write_text("waggle_x::Step::Two\n")
        self.assertEqual(self.problems(grown), "")

    def test_a_hidden_variant_still_breaks_a_match(self):
        self.assertIn("waggle_x::Step", self.problems(RELEASED.replace("One", "One, #[doc(hidden)] Two")))

    def test_a_new_export_must_be_hidden(self):
        for path, source in (
            ("New", RELEASED + " HIDDEN #[non_exhaustive] pub enum New { A }"),
            ("more::new", RELEASED + " HIDDEN pub mod more { pub fn new() {} }"),
            ("start", RELEASED.replace("pub fn run", "HIDDEN pub fn start() {} pub fn run")),
            ("Options::new", RELEASED + " impl Options { HIDDEN pub fn new() {} }"),
            ("Open::B", RELEASED.replace("{ A }", "{ A, HIDDEN B }")),
        ):
            self.assertIn(f"`waggle_x::{path}` is a new export", self.problems(source.replace("HIDDEN", "")))
            self.assertEqual(self.problems(source.replace("HIDDEN", "#[doc(hidden)]"), update=""), "")

    def test_a_released_item_cannot_be_hidden(self):
        for path, item in (("run", "pub fn run"), ("Options::LIMIT", "pub const LIMIT")):
            self.assertIn(f"`waggle_x::{path}` is gone", self.problems(RELEASED.replace(item, f"#[doc(hidden)] {item}")))

    def test_a_released_item_may_get_another_path_that_is_listed(self):
        renamed = RELEASED.replace("enum Open", "enum Extensible") + " pub use Extensible as Open;"
        self.assertIn("UPDATE=1", self.problems(renamed, update=""))
        self.assertEqual(self.problems(renamed), "")

    def test_a_constant_keeps_its_type(self):
        for old, new, line in (
            ("= 12", "= 13", "ALL: [&str; 12]"),
            ("Option<Step>", "Option<Options>", "FIRST: Option<Step>"),
            ("fn(i8)", "fn(i64)", "Check: fn(i8) -> bool"),
            ("LIMIT: u32", "LIMIT: u64", "Options::LIMIT: u32"),
            ("BITS: i16", "BITS: i32", "Sized32::BITS: i16"),
        ):
            self.assertIn(f"`waggle_x::{line}` is gone or has another type", self.problems(RELEASED.replace(old, new)))

    def test_a_constant_may_change_its_value_and_the_spelling_of_its_type(self):
        changed = RELEASED.replace("= 7", "= 8").replace("<Step>", "<crate::Step>").replace("&str; COUNT", "&'static str; 12")
        self.assertEqual(self.problems(changed, update=""), "")
