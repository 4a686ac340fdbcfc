"""How ./dev bench report turns saved results into the page, the chart and the README's figures."""

import json
import pathlib
import tempfile
import unittest
from unittest import mock
from xml.etree import ElementTree

import check_links
import check_wording
from benchmarks import bar_chart, bench, report_page
from benchmarks.raw_results import Results, UnusableResults
from benchmarks.speed_targets import TARGETS
from building import cmake_build
from common.core import ROOT

PAGE = "docs/reference/benchmarks.md"
README = f"before\n{report_page.BEGIN}\nstale\n{report_page.END}\nafter\n"
SETUP = {"version": "kvstore 9.9.9 (git abc, Clang)", "sha256": "1", "build": "a debug build", "machine": "A CPU",
         "cores": 2, "rounds": 3, "seconds": 1.5}  # fmt: skip


def sample(**figures):
    return dict.fromkeys(("rate", "cpu", "bytes", "mean", "max", "p50", "p95", "p99"), 1) | figures


def section(loads=(), **more):
    names = ["leased-get", *(target.load for targets in TARGETS.values() for target in targets)]
    for workloads, stores in (
        ([*report_page.REDIS, "memory"], ("kvstore", "Redis", "Valkey")),
        (report_page.ETCD, ("kvstore", "etcd")),
        (report_page.SHARDS, (1, 16, 256)),
    ):
        names += [f"{workload}/{store}" for workload in workloads for store in stores]
    loads = {name: [sample()] for name in names} | dict(loads)
    return {"setup": SETUP, "date": "2027-01-01", "busy_cores": 0, "loads": loads} | more


def render(loads=(), readme=README, **more):
    return report_page.files(Results({"all": section(loads, **more)}), readme)


class Page(unittest.TestCase):
    def test_each_ratio_compares_the_median_with_the_peer_that_is_best_at_that_figure(self):
        files = render({
            "set-16/kvstore": [sample(rate=rate, cpu=2) for rate in (9000, 1000, 3000)],
            "set-16/Redis": [sample(rate=2000, cpu=5)],
            "set-16/Valkey": [sample(rate=4000, cpu=8, p99=2.54)],
        })  # fmt: skip
        self.assertIn("| SET, pipeline 16 | 3,000 (1) | 2,000 (1) | 4,000 (2.5) | **0.75** | 2.50 |", files[PAGE])
        self.assertIn("| 3,000/s | Valkey: 4,000/s |", files["README.md"])
        self.assertIn("0.75×", files["docs/reference/benchmarks.svg"])
        self.assertIn("at most by 267%", files[PAGE])

    def test_rate_and_latency_are_judged_separately_and_before_rounding(self):
        for figures, result in (
            (sample(rate=80_000, p95=2.5), "80,000/s met; 2.5 ms **missed**"),
            (sample(rate=79_999, p95=1.5), "80,000/s **missed**; 1.5 ms met"),
        ):
            self.assertIn(f"| 80,000/s; p95 2 ms | {result} |", render({"1kb-set": [figures]})[PAGE])

    def test_the_summary_counts_the_verdicts_of_the_tables(self):
        page = render()[PAGE]
        met = page.count(" met |") + page.count(" met;")
        self.assertIn(f"meets {met} of its promised figures here, and misses {page.count('**missed**')}.", page)

    def test_targets_keep_all_their_digits(self):
        for target in ("p50 84 ns; p95 1.667 µs", "1,335,051/s", "mean 0.08985 ms"):
            self.assertIn(target, render()[PAGE])

    def test_shards_cost_a_multiple_of_one_shard(self):
        files = render({f"shards-get/{shards}": [sample(cpu=cpu)] for shards, cpu in ((1, 2), (16, 7), (256, 240))})
        self.assertIn("| 2 µs | 3.5× | 120× |", files[PAGE])
        self.assertIn("read needs 3.5 times", " ".join(files["README.md"].split()))

    def test_both_pages_name_the_build_and_warn_of_a_busy_machine(self):
        for name in (PAGE, "README.md"):
            self.assertIn("kvstore 9.9.9 (git abc), a debug build.", render()[name])
            self.assertNotIn("Do not rely", render()[name])
            self.assertIn("Do not rely", render(busy_cores=1)[name])

    def test_only_the_marked_part_of_the_readme_changes(self):
        readme = render()["README.md"]
        self.assertRegex(readme, rf"(?s)\Abefore\n{report_page.BEGIN}\n.*\n{report_page.END}\nafter\n\Z")
        self.assertNotIn("stale", readme)
        self.assertEqual(readme, render(readme=readme)["README.md"])
        for broken in ("", report_page.BEGIN, report_page.END + report_page.BEGIN):
            self.assertRaises(report_page.MissingMarkers, render, readme=broken)

    def test_the_next_run_writes_pages_that_pass_the_checks_of_the_manual(self):
        files = render(readme=(ROOT / "README.md").read_text())
        links = {target for _, target in check_links.links_of(PAGE, files[PAGE])} - set(files)
        self.assertEqual({None}, set(map(check_links.problem_of, links)))
        self.assertEqual([], list(check_wording.problems_of(PAGE, files[PAGE])))

    def test_bars_are_proportional_and_a_loss_has_another_color(self):
        chart = ElementTree.fromstring(bar_chart.ratio_chart("a & b", {"<group>": {"slow": 0.5, "fast": 2}}))
        _, slow, fast = chart.findall("{*}rect")
        self.assertEqual(4 * int(slow.get("width")), int(fast.get("width")))
        self.assertNotEqual(slow.get("fill"), fast.get("fill"))


class SavedResults(unittest.TestCase):
    def test_sections_of_different_programs_are_not_mixed(self):
        with self.assertRaisesRegex(UnusableResults, "'redis' and 'etcd' differ in sha256"):
            Results({"redis": section(), "etcd": section(setup=SETUP | {"sha256": "2"})})

    def test_a_missing_section_is_named_with_its_command(self):
        folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        (folder / "redis.json").write_text(json.dumps(section()))
        self.assertEqual(SETUP, Results.read(folder, ["redis"]).setup)
        self.assertRaisesRegex(UnusableResults, "./dev bench report etcd$", Results.read, folder, ["redis", "etcd"])


class Command(unittest.TestCase):
    def test_the_server_is_called_packaged_only_if_the_command_built_it(self):
        for variables, flags, builds in (({}, [], True), ({"KVSTORE_BIN": "x"}, [], False), ({}, ["--render"], False)):
            with (
                self.subTest(variables=variables, flags=flags),
                mock.patch.dict("os.environ", variables, clear=True),
                mock.patch.multiple(bench, load_generator=mock.DEFAULT, new_enough_go=mock.DEFAULT),
                mock.patch.object(bench, "run") as run,
                mock.patch.object(cmake_build, "build") as build,
            ):
                bench.bench("report", flags)
                self.assertEqual((builds, builds), (build.called, "the packaged server" in run.call_args.args[0]))


if __name__ == "__main__":
    unittest.main()
