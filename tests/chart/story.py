"""Runs the parts of `chart.sh --pods`. A part that fails does not keep the later ones from running."""

import traceback
from collections.abc import Callable
from dataclasses import dataclass, field

from scaling import Verdict, overall


@dataclass
class Story:
    """`report` gets the name and the traceback of each failed part, before the next one changes the cluster."""

    report: Callable[[str, str], None]
    verdicts: dict[str, Verdict] = field(default_factory=dict)

    def run(self, part: Callable[..., Verdict | None], *arguments: object) -> None:
        """A part fails by raising an exception. It passes if it returns nothing."""
        try:
            self.verdicts[part.__name__] = part(*arguments) or Verdict.PASS
        except Exception:
            self.verdicts[part.__name__] = Verdict.FAIL
            self.report(part.__name__, traceback.format_exc())

    def named(self, verdict: Verdict) -> list[str]:
        return [name for name, found in self.verdicts.items() if found is verdict]

    def exit_code(self) -> int:
        return overall([Verdict.PASS, *self.verdicts.values()]).value
