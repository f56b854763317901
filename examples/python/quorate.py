"""A small client for Quorate: keys, watches and locks, in one session.

    async with Client(["ws://127.0.0.1:7401"]) as client:
        await client.put("greeting", b"hello")
        async with await client.acquire("demo") as lock:
            print(lock.token, lock.is_held())

It needs the packages websockets and cbor2 (Debian: python3-websockets, python3-cbor2).
Numbers in brackets are sections of docs/low-level/wire-protocol.md.
"""

import asyncio
import itertools
import random
import time
from contextlib import suppress

import websockets
from cbor2 import dumps, loads

HELLO, CALL, READ, WATCH, MORE, CANCEL = 0, 1, 2, 3, 4, 5  # items that clients send (3.2)
ERROR, WATCH_ENDED, ENDPOINTS = 2, 4, 8  # items that nodes send, besides replies and events (3.3)
QUEUED, DELAYED, HELD, REVOKED = 1, 2, 3, 4  # states of a claim (5)
FINAL = """TOO_LARGE BAD_COMMAND UNKNOWN_MACHINE DENIED WRONG_CLUSTER COMPACTED DISK_FULL
    MEMORY_FULL MACHINE_FAULT BURNT RELEASED SESSION_ENDED WRONG_GROUP""".split()  # (3.5)


class QuorateError(Exception):
    """The arguments are the code, the message, and whether the log has settled the request.

    If not, or after SESSION_ENDED, a command may have been applied if a connection was lost.
    """


def clocks():
    """Reads a clock that counts sleep, and one that also counts pauses of a virtual machine."""
    return time.clock_gettime(getattr(time, "CLOCK_BOOTTIME", time.CLOCK_MONOTONIC)), time.time()


class Client:
    def __init__(self, endpoints, cluster="", credential="", ttl_ms=10_000):
        self.endpoints, self.nodes, self.leader = list(endpoints), {}, 0
        self.hello, self.ttl_ms, self.revision = [HELLO, cluster, credential], ttl_ms, 0
        self.ids, self.claims, self.number = itertools.count(1), itertools.count(1), 0
        self.open = {}  # id -> (function that returns the item to send, queue of answers)
        self.unknown = {}  # number -> task of each call whose outcome is not known
        self.turn = asyncio.Lock()  # held by the call that gets the next number
        self.locks = set()  # acquired, and not released
        self.socket, self.tasks = None, set()

    async def __aenter__(self):
        self.start(self.connect())
        self.renewed, nonce = clocks(), random.randrange(1, 2**48)
        opening = self.ask(CALL, 0, nonce, 0, "session", dumps([1, self.ttl_ms]))
        _, (self.session, self.ttl_ms) = await opening
        self.start(self.keep_alive())
        return self

    async def __aexit__(self, *_):
        self.locks.clear()
        with suppress(asyncio.TimeoutError, QuorateError):  # the session expires, or has ended
            await asyncio.wait_for(self.call("session", [3]), 2)
        for task in self.tasks:
            task.cancel()

    def start(self, work):
        task = asyncio.create_task(work)
        self.tasks.add(task)
        task.add_done_callback(self.tasks.discard)
        return task

    async def connect(self):
        """Keeps one connection, if possible to the leader. Sends all open requests again (3.5)."""
        options = {"subprotocols": ["quorate.v1"], "compression": None, "max_size": None}
        options |= {"open_timeout": 2, "ping_interval": 1, "ping_timeout": 3, "close_timeout": 1}
        pause = 0.01
        while True:
            self.endpoints.append(self.endpoints.pop(0))
            url, self.leader = self.nodes.get(self.leader, self.endpoints[0]), 0
            try:
                async with websockets.connect(f"{url}/client", **options) as socket:
                    await socket.send(dumps([1, self.hello]))
                    self.receive(ENDPOINTS, loads(await socket.recv())[1][3])
                    self.socket = socket
                    for id in [*self.open]:
                        await self.send(id)
                    while True:
                        for item in loads(await socket.recv())[1:]:
                            self.receive(*item)
                            pause = 0.01
            except websockets.ConnectionClosed as closed:
                if closed.rcvd and 4000 <= closed.rcvd.code <= 4004:  # another try now is useless (2.1)
                    for _, answers in self.open.values():
                        answers.put_nowait([ERROR, "CLOSED", 2, False, closed.rcvd.reason, 0])
            except (OSError, asyncio.TimeoutError, websockets.WebSocketException):
                pass  # the next endpoint may answer
            self.socket = None
            await asyncio.sleep(random.uniform(pause / 2, pause))
            pause = min(2 * pause, 0.5)

    def receive(self, tag, id, *fields):
        if tag == ENDPOINTS:
            self.nodes = dict(id)
            self.endpoints += [url for url in self.nodes.values() if url not in self.endpoints]
        elif tag == WATCH_ENDED or (tag == ERROR and not fields[2] and fields[0] not in FINAL):
            self.leader = fields[-1] if tag == ERROR else 0
            raise ConnectionError("this node cannot answer now")
        elif id in self.open:
            self.open[id][1].put_nowait([tag, *fields])

    async def send(self, id, item=None):
        """Sends an item, by default the open one with this id."""
        if self.socket and (item or id in self.open):
            tag, *fields = item or self.open[id][0]()
            with suppress(websockets.ConnectionClosed):  # `connect` sends what is open again
                await self.socket.send(dumps([1, [tag, id, *fields]]))

    async def answer(self, id):
        """Returns the next answer: its revision and its bytes."""
        tag, *fields = await self.open[id][1].get()
        if tag == ERROR:
            if fields[0] == "SESSION_ENDED":
                self.locks.clear()
            raise QuorateError(fields[0], fields[3], fields[2])
        self.revision = max(self.revision, fields[0])
        return fields[0], fields[-1]

    async def ask(self, *item):
        """Sends a request until it is answered. Returns the revision and the result."""
        id = next(self.ids)
        self.open[id] = lambda: item, asyncio.Queue()
        try:
            await self.send(id)
            revision, result = await self.answer(id)
            return revision, loads(result)
        finally:
            del self.open[id]

    async def events(self, machine, request):
        """Yields events. `request()` asks a node for all events after the last one (3.2)."""
        id = next(self.ids)
        item = lambda: (WATCH, self.revision, 1 << 20, machine, dumps(request()))
        self.open[id] = item, asyncio.Queue()
        try:
            await self.send(id)
            while True:
                _, event = await self.answer(id)
                yield loads(event)
                await self.send(id, [MORE, len(event) + 1])
        finally:
            del self.open[id]
            await self.send(id, [CANCEL])

    async def apply(self, machine, command):
        """Applies a command exactly once, even if the caller stops waiting for the result (3.4)."""
        self.number = number = self.number + 1
        released = min(self.unknown, default=number) - 1
        item = CALL, self.session, number, released, machine, dumps(command)
        self.unknown[number] = request = self.start(self.ask(*item))
        request.add_done_callback(lambda _: self.unknown.pop(number))
        return (await asyncio.shield(request))[1]

    async def call(self, machine, command):
        async with self.turn:
            # The log keeps a limited number of results (3.4, rule 2). Some are left for `apply`.
            while self.unknown and self.number - min(self.unknown) >= 900:
                await asyncio.wait([self.unknown[min(self.unknown)]])
            if not self.is_confirmed(self.renewed):
                await self.renew()
        return await self.apply(machine, command)

    async def renew(self):
        sent = clocks()
        await self.apply("session", [2])
        self.renewed = sent

    async def keep_alive(self):
        pause = self.ttl_ms / 3000
        while True:
            await asyncio.sleep(pause)
            try:
                await self.renew()
                for lock in [*self.locks]:
                    await lock.confirm()
                pause = self.ttl_ms / 3000
            except QuorateError as error:
                if error.args[0] == "SESSION_ENDED":  # the next call reports it
                    return
                pause = 0.5  # for example, the disk of the leader is full (3.5)

    def is_confirmed(self, sent):
        """Returns whether a session or lock, renewed by a request at `sent`, still exists."""
        passed = max(now - then for now, then in zip(clocks(), sent))
        return 1000 * passed < self.ttl_ms * 0.98 / 1.02 - 15

    async def put(self, key, value):
        """Sets a key to bytes (4)."""
        result = await self.call("kv", [1, key, value, 0, 0])
        if result[0] == 0:
            raise QuorateError(result[1], f"the store refused {result[2]}", True)

    async def get(self, key):
        """Returns the value, or None, and the revision that the answer reflects."""
        revision, (_, entry) = await self.ask(READ, 0, 0, "kv", dumps([1, key, 0]))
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

    async def acquire(self, name):
        """Waits until a lock is granted (5)."""
        lock = Lock(self, name)
        try:
            await asyncio.shield(lock.request)
            if lock.state != HELD:
                async for _ in self.events("lock", lambda: [1, self.session, lock.claim]):
                    await lock.confirm()  # an event alone proves nothing
                    if lock.state not in (QUEUED, DELAYED):
                        break
            if lock.state != HELD:
                raise QuorateError("LOCK_LOST", f"the claim for {name} was removed", True)
            self.locks.add(lock)
            return lock
        except BaseException:
            self.start(lock.release())
            raise


class Lock:
    """A claim for one lock. Send `token` to the resource that the lock protects."""

    def __init__(self, client, name):
        self.client, self.claim, self.state, self.token = client, next(client.claims), 0, 0
        command = 1, self.claim, [[name, 0, 0, 0]], True, 0, client.ttl_ms, b""
        self.request = client.start(self.send(client.call, *command))

    async def send(self, call, *command):
        """Sends a command whose result has the status of the claim."""
        sent = clocks()
        kind, *result = await call("lock", command)
        if kind == 3:
            raise QuorateError("REFUSED", f"the lock service gave reason {result[0]}", True)
        _, self.state, self.token, _ = result[1] if kind == 1 else result[1][0]
        if self.state == HELD:
            self.confirmed = sent

    async def confirm(self):
        await self.send(self.client.apply, 4, [self.claim])  # must not wait for other calls

    def is_held(self):
        if self not in self.client.locks or self.state not in (HELD, REVOKED):
            return False
        return all(map(self.client.is_confirmed, (self.confirmed, self.client.renewed)))

    async def release(self):
        """Releases the lock. After an error, tries again in the background until it succeeds."""
        self.client.locks.discard(self)
        await asyncio.wait([self.request])  # the claim must not be made after it was cancelled
        try:
            await self.client.call("lock", [2, self.claim])
        except QuorateError:
            self.client.start(self.retry_release())
            raise

    async def retry_release(self):
        code = ""
        while code != "SESSION_ENDED":  # the end of the session releases the lock, too
            await asyncio.sleep(0.5)
            try:
                return await self.client.call("lock", [2, self.claim])
            except QuorateError as error:
                code = error.args[0]

    async def __aenter__(self):
        return self

    async def __aexit__(self, *_):
        await self.release()
