"""The commands of the drive's timer, against real rclone with a local remote."""

import json
import shlex
import string
import subprocess

from support import DEPLOY, WAGGLE, Case, clean_environment, launcher, render_chart, run


class Drive(Case):
    def job(self, environment):
        """Runs the unit's commands as systemd would, and returns whether all succeeded."""
        for line in (DEPLOY / "systemd/waggle-drive@.service").read_text().splitlines():
            if line.startswith("ExecStart="):
                line = line.removeprefix("ExecStart=").replace("%i", "wiki").replace("%S", str(self.dir / "state"))
                words = shlex.split(line.replace("$IMPORT_ARGS", environment["IMPORT_ARGS"]))
                command = [str(WAGGLE) if word == "waggle" else string.Template(word).substitute(environment) for word in words]
                if subprocess.run(command, env=environment, stdin=subprocess.DEVNULL, capture_output=True, check=False).returncode:
                    return False
        return True

    def test_the_source_follows_the_drive_and_outlasts_a_failed_sync(self):
        server = self.enterContext(launcher.dev(WAGGLE))
        remote = self.dir / "remote"
        remote.mkdir()
        environment = clean_environment(self.dir) | {
            "WAGGLE_URL": server.mcp_url,
            "WAGGLE_KEY": server.api_key,
            "RCLONE_CONFIG_DRIVE_TYPE": "local",
            "DRIVE_FOLDER": f"drive:{remote}",
            "DRIVE_PROJECT": "handbook",
            "IMPORT_ARGS": "--include csv",
        }

        def pages():
            listed = run(WAGGLE, "source", "show", "wiki", "--project=handbook", "--json", env=environment)
            return [page["path"] for page in json.loads(listed)["pages"]]

        for name in ("leave", "parking", "pets"):
            (remote / f"{name}.md").write_text(f"Ask the office about {name}.")
        (remote / "rates.csv").write_text("Town,Rate\nOslo,90\n")
        self.assertTrue(self.job(environment))
        (remote / "leave.md").write_text("We have 28 days of leave.")
        (remote / "pets.md").rename(remote / "animals.md")
        (remote / "parking.md").unlink()
        self.assertTrue(self.job(environment))
        expected = ["animals.md", "leave.md", "rates.csv"]
        self.assertEqual(pages(), expected)
        self.assertIn("28 days", run(WAGGLE, "memory", "search", "days of leave", "--project=handbook", env=environment))

        # The copy lacks a page, so an import after the failed sync would remove that.
        (self.dir / "state/waggle-drive-wiki/files/rates.csv").unlink()
        (self.dir / "empty").mkdir()
        for folder in (f"drive:{self.dir}/gone", "", f"drive:{self.dir}/empty"):
            self.assertFalse(self.job(environment | {"DRIVE_FOLDER": folder}), folder)
            self.assertEqual(pages(), expected)

    def test_the_chart_has_no_default_folder_or_project(self):
        settings = ["drives.wiki.folder=drive:Wiki", "drives.wiki.project=handbook", "drives.wiki.envSecret=drive"]
        (job,) = (one for one in render_chart(*settings) if one["kind"] == "CronJob")
        pod = job["spec"]["jobTemplate"]["spec"]["template"]["spec"]
        self.assertEqual(pod["initContainers"][0]["args"], ["sync", "drive:Wiki", "/drive/files"])
        self.assertEqual(pod["containers"][0]["args"], ["import", "--documents", "--project=handbook", "--source=wiki", "/drive/files"])
        for missing in settings:
            with self.assertRaises(AssertionError):
                render_chart(*(one for one in settings if one != missing))
