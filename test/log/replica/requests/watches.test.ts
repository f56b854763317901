import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { encodeCbor, QuorateError } from "@quorate/base";
import { LOG_LIMITS } from "@quorate/log";
import { compose, type Composite, encodeBatch, SESSION_MACHINE, sessionCommands, type Watcher } from "@quorate/machine";
import { CallbackQueue } from "../../../../packages/log/src/replica/context/callback-queue.ts";
import { Watches } from "../../../../packages/log/src/replica/requests/watches.ts";
import { begun } from "../../../machine/begun.ts";
import { words } from "../../memory-cluster.ts";
import { callbacks, Calls, errorOf, nothing } from "../fakes.ts";

class Bench {
  readonly answers = new CallbackQueue(() => undefined);
  readonly composite: Composite = begun(compose([words]));
  readonly watches = new Watches(1, { ...LOG_LIMITS, watchersMax: 2 }, this.answers);
  #number = 0;

  constructor() {
    const command = sessionCommands.encodeOpen({ ttlMs: 60_000 });
    this.step(SESSION_MACHINE, 0, command);
  }

  step(machine: string, session: number, command: Uint8Array): void {
    const request = { session, number: ++this.#number };
    this.composite.step(encodeBatch(1, [{ request, releasedTo: 0, machine, command }]), () => undefined);
  }

  append(word: string): void {
    this.step("words", 1, encodeCbor(["append", word]));
  }

  watch(minRevision: number, wake: () => void = () => undefined): (Watcher<Uint8Array> | QuorateError)[] {
    const told: (Watcher<Uint8Array> | QuorateError)[] = [];
    this.watches.add(minRevision, "words", encodeCbor(null), wake, 0, (error, watcher) => told.push(error ?? watcher));
    return told;
  }

  turn(nowMs: number = 0): void {
    this.watches.endTurn(this.composite, 0, nowMs);
    this.answers.flush();
  }
}

describe("watches", () => {
  it("A watch begins once its revision is applied, and is refused where that does not come in time.", () => {
    const bench = new Bench();
    const soon = bench.watch(2);
    const never = bench.watch(99);
    bench.turn();
    assert.equal(soon.length, 0);
    bench.append("a");
    bench.turn();
    assert.equal(soon.length, 1);
    assert.equal(never.length, 0);
    bench.turn(LOG_LIMITS.staleWaitMs);
    assert.equal((never[0] as QuorateError).code, "TOO_STALE");
  });

  it("Watchers over the limit are refused, and a closed one makes room.", () => {
    const bench = new Bench();
    const [one] = [bench.watch(0), bench.watch(0)];
    const third = bench.watch(0);
    bench.turn();
    assert.equal((third[0] as QuorateError).code, "OVERLOADED");
    (one![0] as Watcher<Uint8Array>).close();
    const fourth = bench.watch(0);
    bench.turn();
    assert.ok(!(fourth[0] instanceof QuorateError));
  });
});

/** One open watch on a machine that signals events when the test says so. */
function startWatch() {
  const calls = new Calls();
  const machine = { signal: nothing, watcher: null as Watcher<Uint8Array> | null };
  const composite = {
    revision: 0,
    watch: (_machine, _request, signal) => ((machine.signal = signal), { close: calls.of("closed") }),
  };
  const watches = new Watches(1, LOG_LIMITS, callbacks);
  const add = (minRevision: number): void =>
    watches.add(minRevision, "words", encodeCbor(null), calls.of("woken"), 0, (error, watcher) => {
      if (error === null) machine.watcher = watcher;
      else calls.of(error.code)();
    });
  const turn = (appliedTo = 0): string[] => (watches.endTurn(composite as never, appliedTo, 0), calls.take());
  add(0);
  turn();
  return { watches, machine, add, turn };
}

it("an owner is woken once in each turn with events, and not after it has closed its watcher", () => {
  const { machine, turn } = startWatch();
  for (let count = 0; count < 2; count++) {
    machine.signal();
    machine.signal();
    assert.deepEqual([turn(), turn()], [["woken"], []]);
  }
  machine.watcher!.close();
  machine.signal();
  assert.deepEqual(turn(), ["closed"]);
});

it("closing all watches wakes each owner once, and those that wait are refused once", () => {
  const { watches, machine, add, turn } = startWatch();
  add(9);
  machine.signal();
  watches.closeAll();
  watches.refuseAll(errorOf("CLOSED"));
  assert.deepEqual([turn(), watches.hasPending], [["closed", "woken", "CLOSED"], false]);
});

it("a replica that has lacked the same entry for two seconds serves no watches, until it has the entry", () => {
  const { watches, add, turn } = startWatch();
  add(9);
  for (const [slot, nowMs] of [
    [4, 0],
    [5, 1_000],
    [5, 2_999],
  ] as const)
    watches.noteMissingSlot(slot, nowMs);
  assert.deepEqual(turn(4), []);
  watches.noteMissingSlot(5, 3_000);
  assert.deepEqual([turn(5), turn(4)], [[], ["TOO_STALE", "closed", "woken"]]);
});
