"""The verdict of the scaling measurements."""

import unittest
from dataclasses import replace
from pathlib import Path

import chart
from scaling import BY_POD, STORES_TARGET, Point, Verdict, judge, median, overall, shares
from story import Story


def series(*rates: float) -> list[Point]:
    """With 1, 2 and 4 processes at their caps, on a machine that is half idle."""
    return [Point(processes, rate, idle=0.5, use=1) for processes, rate in zip((1, 2, 4), rates, strict=True)]


def changed(points: list[Point], index: int, **fields: float) -> list[Point]:
    return [replace(point, **fields) if number == index else point for number, point in enumerate(points)]


LINEAR, FLAT = series(100, 200, 400), series(88, 108, 117)


class Scaling(unittest.TestCase):
    def expect(self, points: list[Point], verdict: Verdict, reason: str) -> None:
        found, why = judge(points)
        self.assertEqual(found, verdict, why)
        self.assertIn(reason, why)

    def test_the_target_passes_and_less_fails(self) -> None:
        self.expect(series(100, 160, 320), Verdict.PASS, "0.80 of linear")
        self.expect(series(100, 200, 316), Verdict.FAIL, "0.79 of linear from 1 to 4")
        self.expect(FLAT, Verdict.FAIL, "0.33 of linear")

    def test_each_step_counts(self) -> None:
        self.expect(series(100, 120, 400), Verdict.FAIL, "0.60 of linear from 1 to 2")

    def test_growth_is_relative_to_the_first_size(self) -> None:
        self.expect([Point(3, 300, 0.5, 1), Point(9, 810, 0.5, 1)], Verdict.PASS, "0.90 of linear from 3 to 9")

    def test_stores_have_a_higher_target(self) -> None:
        for rate, verdict in ((810, Verdict.PASS), (800, Verdict.FAIL)):
            self.assertEqual(judge([Point(3, 300, 0.5, 1), Point(9, rate, 0.5, 1)], STORES_TARGET)[0], verdict)

    def test_a_full_machine_neither_passes_nor_fails(self) -> None:
        for points in (LINEAR, FLAT):
            for index in range(3):
                self.expect(changed(points, index, idle=0.1), Verdict.INCONCLUSIVE, "the machine was full")

    def test_a_load_below_the_first_cap_proves_nothing(self) -> None:
        self.expect(changed(LINEAR, 0, use=0.5), Verdict.INCONCLUSIVE, "the cap was not the limit")

    def test_added_processes_that_wait_are_a_failure(self) -> None:
        self.expect(changed(FLAT, 2, use=0.3), Verdict.FAIL, "of linear")

    def test_another_role_at_its_cap_proves_nothing(self) -> None:
        self.expect(changed(FLAT, 2, other_use=1), Verdict.INCONCLUSIVE, "another role")

    def test_no_mail_fails(self) -> None:
        self.expect(series(0, 0, 0), Verdict.FAIL, "no message")

    def test_one_size_proves_nothing(self) -> None:
        self.expect(LINEAR[:1], Verdict.INCONCLUSIVE, "no process was added")

    def test_all_series_must_pass(self) -> None:
        self.assertEqual(overall([Verdict.PASS, Verdict.PASS]), Verdict.PASS)
        self.assertEqual(overall([Verdict.PASS, Verdict.INCONCLUSIVE]), Verdict.INCONCLUSIVE)
        self.assertEqual(overall([Verdict.INCONCLUSIVE, Verdict.FAIL]), Verdict.FAIL)

    def test_one_stray_sample_decides_nothing(self) -> None:
        for rates, verdict in (((230, 400, 390), Verdict.PASS), ((230, 400, 240), Verdict.FAIL)):
            samples = [Point(4, rate, 0.5, 1) for rate in rates]
            self.expect([LINEAR[0], median(samples)], verdict, "from 1 to 4")

    def test_the_readme_s_annotation_gives_each_pod_the_same_share(self) -> None:
        ((key, value),) = BY_POD.items()
        self.assertIn(f"`{key}: {value}`", Path(chart.CHART, "README.md").read_text())
        service = chart.named(chart.rendered({"services": {"smtp": {"annotations": BY_POD}}}), "Service", "-smtp")
        pods = {"a": 2, "b": 1, "c": 1, "d": 0}
        self.assertEqual(shares(pods, service["metadata"]["annotations"]), ["a", "a", "b", "c"])
        self.assertEqual(shares(pods, {}), ["a", "b", "c"])


class Parts(unittest.TestCase):
    def test_the_others_run_after_a_failed_one_and_the_run_fails(self) -> None:
        def scale() -> Verdict:
            return Verdict.INCONCLUSIVE

        def resize() -> None:
            raise AssertionError("no replicas")

        def upgrade() -> None:
            pass

        reports: dict[str, str] = {}
        story, codes = Story(reports.__setitem__), []
        for part in (scale, resize, upgrade):
            story.run(part)
            codes.append(story.exit_code())
        self.assertEqual(codes, [3, 1, 1])
        self.assertEqual([story.named(verdict) for verdict in Verdict], [["upgrade"], ["resize"], ["scale"]])
        self.assertIn("no replicas", reports["resize"])
