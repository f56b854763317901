"""The clock that measures leases."""

from __future__ import annotations

import sys
import time
from collections.abc import Callable

# How far the wall clock may fall behind before it counts as set back. All times in this package are in seconds.
WALL_JITTER = 0.01
# The longest sleep of a thread that watches a lease. Timeouts stand still while the machine is suspended.
CLOCK_POLL = 0.25


class LeaseClock:
    """Counts time as soon as the monotonic clock or the wall clock has counted it.

    The first may stand still while the machine is suspended, and the second can be set back, so neither alone may
    measure a lease.
    """

    def __init__(self, monotonic: Callable[[], float], wall: Callable[[], float]) -> None:
        self._monotonic = monotonic
        self._wall = wall
        # The wall clock minus the monotonic clock, and the time that only the wall clock has counted. The pair is
        # replaced as a whole, so it needs no lock, which a fork or a signal handler could find taken.
        self._state = (wall() - monotonic(), 0.0)

    def now(self) -> float:
        """Returns a reading. Only the differences between readings have a meaning."""
        offset, skipped = self._state
        # With only one monotonic reading, a pause between the readings would look like a jump of the wall clock.
        before, wall, after = self._monotonic(), self._wall(), self._monotonic()
        ahead = wall - after - offset
        if ahead > 0:
            skipped += ahead
            self._state = (offset + ahead, skipped)
        elif wall - before < offset - WALL_JITTER:
            self._state = (wall - before, skipped)
        return after + skipped


def _uptime() -> float:
    if sys.platform == "linux":
        return time.clock_gettime(time.CLOCK_BOOTTIME)
    return time.monotonic()


clock = LeaseClock(_uptime, time.time)
