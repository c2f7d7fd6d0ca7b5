"""Real agents on nodes of one machine, a client that checks answers, and faults. README.md explains the parts."""

from .client import Chat, Client, Question, ask, chat, request
from .cluster import Cluster, Node
from .commands import PROGRAM, ROOT, LabError, children, expect, output, parent, poll, run, wait_for, write
from .network import Loopback, Network, isolate
