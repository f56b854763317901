import assert from "node:assert/strict";
import { test } from "node:test";
import { Arbiter } from "../../../packages/cluster/src/standby/arbiter.ts";
import { restoredRevision } from "../../../packages/server/src/snapshot/restored-revision.ts";

type Swap = { command: { value: Uint8Array } };

test("an arbiter's record is void after a restore, also a minute after the previous one", async () => {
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
  const connect = () => ({ kv, close: async () => {} }) as never;
  const arbiter = new Arbiter("arbiter:7401", "shop", connect, 1, { wallMs: () => wallMs });

  wallMs += 30_000;
  const { id } = await arbiter.read();
  wallMs += 30_000;
  revision += 1_000;
  assert.equal((await arbiter.read()).id, id);

  revision = restoredRevision(revision, wallMs);
  assert.notEqual((await arbiter.read()).id, id);
});
