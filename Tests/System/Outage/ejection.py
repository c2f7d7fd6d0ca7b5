"""A slow group that has never passed a test must not be ejected and admitted again in a loop."""

import pathlib
import sys
import time

from lab import Client, LabError, expect, isolate
from lab.engines import Rehearsal
from lab.service import Service
from lab.steps import Steps


class Untestable(Rehearsal):
    def install(self, cluster):
        _, python = super().install(cluster)
        engine = pathlib.Path(__file__).resolve().with_name("untestable_engine.py")
        return f'exec "{sys.executable}" "{engine}"', python


def main():
    with Service(Untestable(), "two mixed", spares=1) as service:
        service.start()
        Steps(service).perform("await-answer, wait 5")
        with Client(service.url, pause=1) as client:
            time.sleep(45)
        ejections = service.glm("events").stdout.count("gets no requests")
        if ejections > 2:
            raise LabError(f"the latest events have {ejections} ejections")
        expect("failed chats", client.errors(), [])
        expect("loads", len(service.loads()), 2)


if __name__ == "__main__":
    isolate()
    main()
