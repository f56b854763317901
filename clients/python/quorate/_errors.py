from __future__ import annotations

import logging

log = logging.getLogger("quorate")


class QuorateError(Exception):
    """`code` and `reason` are stable, and listed in docs/reference/errors.md.

    `__cause__` is the last error of a connection or a node, if there was one.
    """

    def __init__(self, code: str, reason: str | None, message: str) -> None:
        # With all arguments in `args`, the error can be pickled, as multiprocessing does.
        super().__init__(code, reason, message)
        self.code = code
        self.reason = reason
        self.message = message

    def __str__(self) -> str:
        return f"{self.message} [{self.code}, {self.reason}]" if self.reason else f"{self.message} [{self.code}]"


class LockBusyError(QuorateError):
    """Others had the lock until the end of the wait."""


class LockLostError(QuorateError):
    """The caller had the lock, and may have lost it."""


def make_error(code: str, reason: str | None, message: str, cause: BaseException | None = None) -> QuorateError:
    kind = LockLostError if code == "LOCK_LOST" else LockBusyError if reason == "lock-busy" else QuorateError
    error = kind(code, reason, message)
    error.__cause__ = cause
    return error


def bad_option(message: str) -> QuorateError:
    return QuorateError("BAD_OPTION", None, message)
