import assert from "node:assert/strict";
import { test } from "node:test";
import { startBank } from "./accounts.ts";

const MISSING_AWAIT = { code: "BAD_OPTION", outcome: "not-applied", message: /read was still open.*forEach/u };
const never = () => new Promise<never>(() => undefined);

test("a function that returns before its reads commits nothing, and its callbacks do not throw", async (t) => {
  const { q, a, b, c, balances } = await startBank(t);
  const callbacks: Promise<void>[] = [];
  const paying = q.transact((tx) => {
    tx.in(a).call(-20);
    for (const room of [b, c])
      callbacks.push(
        tx
          .in(room)
          .read()
          .then(() => tx.in(room).call(10)),
      );
  });
  await assert.rejects(paying, MISSING_AWAIT);
  await Promise.all(callbacks);
  assert.deepEqual(await balances(), [100, 0, 0]);
});

test("a callback that writes just after the function has returned fails the transaction too", async (t) => {
  const { q, a, b, balances } = await startBank(t);
  const paying = q.transact(async (tx) => {
    const reading = tx.in(b).read();
    void reading.then(async () => {
      for (let count = 0; count < 30; count++) await Promise.resolve();
      tx.in(b).call(20);
    });
    await reading;
    tx.in(a).call(-20);
  });
  await assert.rejects(paying, MISSING_AWAIT);
  assert.deepEqual(await balances(), [100, 0, 0]);
});

test("the error of a function is thrown as it is, although reads are open", async (t) => {
  const { q, a } = await startBank(t);
  const failing = q.transact((tx) => Promise.all([tx.in(a).read(), Promise.reject(new Error("changed its mind"))]));
  await assert.rejects(failing, { message: "changed its mind" });
});

test("a function that never returns ends by timeoutMs or by its signal, and cannot write afterwards", async (t) => {
  const { q, world, a, balances } = await startBank(t);
  const controller = new AbortController();
  let view;
  const hang = (tx) => ((view = tx.in(a)).call(1), never());
  await assert.rejects(q.transact(hang, { timeoutMs: 500 }), {
    code: "DEADLINE",
    outcome: "not-applied",
    message: /timeoutMs of 500 ms\. Its function had not returned/u,
  });
  assert.throws(() => view.call(1), { code: "BAD_OPTION" });
  void world.sleep(100).then(() => controller.abort());
  const options = { timeoutMs: 0, signal: controller.signal };
  await assert.rejects(q.transact(hang, options), { code: "ABORTED", outcome: "not-applied" });
  await assert.rejects(
    q.transact(() => assert.fail("the signal has fired"), options),
    { code: "ABORTED" },
  );
  assert.deepEqual(await balances(), [100, 0, 0]);
});

test("if the time ends during a read, the error keeps the diagnosis of the read", async (t) => {
  const { q, cluster, a } = await startBank(t);
  for (const node of cluster.nodes) node.kill();
  const alone = await a.read(null, { timeoutMs: 3_000 }).catch((error) => error);
  await assert.rejects(
    q.transact((tx) => tx.in(a).read(), { timeoutMs: 3_000 }),
    { code: alone.code, outcome: "not-applied", message: /The read from "accounts"/u },
  );
});
