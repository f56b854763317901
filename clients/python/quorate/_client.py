from __future__ import annotations

import math
import os
import socket
import time
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from typing import Any, final

from ._call import HEDGE_TIME, Call
from ._claim import Claim
from ._errors import bad_option
from ._exchange import Cluster
from ._lease import Lease


@dataclass(frozen=True)
class Holder:
    """The oldest holder of a lock, and its fencing token."""

    owner: str
    token: int


@final
class Client:
    """Threads may share a client, and the child of a fork may use it. It connects when it is first used.

    Args:
        endpoints: The addresses of the nodes, or of a load balancer: host:port, or a URL. Commas separate them in a
            string.
        tls: A folder with ca.crt and, for a client certificate, tls.crt and tls.key.
        token: A token whose --lock covers the locks.
    """

    def __init__(
        self, endpoints: str | Sequence[str], *, tls: str | os.PathLike[str] | None = None, token: str | None = None
    ) -> None:
        self._cluster = Cluster(endpoints.split(",") if isinstance(endpoints, str) else endpoints, tls, token)

    def lock(
        self,
        names: str | Sequence[str],
        *,
        ttl: float = 10,
        timeout: float | None = None,
        shared: bool = False,
        permits: tuple[int, int] | None = None,
        delay: float = 1,
        owner: str | None = None,
    ) -> Lease:
        """Waits for a lock, and renews it until it is released. Use the lease in a `with` statement.

        Args:
            names: A name, or up to 16 names that are granted together.
            ttl: For how many seconds the lock outlasts its last renewal: 0.1 to 86,400.
            timeout: For how many seconds to wait before raising `LockBusyError`. None sets no limit.
            shared: Lets others hold the lock too, if they also ask for a shared one.
            permits: `(2, 5)` takes two permits of a semaphore that has five.
            delay: For how many seconds nobody gets the lock after the lease has expired.
            owner: What listings and observers show as the holder. The default is host:pid.
        """
        fields: dict[str, Any] = {
            "lock": [names] if isinstance(names, str) else list(names),
            "ttlMs": _to_ms("ttl", ttl),
            "delayMs": _to_ms("delay", delay),
            "owner": f"{socket.gethostname()}:{os.getpid()}" if owner is None else owner,
        }
        if not all(isinstance(name, str) for name in fields["lock"]):
            raise bad_option(f"The name of a lock must be a string, unlike {names!r}.")
        if shared:
            fields["shared"] = shared
        if permits is not None:
            if not isinstance(permits, (tuple, list)) or len(permits) != 2:
                raise bad_option(f"permits must be a pair, such as (1, 5) for one permit of five, not {permits!r}.")
            fields["permits"] = {"take": permits[0], "of": permits[1]}
        wait = math.inf if timeout is None or timeout == math.inf else _to_ms("timeout", timeout) / 1000
        return Claim(self._cluster, fields, wait).acquire()

    def observe(self, name: str) -> Iterator[Holder | None]:
        """Yields the present holder of a lock, and again whenever the holder has changed. None means nobody.

        It may skip a holder that came and went quickly. It outlasts outages, and raises an error only if the cluster
        refuses the request.
        """
        known: int | None = None
        while True:
            started_at = time.monotonic()
            fields = {"lock": name, "knownToken": known or 0}
            wait_until = started_at if known is None else math.inf
            body = Call(self._cluster, "describe", fields, f"Observing {name}", wait_until=wait_until).run().body
            token: int = body["holderToken"]
            if token == known:
                # A cache that answers at once must not cause a busy loop.
                time.sleep(max(0, started_at + HEDGE_TIME - time.monotonic()))
                continue
            known = token
            owner = next((each["owner"] for each in body["holders"] if each["token"] == token), "")
            yield Holder(owner, token) if token else None

    def close(self) -> None:
        """Closes the idle connections. It ends no lease and no wait."""
        for node in self._cluster.nodes:
            node.close_idle()

    def __enter__(self) -> Client:
        return self

    def __exit__(self, *error: object) -> None:
        self.close()

    def __repr__(self) -> str:
        return f"<quorate.Client of {', '.join(node.url for node in self._cluster.nodes)}>"


def _to_ms(option: str, seconds: float) -> int:
    if not isinstance(seconds, (int, float)) or not 0 <= seconds < math.inf:
        raise bad_option(f"{option} must be a number of seconds, 0 or more, not {seconds!r}.")
    return round(seconds * 1000)
