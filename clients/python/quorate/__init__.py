"""Takes the locks of a Quorate cluster over HTTP, and renews them in the background.

client = quorate.Client(["127.0.0.1:7401", "127.0.0.1:7402", "127.0.0.1:7403"])
with client.lock("report") as lease:
    write_report(lease.token)
"""

from ._client import Client, Holder
from ._errors import LockBusyError, LockLostError, QuorateError
from ._lease import Lease

__all__ = ["Client", "Holder", "Lease", "LockBusyError", "LockLostError", "QuorateError"]
