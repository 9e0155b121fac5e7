"""The images of a cluster: Postino's, and those of what every pod begins with and of CoreDNS, made of programs that are
there."""
import os
import shutil

import chart
import engine
import tutorial_page
from shell import run, write

# What holds a pod's namespaces.
PAUSE = "#include <unistd.h>\nint main(void) { for (;;) pause(); }\n"
# The image of the latest release.
RELEASED = "localhost/postino:released"


class Images:
    """Those that every node reads when it starts, as archives in `folder`. The store that they are built in is below
    `scratch`, too."""

    def __init__(self, scratch):
        self.scratch, self.folder = scratch, f"{scratch}/images"
        os.makedirs(self.folder, exist_ok=True)
        write(f"{scratch}/storage.conf", engine.STORAGE.format(scratch=scratch))
        self.environment = os.environ | {"CONTAINERS_STORAGE_CONF": f"{scratch}/storage.conf"}

    def build(self, tag, successor):
        """Postino's, the same with one more layer, and the others."""
        engine.image("--tool", "buildah", "--tag", tag, environment=self.environment)
        # The chart's default image, for the trial.
        defaults = chart.pods(chart.objects(chart.template(f"{chart.CHART}/values-trial.yaml")))
        images = {name.rpartition("-")[2]: pod["containers"][0]["image"] for name, pod in defaults}
        self.save(tag)
        for alias in (images["store"], tutorial_page.image()):
            run("buildah", "tag", tag, alias, env=self.environment)
            self.save(alias)
        if older := os.environ.get("POSTINO_OLDER_BUILD"):
            engine.image("--tool", "buildah", "--tag", RELEASED, environment=self.environment | {"POSTINO_BIN": older})
            self.save(RELEASED)
        if jaeger := os.environ.get("POSTINO_JAEGER"):
            self.build_of("jaeger", jaeger, images["jaeger"])
        engine.layer(f"{self.scratch}/layer", tag)
        self.build_from(f"{self.scratch}/layer", successor)
        write(f"{self.scratch}/pause.c", PAUSE)
        run("cc", "-static", "-Os", "-o", f"{self.scratch}/pause", f"{self.scratch}/pause.c")
        self.build_of("pause", f"{self.scratch}/pause")
        self.build_of("coredns", shutil.which("coredns"))

    def build_of(self, name, program, tag=None):
        """One with nothing else in it."""
        folder = f"{self.scratch}/{name}.context"
        write(f"{folder}/Containerfile", 'FROM scratch\nCOPY program /program\nENTRYPOINT ["/program"]\n')
        shutil.copy(program, f"{folder}/program")
        self.build_from(folder, tag or f"localhost/{name}:pods")

    def build_from(self, folder, tag):
        run("buildah", "build", "--tag", tag, folder, env=self.environment)
        self.save(tag)

    def save(self, tag):
        name = tag.replace("/", "-").replace(":", "-")
        run("buildah", "push", tag, f"docker-archive:{self.folder}/{name}.tar:{tag}", env=self.environment)
