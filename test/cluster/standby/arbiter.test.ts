import assert from "node:assert/strict";
import { test } from "node:test";
import { Arbiter } from "../../../packages/cluster/src/standby/arbiter.ts";
import { restoredRevision } from "../../../packages/server/src/snapshot/restored-revision.ts";

type Swap = { command: { value: Uint8Array } };

test("a restore voids the record and the client of an arbiter, also a minute after the previous one", async () => {
  let wallMs = Date.UTC(2026, 5, 1);
  let revision = restoredRevision(7, wallMs);
  let value: Uint8Array | null = null;
  const read = () => ({ kind: "range", entries: value === null ? [] : [{ value }], revision });
  const commit = async ({ command }: Swap) => {
    value = command.value;
    return { results: [null, read()], revision: ++revision };
  };
  const kv = {
    range: async () => read(),
    transaction: () => ({ do: (swap: Swap) => ({ commit: () => commit(swap) }) }),
  };
  const clients: string[] = [];
  const connect = () => {
    const index = clients.push("open") - 1;
    return { kv, close: async () => (clients[index] = "closed") } as never;
  };
  const arbiter = new Arbiter("arbiter:7401", "shop", connect, 1, { wallMs: () => wallMs });

  wallMs += 30_000;
  const { id } = await arbiter.read();
  wallMs += 30_000;
  revision += 1_000;
  assert.equal((await arbiter.read()).id, id);
  assert.deepEqual(clients, ["open"]);

  revision = restoredRevision(revision, wallMs);
  assert.notEqual((await arbiter.read()).id, id);
  await arbiter.read();
  assert.deepEqual(clients, ["closed", "open"]);
});
