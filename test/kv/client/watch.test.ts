import assert from "node:assert/strict";
import { test } from "node:test";
import { kv, kvMachine, type KvWatch, type KvWatchEvent, operation } from "@quorate/kv";
import { endingWithCluster } from "@quorate/machine";
import { LogOfOne } from "../log-of-one.ts";

/** Returns the next `count` change events of a watch as short texts, then closes the watch. */
async function changesOf(watch: KvWatch, count: number, each: () => void = () => undefined): Promise<string[]> {
  const told: string[] = [];
  for await (const event of watch) {
    if (event.kind === "changes") {
      const changes = event.changes.map((change) =>
        change.kind === "put" ? `${change.key}=${change.entry.text}` : `${change.key} ${change.cause}`,
      );
      told.push(`${event.revision}: ${changes.join(", ")}`);
    }
    if (told.length === count) break;
    each();
  }
  return told;
}

test("everything after the start of a watch is told, even before the first event is asked for", async () => {
  const log = new LogOfOne();
  const store = kv(log.caller());
  await store.put("a/1", "before");
  const watch = store.watch({ prefix: "a/" });
  assert.equal(await watch.started(), 2);
  await store.put("a/1", "x");
  await store.put("b", "x");
  await store.put("a/2", "y", { ephemeral: true });
  log.endSession(1);
  assert.deepEqual(await changesOf(watch, 3), ["3: a/1=x", "5: a/2=y", "6: a/2 session-ended"]);
  assert.equal(watch.revision, 6);
});

test("a cut in the middle of a revision makes neither a gap nor a repetition", async () => {
  const log = new LogOfOne();
  const store = kv(log.caller(1));
  const inner = log.caller(1);
  let parts = 0;
  const cutting = {
    ...inner,
    async *watch(...given: Parameters<typeof inner.watch>): ReturnType<typeof inner.watch> & AsyncGenerator<never> {
      for await (const reply of inner.watch(...given)) {
        parts += 1;
        if (parts === 2) log.cuts.at(-1)?.();
        yield reply as never;
      }
    },
  };
  await store
    .transaction()
    .do(...["a", "b", "c", "d"].map((key) => operation.put(key, "1")))
    .commit();
  const told = await changesOf(kv(cutting).watch({ prefix: "" }, { fromRevision: 1 }), 1);
  assert.deepEqual(told, ["2: a=1, b=1, c=1, d=1"]);
  assert.ok(parts > 4, "some part came twice");
});

test("a watch whose past is forgotten says so and ends", async () => {
  const store = kv(new LogOfOne({ historyRevisionsMax: 2 }).caller());
  for (const value of ["1", "2", "3", "4"]) await store.put("a", value);
  const events: KvWatchEvent[] = [];
  for await (const event of store.watch({ key: "a" }, { fromRevision: 2 })) events.push(event);
  assert.deepEqual(events, [{ kind: "compacted", revision: 3 }]);
});

/** Reads a watch from revision 2 on, whose connection delivers these events. */
async function scripted(events, options) {
  const { codecs } = kvMachine();
  let given;
  const caller = {
    async *watch(_machine, _request, callOptions) {
      given = callOptions;
      for (const event of events) yield { bytes: codecs.event.encode(event) };
    },
  };
  const watch = kv(caller).watch({ prefix: "" }, { fromRevision: 2, ...options });
  const seen = [];
  for await (const { kind, revision } of watch) seen.push(`${kind} ${revision}`);
  return { seen, revision: watch.revision, given };
}

test("a revision that arrives twice is reported once, and progress only on request", async () => {
  const changes = { kind: "changes", revision: 3, changes: [], fragment: 0, last: true };
  const events = [changes, changes, { kind: "progress", revision: 2 }, { kind: "progress", revision: 5 }];
  assert.deepEqual(await scripted(events, {}), { seen: ["changes 3"], revision: 5, given: endingWithCluster({}) });
  assert.deepEqual(await scripted(events, { progress: true, timeoutMs: 9 }), {
    seen: ["changes 3", "progress 5"],
    revision: 5,
    given: endingWithCluster({ timeoutMs: 9 }),
  });
});
