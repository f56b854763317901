"""A small client for Quorate: keys, watches and locks.

    async with Client(["ws://127.0.0.1:7401"], owner="billing") as client:
        await client.put("greeting", b"hello")
        async with await client.acquire("demo") as lock:  # try_acquire returns None if it is busy
            await client.put("report", b"done", lock=lock)  # fails if the lock is lost

Calls wait until the cluster answers: limit them with asyncio.wait_for. A pause or a blocked event
loop of more than `ttl_ms` ends the session. The client then opens a new one. Watches continue, and
waiters queue again. Held locks are lost: the next write and their release raise SESSION_ENDED.

If no node can be reached, the logger "quorate" says why. Calls raise CLOSED with these reasons if
waiting is useless: after an error of TLS, or a wrong address. For nodes with TLS, pass
`tls=ssl.create_default_context(cafile="certs/client/ca.crt")`, and a token as `credential`.

A client belongs to the process that has opened it. In a forked child, its calls raise CLOSED and its
locks are not held. The child opens a client of its own, in a new event loop (asyncio.run).

It needs the packages websockets and cbor2 (Debian: python3-websockets, python3-cbor2).
Numbers in brackets are sections of docs/low-level/wire-protocol.md.
"""

import asyncio
import itertools
import logging
import os
import platform
import random
import secrets
import ssl
import time
import weakref
from contextlib import contextmanager, suppress
from socket import socketpair

import websockets
from cbor2 import dumps, loads

HELLO, CALL, READ, WATCH, MORE, CANCEL = 0, 1, 2, 3, 4, 5  # items that clients send (3.2)
REPLY, ERROR, EVENT, WATCH_ENDED, ENDPOINTS, TIMELINE = 1, 2, 3, 4, 8, 10  # and nodes (3.3)
NONE, QUEUED, DELAYED, HELD, REVOKED = 0, 1, 2, 3, 4  # states of a claim (5)
FINAL = """TOO_LARGE BAD_COMMAND UNKNOWN_MACHINE DENIED WRONG_CLUSTER COMPACTED DISK_FULL
    MEMORY_FULL MACHINE_FAULT BURNT RELEASED SESSION_ENDED WRONG_GROUP""".split()  # (3.5)
DELAY_MS = 1_000  # the default lock delay (5)
PROOF_ID = 1  # of the first request on a connection
FORK_ADVICE = "After a fork, open a new Client in a new event loop, as asyncio.run makes one"

opened_clients = weakref.WeakSet()
loop_pids = weakref.WeakKeyDictionary()  # event loop -> the process that first ran a client in it


class QuorateError(Exception):
    """The arguments are the code, the message, and whether the log has settled the request.

    If not, or after SESSION_ENDED, a command may have been applied if a connection was lost.
    """


@contextmanager
def unless_session_ends():
    try:
        yield
    except QuorateError as error:
        if error.args[0] != "SESSION_ENDED":
            raise


def clocks():
    """Reads a clock that counts sleep, and one that also counts pauses of a virtual machine."""
    return time.clock_gettime(getattr(time, "CLOCK_BOOTTIME", time.CLOCK_MONOTONIC)), time.time()


def needs_operator(error):
    """Returns whether another attempt to connect would fail in the same way."""
    if isinstance(error, ssl.SSLError):  # a node that stops during the handshake causes these three
        return not isinstance(error, (ssl.SSLEOFError, ssl.SSLZeroReturnError, ssl.SSLSyscallError))
    # Version 14 of websockets has moved the HTTP status.
    status = getattr(getattr(error, "response", error), "status_code", 0)
    is_refusal = 400 <= status < 500 and status not in (408, 429)
    return is_refusal or isinstance(error, websockets.InvalidURI)


def unless_refused(result):
    if result[0] == 0:
        raise QuorateError(result[1], f"the store refused {result[2]}", True)
    return result


def disown_clients():
    for client in [*opened_clients]:
        client.notice_fork()


# A child that runs its parent's event loop would otherwise read the parent's answers.
os.register_at_fork(after_in_child=disown_clients)


class Client:
    def __init__(self, endpoints, cluster="", credential="", ttl_ms=10_000, owner=None, tls=None):
        """`owner` names this client in `quorate lock list`. The default is host:pid."""
        scheme = "wss" if tls else "ws"
        self.endpoints = [url if "://" in url else f"{scheme}://{url}" for url in endpoints]
        self.tls, self.warning = tls, ""
        self.failures = {}  # url -> error of each attempt to connect since the last success
        self.owner = owner
        self.pid, self.is_inherited = None, False  # of the process that has opened the client
        self.raw_socket = None  # of the last connection
        self.nodes, self.leader, self.timelines = {}, 0, {}
        self.hello, self.ttl_ms, self.revision = [HELLO, cluster, credential], ttl_ms, 0
        # Numbers continue across sessions, so a late command never concerns another claim.
        self.ids, self.claims, self.number = itertools.count(PROOF_ID + 1), itertools.count(1), 0
        self.session, self.is_proved, self.is_closing = 0, False, True
        self.open = {}  # id -> (function that returns the item to send, queue of answers)
        self.unknown = {}  # number -> task of each call whose outcome is not known
        self.turn = asyncio.Lock()  # held by the call that gets the next number
        self.locks = set()  # acquired, and neither released nor reported as lost
        self.outbox, self.tasks, self.why_closed = None, set(), "use the client in `async with`"

    async def __aenter__(self):
        self.refuse_if_inherited()
        # The child would share the parent's epoll instance, and lack the threads that resolve names.
        if loop_pids.setdefault(asyncio.get_running_loop(), os.getpid()) != os.getpid():
            raise QuorateError("CLOSED", f"this event loop is inherited. {FORK_ADVICE}", True)
        self.pid = os.getpid()
        # Not `random`: programs with equal seeds would share a session, and so their locks.
        nonce = 1 + secrets.randbelow(2**48 - 1)
        self.opening = CALL, 0, nonce, 0, "session", dumps([1, int(self.ttl_ms)])
        self.renewed, self.is_closing, self.why_closed = clocks(), False, ""
        self.loops = [self.start(self.connect())]
        opened_clients.add(self)
        try:
            self.use_session(*await self.ask(*self.opening))
        except BaseException:
            await self.__aexit__()
            raise
        self.loops.append(self.start(self.keep_alive()))
        return self

    async def __aexit__(self, *_):
        if self.notice_fork():
            return
        self.locks.clear()
        self.is_closing = True
        try:
            with suppress(asyncio.TimeoutError, QuorateError):  # the session expires, or has ended
                await asyncio.wait_for(self.apply("session", [3]), 2)
        finally:
            self.close("the client is closed")
        await asyncio.gather(*self.loops, return_exceptions=True)

    def close(self, why):
        self.why_closed = why
        self.fail(self.open, "CLOSED", why)
        self.end_session()
        for task in self.loops:
            task.cancel()

    def notice_fork(self):
        """Returns whether the client is inherited, and then closes it without sending anything.

        Calls check this too, because a server in C, such as uWSGI, forks without Python's hooks.
        """
        if self.pid not in (None, os.getpid()) and not self.is_inherited:
            self.is_inherited = self.is_closing = True
            # Closing the transport would end the parent's connection. So a dead socket replaces it.
            if self.raw_socket and self.raw_socket.fileno() >= 0:
                dead, peer = socketpair()
                with dead, peer:
                    os.dup2(dead.fileno(), self.raw_socket.fileno(), inheritable=False)
            with suppress(RuntimeError):  # the loop is closed, or its thread is gone: no task will run
                self.close(f"this client belongs to process {self.pid}. {FORK_ADVICE}")
        return self.is_inherited

    def refuse_if_inherited(self):
        if self.notice_fork():
            raise QuorateError("CLOSED", self.why_closed, True)

    def start(self, work):
        task = asyncio.create_task(work)
        self.tasks.add(task)
        task.add_done_callback(self.tasks.discard)
        return task

    def fail(self, ids, code, message):
        for id in [*ids]:
            self.open.pop(id)[1].put_nowait([ERROR, code, 2, False, message, 0])

    def use_session(self, revision, opened):
        """Takes the result of `opening`: the session that still lives, or else a new one."""
        if opened[0] != self.session:
            self.end_session()
            self.revision = revision  # lower than before, if the cluster was replaced
        (self.session, self.ttl_ms), self.is_proved = opened, True

    def end_session(self):
        if self.session:
            calls = [id for id, (item, _) in self.open.items() if item()[:2] == (CALL, self.session)]
            self.fail(calls, "SESSION_ENDED", "the session ended; the call may have been applied")
        self.session, self.is_proved = 0, False
        for lock in self.locks:
            lock.session = None

    async def connect(self):
        """Keeps one connection, if possible to the leader (3.5)."""
        options = {"subprotocols": ["quorate.v1"], "compression": None, "max_size": None}
        options |= {"open_timeout": 2, "ping_interval": 1, "ping_timeout": 3, "close_timeout": 1}
        options |= {"ssl": self.tls} if self.tls else {}
        pause = 0.01
        while not (self.notice_fork() or self.why_closed):
            began = time.monotonic()
            try:
                self.endpoints.append(self.endpoints.pop(0))
                url, self.leader = self.nodes.get(self.leader, self.endpoints[0]), 0
                async with websockets.connect(f"{url.rstrip('/')}/client", **options) as socket:
                    self.raw_socket = socket.transport.get_extra_info("socket")
                    await self.greet(socket)
                    self.failures, self.warning, url = {}, "", None
                    await self.prove(socket)
                    await self.exchange(socket)
            except websockets.ConnectionClosed as closed:
                if closed.rcvd and 4000 <= closed.rcvd.code <= 4004:  # another try now is useless (2.1)
                    self.fail(self.open, "CLOSED", closed.rcvd.reason)
                else:
                    self.note_failure(url, closed)
            except (OSError, EOFError, asyncio.TimeoutError, websockets.WebSocketException) as error:
                self.note_failure(url, error)
            except Exception as error:
                return self.close(f"cannot connect to {self.endpoints}: {error!r}")
            pause = 0.01 if time.monotonic() - began > 1 else min(2 * pause, 0.5)
            await asyncio.sleep(random.uniform(pause / 2, pause))

    def note_failure(self, url, error):
        """Says why no node can be reached, once each has been tried. `url` is None after a hello."""
        if url is None:
            return
        self.failures[url] = error.__cause__ if isinstance(error.__cause__, ssl.SSLError) else error
        if not all(url in self.failures for url in self.endpoints):
            return
        reasons = [f"{url}: {type(error).__name__} {error}" for url, error in self.failures.items()]
        message = f"cannot connect to {'; '.join(reasons)}. Check the addresses, and `tls`"
        if any(map(needs_operator, self.failures.values())):
            self.fail(self.open, "CLOSED", message)
            self.failures = {}  # a later call must not fail for errors that may be over
        elif message != self.warning:
            self.warning = message
            logging.getLogger("quorate").warning(message)

    async def greet(self, socket):
        await socket.send(dumps([1, self.hello]))
        self.receive(ENDPOINTS, loads(await socket.recv())[1][3])

    async def prove(self, socket):
        """Proves that the session is ours, in this cluster (3.4)."""
        self.is_proved, is_waiting = False, self.session != 0
        if is_waiting:
            await socket.send(dumps([1, [CALL, PROOF_ID, *self.opening[1:]]]))
        while is_waiting:
            for item in loads(await socket.recv())[1:]:
                self.receive(*item)
                if item[0] == REPLY:
                    self.use_session(item[2], loads(item[4]))
                if item[0] in (REPLY, ERROR):  # after an error, `renew` repeats the proof
                    is_waiting = False

    async def exchange(self, socket):
        """Sends all open requests again, and then new ones. One writer keeps their ids in order."""

        async def write(outbox):
            with suppress(websockets.ConnectionClosed):  # `recv` raises it, too
                while True:
                    await socket.send(await outbox.get())

        self.outbox = asyncio.Queue()
        writer = self.start(write(self.outbox))
        try:
            for id, (item, _) in self.open.items():
                self.send(id, *item())
            while True:
                for item in loads(await socket.recv())[1:]:
                    self.receive(*item)
        finally:
            self.outbox = None
            writer.cancel()

    def receive(self, tag, id=0, *fields):
        if tag == ENDPOINTS:
            self.nodes = dict(id)
            self.endpoints += [url for url in self.nodes.values() if url not in self.endpoints]
        elif tag == TIMELINE:
            if fields[1] < self.timelines.get(fields[0], 0):
                raise ConnectionError("this node has missed a failover")
            self.timelines[fields[0]] = fields[1]
        elif tag == WATCH_ENDED or (tag == ERROR and not fields[2] and fields[0] not in FINAL):
            self.leader = fields[-1] if tag == ERROR else 0
            raise ConnectionError("this node cannot answer now")
        elif tag in (REPLY, ERROR, EVENT) and id in self.open:
            item, answers = self.open[id] if tag == EVENT else self.open.pop(id)
            answers.put_nowait([tag, *fields])
            if tag == ERROR and fields[0] == "SESSION_ENDED" and item()[1] == self.session:
                self.end_session()

    def send(self, id, tag, *fields):
        if self.outbox:
            self.outbox.put_nowait(dumps([1, [tag, id, *fields]]))

    @contextmanager
    def request(self, item):
        """Sends `item()` on each connection. Yields its id and the queue of its answers."""
        self.refuse_if_inherited()
        first = item()
        if self.why_closed:
            raise QuorateError("CLOSED", self.why_closed, True)
        if first[0] == CALL and first != self.opening and first[1] != (self.session or None):
            raise QuorateError("SESSION_ENDED", "the session ended before the call was sent", True)
        if len(first[-1]) > (8 << 20) - 1024:  # each node would close the connection (2.1)
            raise QuorateError("TOO_LARGE", "a request must be smaller than 8 MiB", True)
        id, answers = next(self.ids), asyncio.Queue()
        self.send(id, *first)
        self.open[id] = item, answers
        try:
            yield id, answers
        finally:
            if self.open.pop(id, None) and first[0] == WATCH:
                self.send(id, CANCEL)

    async def answer(self, answers):
        """Returns the next answer: its revision and its bytes."""
        tag, *fields = await answers.get()
        if tag == ERROR:
            raise QuorateError(fields[0], fields[3], fields[2])
        self.revision = max(self.revision, fields[0])
        return fields[0], fields[-1]

    async def ask(self, *item):
        """Sends a request until it is answered. Returns the revision and the result."""
        with self.request(lambda: item) as (_, answers):
            revision, result = await self.answer(answers)
            return revision, loads(result)

    async def events(self, machine, request):
        """Yields events. `request()` asks a node for all events after the last one (3.2)."""
        item = lambda: (WATCH, self.revision, 1 << 20, machine, dumps(request()))
        with self.request(item) as (id, answers):
            while True:
                _, event = await self.answer(answers)
                yield loads(event)
                self.send(id, MORE, len(event) + 1)

    async def wait_for_room(self, limit):
        """The log keeps 1,000 results (3.4, rule 2). More urgent calls may use more of them."""
        while self.unknown and self.number - min(self.unknown) >= limit:
            await asyncio.wait([self.unknown[min(self.unknown)]])

    async def apply(self, machine, command):
        """Applies a command exactly once, even if the caller stops waiting for the result (3.4)."""
        self.refuse_if_inherited()
        session, encoded = self.session, dumps(command)
        await self.wait_for_room(990 if machine == "session" else 950)
        self.number = number = self.number + 1
        released = min(self.unknown, default=number) - 1
        request = self.start(self.ask(CALL, session, number, released, machine, encoded))
        self.unknown[number] = request
        request.add_done_callback(lambda _: self.unknown.pop(number))
        return (await asyncio.shield(request))[1]

    async def call(self, machine, command):
        self.refuse_if_inherited()
        held = [] if machine == "lock" else [*self.locks]
        async with self.turn:
            await self.wait_for_room(900)
            if not (self.session and self.is_confirmed(self.renewed)):
                await self.renew()  # (3.4, rule 10)
        # The caller may rely on its locks, so a new session must not hide their loss.
        if lost := {lock for lock in held if lock.session != self.session}:
            self.locks -= lost
            message = f"not sent: {[lock.name for lock in lost]} ended with the session; acquire again"
            raise QuorateError("SESSION_ENDED", message, True)
        return await self.apply(machine, command)

    async def renew(self):
        """Renews the session. If it has ended, opens a new one (3.4, rule 9)."""
        while True:
            self.refuse_if_inherited()
            if self.is_closing:
                raise QuorateError("CLOSED", "the client is not open", True)
            if not self.is_proved:
                self.use_session(*await self.ask(*self.opening))
            with unless_session_ends():
                sent = clocks()
                await self.apply("session", [2])
                self.renewed = sent
                return

    async def keep_alive(self):
        pause = self.ttl_ms / 3000
        while True:
            await asyncio.sleep(pause)
            try:
                await self.renew()
                locks = [*self.locks]
                for first in range(0, len(locks), 1000):
                    await self.confirm(locks[first : first + 1000])
                pause = self.ttl_ms / 3000
            except QuorateError:
                pause = min(0.5, self.ttl_ms / 10_000)  # for example, a disk is full (3.5)

    async def confirm(self, locks):
        with unless_session_ends():  # `is_held` then says so
            sent = clocks()
            _, _, statuses = await self.apply("lock", [4, [lock.claim for lock in locks]])
            for lock, status in zip(locks, statuses):
                lock.update(status, sent)

    def is_confirmed(self, sent):
        """Returns whether a session or lock, renewed by a request at `sent`, still exists."""
        passed = max(now - then for now, then in zip(clocks(), sent))
        return 1000 * passed < self.ttl_ms * 0.98 / 1.02 - 15

    async def put(self, key, value, lock=None):
        """Sets a key to bytes (4). With `lock`, only if the log says that it is still held."""
        command = [1, key, value, 0, 0]
        if lock:
            command = [6, [[6, lock.name, lock.token]], [command], []]
        result = unless_refused(await self.call("kv", command))
        if lock and not result[1]:
            raise QuorateError("LOCK_LOST", f"{key} was not written: {lock.name} is lost", True)

    async def get(self, key):
        """Returns the value, or None, and the revision that the answer reflects."""
        revision, result = await self.ask(READ, 0, 0, "kv", dumps([1, key, 0]))
        _, entry = unless_refused(result)
        return entry and entry[1], revision

    async def watch(self, key, after):
        """Yields revision and value, or None, of each change after a revision, exactly once."""
        async for kind, revision, *more in self.events("kv", lambda: [[1, key, ""], after, 0]):
            if kind == 3:
                raise QuorateError("COMPACTED", f"changes up to {revision} are gone", True)
            if revision > after:
                after = revision
                for _, entry, _, _ in more[0] if kind == 1 else []:
                    yield revision, entry and entry[1]

    async def try_acquire(self, name, delay_ms=DELAY_MS):
        """Returns the lock, or None if others hold it or wait for it, or its lock delay runs."""
        return await self.acquire(name, wait=False, delay_ms=delay_ms)

    async def acquire(self, name, wait=True, delay_ms=DELAY_MS):
        """Waits until a lock is granted (5).

        If the lock is lost without a release, it stays closed for the lock delay `delay_ms`. So
        writes that are on their way can arrive before the next holder begins.
        """
        if not (isinstance(delay_ms, int) and 0 <= delay_ms <= 60_000):
            raise ValueError(f"delay_ms is {delay_ms!r}, not a whole number from 0 to 60,000")
        while True:
            self.refuse_if_inherited()
            lock = Lock(self, name, wait, delay_ms)
            try:
                with unless_session_ends():  # the claim has ended, too, so a new one is safe
                    if not await asyncio.shield(lock.request):
                        return None
                    await lock.wait_for_grant()
                    self.refuse_if_inherited()
                    if lock.session != self.session:
                        continue
                    if lock.state != HELD or self.is_closing:
                        raise QuorateError("LOCK_LOST", f"the claim for {name} was removed", True)
                    self.locks.add(lock)
                    return lock
            except BaseException:
                self.start(lock.cancel())
                raise


class Lock:
    """A claim for one lock. Send `token` to the resource that the lock protects."""

    def __init__(self, client, name, wait, delay_ms):
        self.client, self.name, self.claim = client, name, next(client.claims)
        self.session, self.state, self.token, self.is_released = None, QUEUED, 0, False
        self.delay_ms, self.free_at = delay_ms, 0
        self.request = client.start(self.make_claim(wait))

    async def make_claim(self, wait):
        """Returns False if the lock is busy."""
        client, sent = self.client, clocks()
        wants = [[self.name, 0, 0, 0]]
        owner = f"{platform.node()}:{client.pid}" if client.owner is None else client.owner
        command = 1, self.claim, wants, wait, self.delay_ms, client.ttl_ms, owner.encode()
        kind, *result = await client.call("lock", command)
        if kind == 3:
            raise QuorateError("REFUSED", f"the lock service gave reason {result[0]}", True)
        if kind == 1:
            self.session = result[0]
            self.update(result[1], sent)
        return kind == 1

    def update(self, status, sent):
        if self.state != NONE:  # a late answer must not revive the claim
            self.state, self.token = status[1], status[2] or self.token
        if self.state == HELD:
            self.confirmed = sent

    async def wait_for_grant(self):
        client = self.client
        if self.state != HELD:
            async for _ in client.events("lock", lambda: [1, self.session, self.claim]):
                await self.confirm()  # an event alone proves nothing
                if self.state not in (QUEUED, DELAYED) or self.session != client.session:
                    break
        while self.state == HELD and not self.is_confirmed():  # the grant is from before a pause
            await client.renew()
            await self.confirm()

    async def confirm(self):
        await self.client.confirm([self])

    def is_confirmed(self):
        return all(map(self.client.is_confirmed, (self.confirmed, self.client.renewed)))

    def is_held(self):
        if self.client.notice_fork():
            return False
        is_ours = self in self.client.locks and self.session == self.client.session
        return is_ours and self.state in (HELD, REVOKED) and self.is_confirmed()

    async def release(self):
        """Releases the lock. If that fails or is cancelled, it continues in the background."""
        self.client.refuse_if_inherited()
        if self.is_released:
            return
        self.is_released = True
        if self.session == self.client.session and self.state != NONE and not self.is_held():
            self.free_at = time.monotonic() + self.delay_ms / 1000  # lost, but only here (5, step 5)
        self.client.locks.discard(self)
        try:
            await self.wait_for_delay()
            await self.client.call("lock", [2, self.claim])
        except BaseException:
            self.client.start(self.cancel())
            raise
        if self.session != self.client.session:
            raise QuorateError("SESSION_ENDED", f"{self.name} was lost before its release", True)

    async def wait_for_delay(self):
        if self.free_at:
            await asyncio.sleep(self.free_at - time.monotonic())

    async def cancel(self):
        await self.wait_for_delay()
        # The claim must not be made after it was cancelled.
        await asyncio.gather(self.request, return_exceptions=True)
        while not self.client.why_closed:
            with suppress(QuorateError):
                return await self.client.call("lock", [2, self.claim])
            await asyncio.sleep(0.5)

    async def __aenter__(self):
        return self

    async def __aexit__(self, _, error, __):
        try:
            await self.release()
        except QuorateError:
            if error is None:  # do not hide the error or the cancellation of the block
                raise
