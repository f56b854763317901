"""Turns a request for locks into a lease, or withdraws it."""

from __future__ import annotations

import secrets
import time
from typing import Any

from ._call import ANSWER_TIME, BACKOFF_MAX, BACKOFF_MIN, Call, clean_up
from ._clock import clock
from ._errors import LockLostError, QuorateError, log
from ._exchange import Cluster, Reply
from ._lease import Lease, stop_margin

# How long after the end of a wait a node may take to reply.
GRACE_TIME = 2.0
# How often a new lease is extended because it has less than half of its time left.
REFRESHES_MAX = 2


class Claim:
    def __init__(self, cluster: Cluster, fields: dict[str, Any], timeout: float) -> None:
        self._cluster = cluster
        self._fields = fields
        self._names = ", ".join(fields["lock"])
        self._subject = f"Acquiring {self._names}"
        self._ttl: float = fields["ttlMs"] / 1000
        self._wait_until = time.monotonic() + timeout
        self._ends_at = self._wait_until + (GRACE_TIME if timeout > 0 else ANSWER_TIME)

    def acquire(self) -> Lease:
        backoff = BACKOFF_MIN
        while True:
            fields = {**self._fields, "requestId": secrets.token_hex(16)}
            wait = Call(
                self._cluster, "acquire", fields, self._subject, wait_until=self._wait_until, ends_at=self._ends_at
            )
            grant = None
            try:
                grant = wait.run()
                return Lease(self._cluster, self._names, self._ttl, self._refresh(grant))
            except LockLostError as error:
                # The request has ended before its lease could be used, for example while this process was paused.
                if error.reason != "lease-ended":
                    self._withdraw(fields)
            except QuorateError:
                if grant or not wait.is_settled:
                    self._withdraw(fields)
                raise
            except BaseException:
                self._withdraw(fields)
                raise
            time.sleep(backoff)
            backoff = min(2 * backoff, BACKOFF_MAX)

    def _refresh(self, grant: Reply) -> Reply:
        """Returns a grant with enough time left for work."""
        for _ in range(REFRESHES_MAX):
            if grant.valid_until - clock.now() >= self._ttl / 2:
                return grant
            ends_at = max(self._ends_at, time.monotonic() + GRACE_TIME)
            grant = Call(self._cluster, "extend", {"id": grant.body["id"]}, self._subject, ends_at=ends_at).run()
        if grant.valid_until - stop_margin(self._ttl) <= clock.now():
            why = f"the replies of the cluster take longer than the TTL of {self._ttl} s. Raise the TTL."
            raise QuorateError("DEADLINE", "lock-unanswered", f"{self._subject}: {why}")
        return grant

    def _withdraw(self, fields: dict[str, Any]) -> None:
        """Ends the request wherever it is. Closing its connections is not enough, because a proxy may hide that."""
        key = {name: fields[name] for name in ("lock", "owner", "requestId")}
        try:
            clean_up(self._cluster, "withdraw", key, f"Withdrawing the request for {self._names}")
        except QuorateError as error:
            log.warning("%s", error)
