"""A base for unittest: each test has a new cluster on loopback addresses, and starts its agents itself."""

import unittest

from .client import ask
from .cluster import Cluster
from .network import Loopback
from .webhooks import Receivers


class ClusterTest(unittest.TestCase):
    count = 4
    profile = "glm-5.1-w4a8-1p1d-32p-in64k-out1k-55.2ms-2026-12"  # It publishes both target times.

    def setUp(self):
        timing = {"backoff_initial": "500ms", "restart_budget": 2, "stable_view": "10m", "stop_grace": "2s"}
        self.cluster = cluster = self.enterContext(Cluster(Loopback(self.count), profile=self.profile, timing=timing))
        self.nodes, self.directory, self.glm, self.status = (cluster.nodes, cluster.directory, cluster.glm,
                                                             cluster.status)
        self.receivers = Receivers(cluster)

    def form(self, **settings):
        """Starts the agents that do not run, and waits until the cluster is ready."""
        self.cluster.settings |= settings
        self.cluster.start()
        self.wait_until_ready()

    def wait_until_ready(self):
        """No agent may have ended."""
        self.cluster.wait_until_ready()
        self.assertEqual(self.cluster.running(), self.nodes)

    def get(self, path):
        """What the HTTP port of the first node tells a client without a token."""
        status, text = ask(f"http://{self.nodes[0].address}:7601{path}")
        self.assertEqual(status, 200, text)
        return text
