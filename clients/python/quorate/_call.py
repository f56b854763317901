"""Gets one answer from the cluster, although nodes may be dead, frozen or behind a proxy.

Every request may be repeated, so a call sends copies of it side by side, each in its own thread:

1. The first copy goes to the node that has answered last.
2. If a copy fails, the next node gets one at once. Each node has its own backoff.
3. If a copy is slow, another node gets one too. The slow copy stays open, since it may still be the first to succeed.
4. A call that waits sends three copies within the life of one, each to another node than the last. If one of them
   goes to a frozen node, the other two still overlap. So the request never loses its place in the queue, even if a
   proxy cuts long requests.
5. The first success or final refusal ends the call, and closes the other copies.

clients/go/call.go does the same. Change both together.
"""

from __future__ import annotations

import math
import queue
import random
import threading
import time
from collections.abc import Callable
from dataclasses import dataclass
from typing import Any

from ._clock import CLOCK_POLL
from ._errors import QuorateError, log, make_error
from ._exchange import Cluster, Copy, Failure, Reply, is_transient

# How long a copy may take before another node gets one.
HEDGE_TIME = 0.25
# This exceeds the 5 s after which a node without a quorum replies.
ANSWER_TIME = 6.0
# The longest wait of one copy. Most proxies allow 30 s or more.
COPY_WAIT = 20.0
# How long a call expects a waiting copy to live, until it has seen one end.
FIRST_COPY_LIFE = 6.0
COPIES_PER_LIFE = 3
# How much earlier than the caller's deadline a node's timer may end the wait.
TIMER_SLACK = 0.01
# How long a caller waits for a release or a withdrawal. It then goes on in the background.
CLEAN_UP_TIME = 3.0
CLEAN_UP_BACKGROUND = 60.0

BACKOFF_MIN = 0.05
BACKOFF_MAX = 1.0
FIRST_WARNING = 5.0
NEXT_WARNING = 60.0

# The shared generator of `random` belongs to the program, which may have seeded it.
_jitter = random.SystemRandom()


@dataclass
class _NodeState:
    failure: Failure | None = None
    backoff: float = 0.0
    retry_at: float = -math.inf


class Call:
    """`wait_until` is when the wait in the node ends, and `ends_at` when the call gives up, by `time.monotonic`.

    `subject` names the call in messages. A call with `persists_while` repeats after every error but the end of the
    lease, until that function returns false.
    """

    def __init__(
        self,
        cluster: Cluster,
        operation: str,
        fields: dict[str, Any],
        subject: str,
        *,
        wait_until: float | None = None,
        ends_at: float = math.inf,
        persists_while: Callable[[], bool] | None = None,
    ) -> None:
        self._cluster = cluster
        self._operation = operation
        self._fields = fields
        self._subject = subject
        self._waits = wait_until is not None
        self._wait_until = -math.inf if wait_until is None else wait_until
        self._ends_at = ends_at
        self._persists_while = persists_while
        self._nodes = [_NodeState() for _ in cluster.nodes]
        self._open: list[Copy] = []  # oldest first
        self._ended: queue.SimpleQueue[tuple[Copy, Reply | Failure | Exception]] = queue.SimpleQueue()
        self._copy_life = FIRST_COPY_LIFE
        self._warn_at = time.monotonic() + FIRST_WARNING
        # A failed copy may have taken effect, or still may.
        self._has_lost_copy = False
        self.last_error: QuorateError | None = None

    @property
    def is_settled(self) -> bool:
        """Whether no copy can have had an effect, besides the one that has ended the call."""
        return not self._has_lost_copy and not self._open

    def run(self) -> Reply:
        try:
            while not self._persists_while or self._persists_while():
                now = time.monotonic()
                if now >= self._ends_at:
                    why = "the cluster has not answered in time"
                    raise self._fail("DEADLINE", "lock-unanswered", why, self.last_error)
                node, due_at = self._next_copy(now)
                if due_at <= now:
                    self._send(node)
                    continue
                try:
                    copy, result = self._ended.get(timeout=min(due_at - now, self._ends_at - now, CLOCK_POLL))
                except queue.Empty:
                    continue
                if reply := self._finish(copy, result):
                    return reply
            raise self._fail("ABORTED", None, "the lease has ended", self.last_error)
        finally:
            for copy in self._open:
                copy.abort()

    def trouble(self) -> str:
        """Returns the last failure of each node in parentheses, or nothing if no node was asked."""
        parts = [
            f"{self._cluster.nodes[index].url}: {failure.error.message if failure else 'no reply yet'}"
            for index, failure in enumerate(node.failure for node in self._nodes)
            if failure or self._open_at(index)
        ]
        return f" ({'; '.join(parts)})" if parts else ""

    def _next_copy(self, now: float) -> tuple[int, float]:
        """Returns the node that is due first. Among equals, it prefers the one with the lowest rank."""

        def due_at(node: int) -> float:
            after_newest = self._open[-1].sent_at + self._gap(node, now) if self._open else now
            return max(now, self._nodes[node].retry_at, after_newest)

        preferred, count = self._cluster.preferred, len(self._nodes)
        order = [(preferred + step) % count for step in range(count)]
        best = min(order, key=lambda node: (due_at(node), self._rank(node)))
        return best, due_at(best)

    def _rank(self, node: int) -> int:
        """Puts the node of the newest copy last, and orders the others by their open copies."""
        return len(self._open) if self._open and self._open[-1].node == node else self._open_at(node)

    def _gap(self, node: int, now: float) -> float:
        """Returns how long after the newest open copy the node may get one."""
        count, oldest = len(self._open), self._open[0].node
        are_all_at_another_node = self._open_at(oldest) == count and oldest != node
        if now >= self._wait_until:
            return HEDGE_TIME * count
        if count == 1 or are_all_at_another_node:
            return HEDGE_TIME
        return (self._copy_life if count == 2 else COPY_WAIT) / COPIES_PER_LIFE

    def _open_at(self, node: int) -> int:
        return sum(copy.node == node for copy in self._open)

    def _send(self, node: int) -> None:
        copy = Copy(self._cluster, node)
        wait = min(max(self._wait_until - copy.sent_at, 0), COPY_WAIT)
        fields = {**self._fields, "waitMs": int(wait * 1000)} if self._waits else self._fields

        def exchange() -> None:
            try:
                self._ended.put((copy, copy.exchange(self._operation, fields, wait + ANSWER_TIME)))
            except Exception as error:  # noqa: BLE001  The caller's thread raises it.
                self._ended.put((copy, error))

        self._open.append(copy)
        if not _start_thread(exchange):
            exchange()

    def _finish(self, copy: Copy, result: Reply | Failure | Exception) -> Reply | None:
        """Takes note of a copy that has ended. Returns None if the call goes on."""
        is_newest = copy is self._open[-1]
        self._open.remove(copy)
        if isinstance(result, Exception):
            raise result
        if isinstance(result, Reply):
            self._cluster.preferred = copy.node
            return result
        self._has_lost_copy |= not result.had_no_effect
        now = time.monotonic()
        if self._is_final(result.status, is_newest, now):
            self._cluster.preferred = copy.node
            raise result.error
        node = self._nodes[copy.node]
        life = now - copy.sent_at
        if life >= HEDGE_TIME:
            self._copy_life, node.backoff = life, 0.0
        else:
            node.backoff = min(2 * node.backoff + BACKOFF_MIN, BACKOFF_MAX)
            node.retry_at = now + _jitter.uniform(node.backoff / 2, node.backoff)
        if result.status == 409:
            node.failure = None
        else:
            node.failure, self.last_error = result, result.error
            self._check_outage(now)
        return None

    def _is_final(self, status: int, is_newest: bool, now: float) -> bool:
        if status == 409:
            return now + TIMER_SLACK >= self._wait_until
        if status == 410:
            # A newer copy knows better whether the request still waits.
            return is_newest or not self._waits
        return status != 0 and not is_transient(status) and not self._persists_while

    def _check_outage(self, now: float) -> None:
        """Ends the call if no node can be reached and one is misconfigured. Logs any other long outage."""
        failures = [node.failure for node in self._nodes if node.failure]
        if len(failures) < len(self._nodes):
            return
        misconfigured = [failure.error for failure in failures if failure.is_misconfigured]
        is_hopeless = not self._open and not self._persists_while and all(each.status == 0 for each in failures)
        if is_hopeless and misconfigured:
            why = "no node can be used, so check the endpoints and the TLS folder"
            raise self._fail("NO_REPLICA", None, why, misconfigured[-1])
        if now > self._warn_at:
            self._warn_at = now + NEXT_WARNING
            log.warning("%s: still trying%s.", self._subject, self.trouble())

    def _fail(self, code: str, reason: str | None, why: str, cause: QuorateError | None) -> QuorateError:
        return make_error(code, reason, f"{self._subject}: {why}{self.trouble()}.", cause)


def clean_up(cluster: Cluster, operation: str, fields: dict[str, Any], subject: str) -> tuple[Reply, bool]:
    """Makes a call that frees locks, and returns its reply and whether it is settled.

    If the cluster is slow, it raises an error, and keeps trying in the background.
    """

    def go_on() -> None:
        try:
            Call(cluster, operation, fields, subject, ends_at=time.monotonic() + CLEAN_UP_BACKGROUND).run()
        except QuorateError as error:
            log.warning("%s", error)

    call = Call(cluster, operation, fields, subject, ends_at=time.monotonic() + CLEAN_UP_TIME)
    try:
        return call.run(), call.is_settled
    except QuorateError as error:
        if error.reason == "lock-unanswered":
            _start_thread(go_on)
        raise


def _start_thread(target: Callable[[], None]) -> bool:
    """Returns false if Python starts no more threads, as in an `atexit` handler."""
    try:
        threading.Thread(target=target, name="quorate", daemon=True).start()
    except RuntimeError:
        return False
    return True
