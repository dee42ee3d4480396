"""Lints the files that were added after a commit, or the named files. Untracked files are new, and moved files are old.

Missing tools are installed when a file needs them: clang-tidy from Debian, and the others into build/lint/tools from
conda-forge and npm. build/lint/passed records the inputs that have passed. The last line counts linters.
"""

import argparse
import fcntl
import hashlib
import json
import os
import re
import shlex
import shutil
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from functools import cache
from pathlib import Path

LAST_OLD_COMMIT = "38a9a8c1"
HERE = Path(__file__).resolve().parent
ROOT = HERE.parent.parent
STATE = ROOT / "build/lint"
LANGUAGES = {".cpp": "C++", ".hpp": "C++", ".sh": "shell", ".py": "Python"}
LANGUAGES |= dict.fromkeys([".js", ".mjs", ".cjs"], "JavaScript")


def run(*command):
    """Returns the exit status of a command and both of its outputs."""
    done = subprocess.run(command, cwd=ROOT, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, check=False)
    return done.returncode, done.stdout.decode(errors="replace")


def output_of(*command):
    """Returns the standard output of a command that must succeed."""
    if shutil.which(command[0]) is None:
        sys.exit(f"{command[0]} is not in PATH, but the linter needs it. Install it, and run the linter again.")
    done = subprocess.run(command, cwd=ROOT, capture_output=True, text=True, check=False)
    if done.returncode != 0:
        sys.exit(f"{done.stdout}{done.stderr}The command `{shlex.join(map(str, command))}` has failed; see above.")
    return done.stdout


def prepare(commands):
    """Runs commands with the functions of cmake/prepare.sh."""
    if subprocess.call(["sh", "-c", f"root=$PWD && . cmake/prepare.sh && {commands}"], cwd=ROOT) != 0:
        sys.exit(1)


def git_paths(command, *options):
    return [path for path in output_of("git", command, "-z", *options).split("\0") if (ROOT / path).is_file()]


def new_files(commit):
    if run("git", "cat-file", "-e", f"{commit}^{{commit}}")[0] != 0:
        sys.exit(
            f"The commit {commit} is not in this checkout, but the linter needs it to tell new files from old ones. "
            "In a shallow clone, run `git fetch --unshallow`. Without the history, name the files to check."
        )
    # Without -l0, git stops looking for renames once too many files have changed.
    added = git_paths("diff", "--name-only", "--find-renames", "-l0", "--diff-filter=A", commit)
    return sorted(added + git_paths("ls-files", "--others", "--exclude-standard"))


@cache
def language_of(path):
    file = ROOT / path
    if file.suffix == "" and re.match(rb"#!.*\b(ba)?sh\b", file.read_bytes()):
        return "shell"
    return None if path.endswith(".min.js") else LANGUAGES.get(file.suffix)


@cache
def files_in(language):
    paths = git_paths("ls-files", "--cached", "--others", "--exclude-standard")
    return [path for path in paths if language_of(path) == language]


@cache
def digest_of(path):
    return hashlib.sha256((ROOT / path).read_bytes()).hexdigest()


class Linter:
    """A tool from conda-forge or npm. Versions are fixed, so that a new release cannot fail an unchanged checkout."""

    name: str
    language: str
    packages: tuple[str, ...]
    options: tuple[str, ...] = ()
    configuration: tuple[str, ...] = ()
    checks_tests = True

    def takes(self, path):
        return language_of(path) == self.language and (self.checks_tests or not path.startswith("tests/"))

    def set_up(self):
        self.home = STATE / "tools" / self.name
        self.home.parent.mkdir(parents=True, exist_ok=True)
        self.version = " ".join(self.packages)
        from_npm = self.language == "JavaScript"
        self.program = self.home / ("node_modules/.bin" if from_npm else "bin") / self.name
        installed = self.home / "installed"
        with self.home.with_suffix(".lock").open("w") as lock:
            fcntl.flock(lock, fcntl.LOCK_EX)  # the suite `lint` shares the tools, and may run at the same time
            if installed.exists() and installed.read_text() == self.version:
                return
            print(f"Installing {self.version}", flush=True)
            shutil.rmtree(self.home, ignore_errors=True)
            if from_npm:
                installer = "npm install --no-audit --no-fund --ignore-scripts"
            else:
                installer = "micromamba create --yes --no-env --override-channels --channel conda-forge"
            output_of(*installer.split(), "--prefix", self.home, *self.packages)
            installed.write_text(self.version)

    def inputs_of(self, path):
        """Returns all that the result for a file depends on. Scripts are few, so any of them counts as imported."""
        return [digest_of(each) for each in [path, *files_in(self.language)]]

    def findings_in(self, path):
        status, output = run(self.program, *self.options, path)
        return "" if status == 0 else output or f"{path}: {self.name} has ended with the status {status}\n"


class ShellCheck(Linter):
    name, language, packages = "shellcheck", "shell", ("shellcheck=0.11",)
    options = ("--external-sources", "--format=gcc")


class Ruff(Linter):
    name, language, packages = "ruff", "Python", ("ruff=0.16",)
    options = ("check", "--no-cache", "--output-format=concise", f"--config={HERE}/ruff.toml")
    configuration = ("ruff.toml",)


class Mypy(Linter):
    name, language, packages = "mypy", "Python", ("mypy=2.3",)
    options = ("--strict", "--follow-imports=silent", "--ignore-missing-imports", f"--cache-dir={os.devnull}")
    checks_tests = False


class ESLint(Linter):
    name, language, packages = "eslint", "JavaScript", ("eslint@10.18", "@eslint/js@10.0", "globals@17.16")
    configuration = ("eslint.config.mjs",)

    def set_up(self):
        super().set_up()
        self.options = ("--config", shutil.copy(HERE / "eslint.config.mjs", self.home))


class TypeScript(Linter):
    name, language, packages = "tsc", "JavaScript", ("typescript@7.1", "@types/node@26.6")
    checks_tests = False

    def set_up(self):
        super().set_up()
        options = "--allowJs --checkJs --noEmit --skipLibCheck --noImplicitAny false --pretty false --types node"
        self.options = (*options.split(), "--typeRoots", f"{self.home}/node_modules/@types")

    def findings_in(self, path):
        # tsc also reports on the files that this one imports, which may be old.
        about_others = rf"(?m)^(?!{re.escape(path)}\().*\(\d+,\d+\): error .*\n(?: .*\n)*"
        return re.sub(about_others, "", super().findings_in(path))


def includes_of(file):
    """Returns the files that a file includes in quotes. Their names are absolute, or begin at the top."""
    names = re.findall(r'(?m)^#include "(.+)"', file.read_text(errors="replace")) if file.exists() else []
    return [ROOT / name for name in names]


class ClangTidy(Linter):
    name, language = "clang-tidy", "C++"
    configuration = ("clang-tidy.yml",)

    def set_up(self):
        prepare("install_packages clang-tidy-22")
        database = ROOT / "build/dev/compile_commands.json"
        if not database.exists():
            prepare('install_packages "$test_packages" && configure dev')
        self.version = output_of("clang-tidy-22", "--version")
        # Clang would take the system's libstdc++, even if g++ is newer.
        self.gcc = Path(output_of("g++", "-print-libgcc-file-name").strip()).resolve().parent
        # The database has the generated files of a unity build instead of our sources, and has no headers.
        self.commands = {}
        for entry in json.loads(database.read_text()):
            unit = Path(entry["file"])
            for source in includes_of(unit) if unit.is_relative_to(database.parent) else [unit]:
                self.commands.setdefault(source, entry["command"])
        for source, command in list(self.commands.items()):
            for header in includes_of(source):
                self.commands.setdefault(header, command)

    def flags_of(self, path):
        file = ROOT / path
        nearest = max(self.commands, key=lambda known: len(os.path.commonpath([known, file])))
        # Precompiled headers are left out, because they may be stale or missing. Warnings are the compiler's job.
        words = shlex.split(self.commands[nearest].replace("-isystem ", "-isystem"))
        flags = [word for word in words if word.startswith(("-D", "-I", "-isystem", "-std="))]
        language = "-xc++-header" if path.endswith(".hpp") else "-xc++"
        return [*flags, f"-I{ROOT}", f"-I{ROOT}/include", f"--gcc-install-dir={self.gcc}", "-w", language]

    def inputs_of(self, path):
        flags = self.flags_of(path)
        status, rule = run("clang-scan-deps-22", "--", shutil.which("clang++-22"), *flags, "-c", path)
        if status != 0:  # clang-tidy will say why
            return [os.urandom(16).hex()]
        return flags + [digest_of(each) for each in shlex.split(rule.replace("\\\n", " "))[1:]]

    def findings_in(self, path):
        status, output = run(
            "clang-tidy-22", "--quiet", f"--config-file={HERE}/clang-tidy.yml", path, "--", *self.flags_of(path)
        )
        return "" if status == 0 else output or f"{path}: clang-tidy has ended with the status {status}\n"


def check(linter, path):
    """Returns "cached", "passed" or "failed", and prints the findings."""
    configuration = [digest_of(HERE / name) for name in ("run.py", *linter.configuration)]
    key = json.dumps([linter.name, linter.version, configuration, path, linter.inputs_of(path)])
    record = STATE / "passed" / hashlib.sha256(key.encode()).hexdigest()
    if record.exists():
        return "cached"
    if findings := linter.findings_in(path):
        print(findings, end="", flush=True)
        return "failed"
    record.parent.mkdir(parents=True, exist_ok=True)
    record.touch()
    return "passed"


def main():
    parser = argparse.ArgumentParser(prog="sh tests/lint/run.sh", description=__doc__)
    parser.add_argument("files", nargs="*", type=Path, metavar="FILE", help="check only these files, new or old")
    parser.add_argument("--since", default=LAST_OLD_COMMIT, metavar="COMMIT", help="default: %(default)s")
    parser.add_argument("--jobs", type=int, default=len(os.sched_getaffinity(0)), help="default: one for each CPU")
    arguments = parser.parse_args()
    if arguments.jobs < 1:
        parser.error(f"--jobs is {arguments.jobs}, but must be at least 1.")
    paths = [os.path.relpath(file.resolve(), ROOT) for file in arguments.files]
    for file, path in zip(arguments.files, paths, strict=True):
        if path.startswith("../") or not file.is_file() or language_of(path) is None:
            parser.error(f"{file} is no C++, shell, Python or JavaScript file of this checkout. Name only such files.")
    paths = paths or new_files(arguments.since)

    verdicts = []
    for linter in ShellCheck(), Ruff(), Mypy(), ESLint(), TypeScript(), ClangTidy():
        if files := [path for path in paths if linter.takes(path)]:
            linter.set_up()
            with ThreadPoolExecutor(arguments.jobs) as pool:
                results = list(pool.map(check, [linter] * len(files), files))
            failed, cached = results.count("failed"), results.count("cached")
            print(f"  {linter.name}: {len(files)} checked, {cached} from the cache, {failed} with findings", flush=True)
            verdicts.append(failed == 0)
    print(f"{verdicts.count(True)} passed, {verdicts.count(False)} failed, 0 skipped")
    return 0 if all(verdicts) else 1


if __name__ == "__main__":
    sys.exit(main())
