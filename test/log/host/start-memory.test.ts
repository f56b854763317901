import assert from "node:assert/strict";
import { test } from "node:test";
import type { ReplicaObserver } from "@quorate/log";
import type { Entry } from "@quorate/paxos";
import { collectGarbage } from "../../collect-garbage.ts";
import { GROUP, SecondGroup } from "./second-group.ts";

const ignore = (): void => undefined;

/** Returns an observer that adds weak references to the entries with which a replica starts. */
function observeStart(entries: WeakRef<Entry>[]): ReplicaObserver {
  return {
    began: (_self, _life, { accepted }) => {
      for (const entry of accepted) if (entry.kind === "batch") entries.push(new WeakRef(entry));
    },
    output: ignore,
    readsAsked: ignore,
    readsAnswered: ignore,
    applied: ignore,
    checkpointing: ignore,
    checkpointed: ignore,
    installed: ignore,
  };
}

test("a group that has started and applied its log no longer keeps the recovered entries in memory", async () => {
  const second = new SecondGroup(3, [1], { walLimits: { cacheBytesMax: 0 } });
  second.write(20);
  second.restart(1);
  const entries: WeakRef<Entry>[] = [];
  second.open(1, { observer: observeStart(entries) });
  second.awaitLeader();
  second.write(1);
  assert.ok(entries.length >= 20, `${entries.length} entries`);
  await collectGarbage();
  assert.equal(entries.filter((entry) => entry.deref() !== undefined).length, 0);
  assert.ok(
    second.cluster
      .node(1)
      .host!.storedGroups()
      .some(({ group }) => group === GROUP),
  );
});
