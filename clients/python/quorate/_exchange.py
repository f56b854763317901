"""Sends one copy of a request to one node, and classifies the result."""

from __future__ import annotations

import contextlib
import encodings.idna  # noqa: F401  A fork while a thread imports it for `socket` would block the child's import.
import http.client
import json
import os
import re
import socket
import ssl
import threading
import time
from collections import deque
from collections.abc import Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any
from urllib.parse import urlencode, urlsplit

from ._clock import clock
from ._errors import QuorateError, bad_option, make_error

CONNECT_TIME = 5.0
IDLE_TIME = 60.0
IDLE_CONNECTIONS_MAX = 8
BODY_BYTES_MAX = 1 << 20
# What some proxies reply when they give up on a request.
STATUS_CUT_BY_PROXY = 499

SCHEMES = {"http": "http", "ws": "http", "https": "https", "wss": "https"}
GRANT_FIELDS: dict[str, type] = {"id": str, "token": int, "validMs": int}
REPLY_FIELDS: dict[str, dict[str, type]] = {
    "acquire": GRANT_FIELDS,
    "extend": GRANT_FIELDS,
    "release": {"released": bool},
    "withdraw": {"withdrawn": bool},
    "describe": {"holderToken": int, "holders": list},
}
ERROR_FIELDS: dict[str, type] = {"code": str, "outcome": str, "message": str}


@dataclass
class Reply:
    body: dict[str, Any] = field(repr=False)
    # The time of the lease clock before the copy that got this reply was sent.
    sent_at: float

    @property
    def valid_until(self) -> float:
        return self.sent_at + float(self.body["validMs"]) / 1000


@dataclass
class Failure:
    error: QuorateError
    # That of a node's reply. It is 0 for all other failures, including the replies of proxies.
    status: int = 0
    # The copy has not taken effect, and never will.
    had_no_effect: bool = False
    # The endpoint will keep failing until a person corrects something.
    is_misconfigured: bool = False


def is_transient(status: int) -> bool:
    return status in (408, 429) or status >= STATUS_CUT_BY_PROXY


class Node:
    """An endpoint and its idle connections. `http.client` follows no redirect, and ignores `http_proxy`."""

    def __init__(self, endpoint: str, number: int, tls: ssl.SSLContext | None) -> None:
        endpoint = endpoint.strip()
        if "://" not in endpoint:
            endpoint = f"{'https' if tls else 'http'}://{endpoint}"
        # The message does not quote the endpoint, because it may contain a password.
        malformed = f"Endpoint {number} must be host:port, or a URL with http or https and without a user or a query."
        try:
            parts = urlsplit(endpoint)
            scheme = SCHEMES[parts.scheme]
            self._port = parts.port or (443 if scheme == "https" else 80)
            self._host = (parts.hostname or "").encode("idna").decode()
        except (KeyError, ValueError):
            raise bad_option(malformed) from None
        if not self._host or re.search(r"[@?#,\x00-\x20]", endpoint) or not parts.path.isascii():
            raise bad_option(malformed)
        if tls and scheme == "http":
            advice = "Use https, or leave out the scheme."
            raise bad_option(f"Endpoint {number} is not encrypted, although a TLS folder is given. {advice}")
        self.path = parts.path.rstrip("/")
        self.url = f"{scheme}://{parts.netloc}{self.path}"
        self._tls = tls or (ssl.create_default_context() if scheme == "https" else None)
        self._idle: deque[tuple[http.client.HTTPConnection, int, float]] = deque()

    def take(self) -> http.client.HTTPConnection:
        """Returns an open connection that nobody else uses."""
        with contextlib.suppress(IndexError):
            while True:
                connection, pid, idle_since = self._idle.pop()
                if pid == os.getpid() and clock.now() - idle_since < IDLE_TIME:
                    return connection
                # After a fork, this closes only the child's descriptor, and sends nothing.
                connection.close()
        if self._tls:
            connection = http.client.HTTPSConnection(self._host, self._port, timeout=CONNECT_TIME, context=self._tls)
        else:
            connection = http.client.HTTPConnection(self._host, self._port, timeout=CONNECT_TIME)
        try:
            connection.connect()
        except OSError:
            connection.close()
            raise
        return connection

    def give_back(self, connection: http.client.HTTPConnection) -> None:
        if len(self._idle) < IDLE_CONNECTIONS_MAX:
            self._idle.append((connection, os.getpid(), clock.now()))
        else:
            connection.close()

    def close_idle(self) -> None:
        with contextlib.suppress(IndexError):
            while True:
                self._idle.pop()[0].close()


class Cluster:
    """What all calls of a client share. It has no lock and no thread, so it keeps working after a fork."""

    def __init__(self, endpoints: Sequence[str], tls: str | os.PathLike[str] | None, token: str | None) -> None:
        if not endpoints:
            raise bad_option("endpoints is empty. List the addresses of the nodes.")
        self.headers = {"Content-Type": "application/json"}
        if token is not None:
            if not re.fullmatch(r"[!-~]+", token.strip()):
                raise bad_option("The token is blank or malformed. Pass what `quorate token add` has printed.")
            self.headers["Authorization"] = f"Bearer {token.strip()}"
        context = None if tls is None else _load_tls(Path(tls))
        self.nodes = [Node(endpoint, index + 1, context) for index, endpoint in enumerate(endpoints)]
        # The index of the node that has answered last.
        self.preferred = 0


def _load_tls(folder: Path) -> ssl.SSLContext:
    files = "ca.crt"
    try:
        context = ssl.create_default_context(cafile=folder / "ca.crt")
        files = "tls.crt and tls.key"
        if (folder / "tls.crt").exists() or (folder / "tls.key").exists():
            context.load_cert_chain(folder / "tls.crt", folder / "tls.key")
    except OSError as error:
        raise bad_option(f"The TLS folder {folder} cannot be used: {files}: {error}.") from error
    return context


class Copy:
    """One copy of a request. One thread runs `exchange`, and another may `abort` it."""

    def __init__(self, cluster: Cluster, node: int) -> None:
        self.node = node
        self.sent_at = time.monotonic()
        self._cluster = cluster
        self._lock = threading.Lock()
        self._is_aborted = False
        # A duplicate of the socket. `http.client` may close the original at any time, and its number be reused.
        self._handle: socket.socket | None = None

    def abort(self) -> None:
        with self._lock:
            self._is_aborted = True
            if self._handle:
                # This fails only if the connection has ended already.
                with contextlib.suppress(OSError):
                    self._handle.shutdown(socket.SHUT_RDWR)

    def exchange(self, operation: str, fields: dict[str, Any], timeout: float) -> Reply | Failure:
        sent_at = clock.now()
        node = self._cluster.nodes[self.node]
        path = f"{node.path}/v1/lock/{operation}"
        connection = None
        is_reusable = False
        try:
            connection = node.take()
            self._attach(connection.sock)
            connection.sock.settimeout(timeout)
            if operation == "describe":
                connection.request("GET", f"{path}?{urlencode(fields)}", headers=self._cluster.headers)
            else:
                connection.request("POST", path, json.dumps(fields).encode(), self._cluster.headers)
            with connection.getresponse() as response:
                body = response.read(BODY_BYTES_MAX)
                is_reusable = response.isclosed() and not response.will_close
            return _classify(operation, response.status, body, sent_at)
        except (OSError, http.client.HTTPException) as error:
            if not self._is_aborted:
                # The other connections to this node have probably ended too.
                node.close_idle()
            return _connection_failure(error, was_connected=connection is not None)
        finally:
            if self._detach() and is_reusable and connection:
                node.give_back(connection)
            elif connection:
                connection.close()

    def _attach(self, original: socket.socket) -> None:
        with self._lock:
            if self._is_aborted:
                raise ConnectionAbortedError
            self._handle = socket.fromfd(original.fileno(), original.family, original.type)

    def _detach(self) -> bool:
        """Returns whether the connection is intact."""
        with self._lock:
            if self._handle:
                self._handle.close()
                self._handle = None
            return not self._is_aborted


def _classify(operation: str, status: int, text: bytes, sent_at: float) -> Reply | Failure:
    try:
        body = json.loads(text)
    except ValueError:
        body = None
    if status == 200 and _has_fields(body, REPLY_FIELDS[operation]):
        return Reply(body, sent_at)
    if status >= 400 and _has_fields(body, ERROR_FIELDS):
        error = make_error(body["code"], body.get("reason"), body["message"])
        return Failure(error, status, had_no_effect=body["outcome"] == "not-applied")
    # The body stays out of the message, because a proxy may quote the request in it.
    message = f"the reply to {operation} has the status {status}, and is not from Quorate's lock API"
    return Failure(make_error("NO_REPLICA", None, message), is_misconfigured=status >= 300 and not is_transient(status))


def _has_fields(body: object, types: dict[str, type]) -> bool:
    return isinstance(body, dict) and all(isinstance(body.get(name), kind) for name, kind in types.items())


def _connection_failure(error: Exception, *, was_connected: bool) -> Failure:
    is_cut = isinstance(error, (ssl.SSLEOFError, ssl.SSLZeroReturnError, ssl.SSLSyscallError))
    is_tls = isinstance(error, ssl.SSLError) and not is_cut and error.reason != "UNEXPECTED_EOF_WHILE_READING"
    failure = make_error("NO_REPLICA", None, str(error) or type(error).__name__, error)
    return Failure(failure, had_no_effect=not was_connected, is_misconfigured=is_tls)
