"""Lets the scenes use the Python client. drivers.ts describes its input and output."""

from __future__ import annotations

import json
import os
import pickle
import signal
import sys
from typing import Any

import quorate


class WorkError(Exception):
    pass


def report(event: str, **details: object) -> None:
    print(json.dumps({"event": event, **details}), flush=True)


def describe(error: BaseException | None) -> dict[str, object]:
    kinds: dict[type, str] = {
        type(None): "ok",
        quorate.LockLostError: "lost",
        quorate.LockBusyError: "busy",
        KeyboardInterrupt: "interrupted",
    }
    cause = error.__cause__ if error else None
    result: dict[str, object] = {
        "kind": kinds.get(type(error), "failed"),
        "hasErrorOfWork": isinstance(error, WorkError) or isinstance(cause, WorkError),
    }
    if isinstance(error, quorate.QuorateError):
        # multiprocessing passes errors on like this.
        copy = pickle.loads(pickle.dumps(error))
        result.update(code=copy.code, reason=copy.reason or "", message=str(copy))
    if isinstance(cause, quorate.QuorateError):
        result["causeCode"] = cause.code
    return result


def lock(client: quorate.Client, task: dict[str, Any]) -> quorate.Lease:
    options = {name: task[f"{name}Ms"] / 1000 for name in ("ttl", "timeout", "delay") if f"{name}Ms" in task}
    options.update({name: task[name] for name in ("shared", "owner") if name in task})
    if "permits" in task:
        options["permits"] = (task["permits"]["take"], task["permits"]["of"])
    return client.lock(task["locks"], **options)


def report_loss(lease: quorate.Lease) -> None:
    lease.wait_lost()
    try:
        lease.check()
    except quorate.LockLostError as error:
        report("lost", **describe(error))


def work(client: quorate.Client, lease: quorate.Lease, task: dict[str, Any]) -> None:
    for line in sys.stdin:
        command = line.strip()
        if command == "check":
            report("checked", isHeld=lease.held)
        elif command == "pause":
            os.kill(os.getpid(), signal.SIGSTOP)
            report("checked", isHeld=lease.held)
        elif command == "await-loss":
            report_loss(lease)
        elif command == "fail":
            raise WorkError
        elif command == "fork":
            if os.fork() == 0:
                report_loss(lease)
                with lock(client, {**task, "locks": f"{task['locks'][0]}/child"}) as own:
                    report("held", token=own.token, pid=os.getpid())
                    work(client, own, task)
                return
            os.wait()
        elif command == "return":
            return


def run(task: dict[str, Any]) -> None:
    with quorate.Client(task["endpoints"], tls=task.get("tls"), token=task.get("token")) as client:
        if task.get("observe"):
            for holder in client.observe(task["locks"][0]):
                report("holder", owner=holder.owner if holder else "", token=holder.token if holder else 0)
        with lock(client, task) as lease:
            report("held", token=lease.token, remainingMs=lease.remaining() * 1000, shown=f"{client!r} {lease!r}")
            work(client, lease, task)


# A shell lets its background jobs ignore this signal.
signal.signal(signal.SIGINT, signal.default_int_handler)
try:
    run(json.loads(sys.argv[1]))
except (quorate.QuorateError, WorkError, KeyboardInterrupt) as failure:
    report("done", **describe(failure))
else:
    report("done", **describe(None))
