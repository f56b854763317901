"""Holds a lock, and meanwhile prints each change of the key "job".

    python3 worker.py ws://127.0.0.1:7401 ws://127.0.0.1:7402 ws://127.0.0.1:7403
"""

import asyncio
import sys

from quorate import Client


async def main(endpoints):
    async with Client(endpoints, ttl_ms=30_000) as client, await client.acquire("worker") as lock:
        _, revision = await client.get("job")
        print("token", lock.token, flush=True)
        async for _, job in client.watch("job", revision):
            if job is None:  # the key was deleted
                break
            await lock.confirm()
            print(job.decode(), "held" if lock.is_held() else "lost", flush=True)
            await client.put("done", job, lock=lock)  # ends the program if the lock is lost


asyncio.run(main(sys.argv[1:]))
