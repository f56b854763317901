"""A lease is held from its grant until it is lost or released, and is never held again.

Invariants:
- It counts as lost a margin before the time that the last confirmation proves. Each check reads the clock, so it is
  right even if no other thread has run since a pause.
- A loss stops the renewals, but only `release` frees the locks, because the work may still be running.
- In the child of a fork, it sends nothing, and touches no lock or event, which a thread of the parent may have held.
"""

from __future__ import annotations

import math
import os
import threading
import time
from types import TracebackType
from typing import final

from ._call import Call, clean_up
from ._clock import CLOCK_POLL, clock
from ._errors import LockLostError, QuorateError, log, make_error
from ._exchange import Cluster, Reply

# This lets the holder of a long lease notice a revocation soon.
RENEWAL_GAP_MAX = 10.0


def stop_margin(ttl: float) -> float:
    """Returns how long before the end of its lease the work is told to stop."""
    return min(ttl / 10, 1.0)


@final
class Lease:
    """A lock that this process holds, and that a daemon thread renews. `Client.lock` returns it.

    At the end of a `with` block, it is released. If it may have been lost by then, the block raises `LockLostError`,
    even if it has ended normally. A failed release is only logged, since the lock expires by itself.
    """

    def __init__(self, cluster: Cluster, names: str, ttl: float, grant: Reply) -> None:
        self._cluster = cluster
        self._names = names
        self._ttl = ttl
        self._token: int = grant.body["token"]
        self._id: str = grant.body["id"]
        self._pid = os.getpid()
        # It is re-entrant so that a signal handler may check the lease.
        self._lock = threading.RLock()
        self._ended = threading.Event()
        self._end: QuorateError | None = None
        self._renewal: Call | None = None
        self._is_released = False
        self._loss: QuorateError | None = None
        self._confirm(grant)
        threading.Thread(target=self._renew, name="quorate-renewal", daemon=True).start()

    @property
    def token(self) -> int:
        """The fencing token. Send it with each write that the lock protects."""
        return self._token

    @property
    def held(self) -> bool:
        """Becomes false before the lock can be lost, and stays false."""
        return self.remaining() > 0

    def remaining(self) -> float:
        """Returns for how many seconds the lock is held even if no further renewal succeeds."""
        if self._pid != os.getpid():
            return 0.0
        with self._lock:
            if self._end:
                return 0.0
            remaining = self._stop_at - clock.now()
            if remaining > 0:
                return remaining
            why = "no renewal was confirmed in time, because the cluster did not answer or this process was paused"
            trouble, cause = (self._renewal.trouble(), self._renewal.last_error) if self._renewal else ("", None)
            self._finish(self._loss_error("lock-not-confirmed", why + trouble, cause))
            return 0.0

    def check(self) -> None:
        """Raises `LockLostError` unless the lock is held.

        Its reason is lock-revoked, lease-ended, lock-not-confirmed or, in the child of a fork, lease-inherited.
        """
        if self._pid != os.getpid():
            raise self._loss_error("lease-inherited", f"it belongs to process {self._pid}, from which this one forked")
        if not self.held and self._end:
            raise _fresh(self._end)

    def wait_lost(self, timeout: float | None = None) -> bool:
        """Sleeps until the lock is not held, or for `timeout` seconds. Returns whether it is not held."""
        ends_at = math.inf if timeout is None else time.monotonic() + timeout
        while (remaining := self.remaining()) > 0:
            left = ends_at - time.monotonic()
            if left <= 0:
                return False
            self._ended.wait(min(remaining, left, CLOCK_POLL))
        return True

    def release(self) -> None:
        """Frees the lock. Raises `LockLostError` if it may have been lost before.

        After any other error, the lock expires by itself. Further calls send nothing.
        """
        if self._pid != os.getpid():
            self.check()
        with self._lock:
            is_first = not self._is_released
            if is_first:
                self._is_released = True
                self._loss = None if self.held else self._end
                self._finish(self._loss_error("lease-ended", "it was released"))
        try:
            if is_first:
                reply, is_settled = clean_up(self._cluster, "release", {"id": self._id}, f"Releasing {self._names}")
                # If another copy may have released the lease, false proves nothing.
                if not self._loss and not reply.body["released"] and is_settled:
                    self._loss = self._loss_error("lease-ended", "its lease had ended before the release")
        except QuorateError:
            if not self._loss:
                raise
        if self._loss:
            raise _fresh(self._loss)

    def __enter__(self) -> Lease:
        return self

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, traceback: TracebackType | None
    ) -> None:
        try:
            self.release()
        except LockLostError as loss:
            if error is None:
                raise
            # KeyboardInterrupt and SystemExit must go on, and `check` has said it already.
            if isinstance(error, Exception) and error.args != loss.args:
                raise loss from error
        except QuorateError as failure:
            log.warning("%s", failure)

    def __repr__(self) -> str:
        return f"<quorate.Lease of {self._names} with the fencing token {self._token}>"

    def _renew(self) -> None:
        while self.held:
            early = self._renew_at - clock.now()
            if early > 0:
                self._ended.wait(min(early, CLOCK_POLL))
                continue
            subject = f"Renewing {self._names}"
            self._renewal = Call(self._cluster, "extend", {"id": self._id}, subject, persists_while=lambda: self.held)
            try:
                grant = self._renewal.run()
            except QuorateError as error:
                self._finish(error)
                return
            with self._lock:
                if self.held:
                    self._confirm(grant)

    def _confirm(self, grant: Reply) -> None:
        self._stop_at = grant.valid_until - stop_margin(self._ttl)
        # Most of the TTL is left for finding a node that answers, and for an election.
        self._renew_at = min(grant.valid_until - self._ttl * 3 / 4, clock.now() + RENEWAL_GAP_MAX)
        self._renewal = None

    def _finish(self, end: QuorateError) -> None:
        with self._lock:
            if not self._end:
                self._end = end
                self._ended.set()

    def _loss_error(self, reason: str, why: str, cause: BaseException | None = None) -> QuorateError:
        return make_error("LOCK_LOST", reason, f"The lock {self._names} is not held any more: {why}.", cause)


def _fresh(error: QuorateError) -> QuorateError:
    """Copies an error, because raising one object in several places would mix their tracebacks."""
    return make_error(error.code, error.reason, error.message, error.__cause__)
