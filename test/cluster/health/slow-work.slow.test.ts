import assert from "node:assert/strict";
import { test } from "node:test";
import { keyed } from "@quorate/keyed";
import { fromReducer } from "@quorate/machine";
import { watchQuery } from "@quorate/sdk/client-exports";
import { startCluster } from "../virtual-cluster.ts";

/** Returns a machine that calls `enter` with the name of each function that runs. */
function createMachine(version: number, isKeyed: boolean, enter: (name: string) => void) {
  const entering = (name: string, run) => (first, second, third) => {
    enter(name);
    return run(first, second, third);
  };
  const plain = fromReducer({
    name: "alarm",
    version,
    versionMin: 1,
    versionFor: () => 1,
    initial: Infinity,
    apply: entering("apply", (_dueMs, _command, at) => [at.logTimeMs + 100, "set"]),
    query: (dueMs) => entering("query", () => dueMs)(),
    upgrade: entering("upgrade", (dueMs) => dueMs),
    sessionEnded: entering("sessionEnded", (dueMs) => dueMs),
    sessionEndedSince: 1,
    timer: { dueMs: (dueMs) => dueMs, fire: () => entering("fire", () => Infinity)() },
  });
  if (isKeyed) return keyed(plain);
  const spy = (object, method: string, name = method) =>
    Object.assign(object, { [method]: entering(name, object[method].bind(object)) });
  const withImages = (machine) => {
    const image = machine.image.bind(machine);
    return Object.assign(machine, { image: entering("image", () => spy(image(), "next", "image.next")) });
  };
  return {
    ...plain,
    codecs: { ...plain.codecs, event: spy(plain.codecs.event, "encode", "event.encode") },
    restore(context, versionInForce) {
      const restore = plain.restore(context, versionInForce);
      return { push: (chunk) => restore.push(chunk), end: entering("restore", () => withImages(restore.end())) };
    },
  };
}

for (const { slow, words, isKeyed = false, restarts = false } of [
  { slow: "apply", words: "one command" },
  { slow: "apply", words: "one command", isKeyed: true },
  { slow: "fire", words: "timers" },
  { slow: "sessionEnded", words: "sessionEnded" },
  { slow: "query", words: "queries or watches" },
  { slow: "event.encode", words: "queries or watches" },
  { slow: "image", words: "a snapshot or audit" },
  { slow: "image.next", words: "a snapshot or audit" },
  { slow: "restore", words: "a restore", restarts: true },
  { slow: "upgrade", words: "an upgrade", restarts: true },
]) {
  test(`a node names a ${isKeyed ? "keyed " : ""}machine whose ${slow} is slow`, async (t) => {
    let spend = () => {};
    const machineAt = (version: number) => createMachine(version, isKeyed, (name) => name === slow && spend());
    const machine = machineAt(1);
    const cluster = await startCluster(t, { nodes: 1, machines: [machine], limits: { checkpointEntries: 4 } });
    const node = cluster.node(1);
    spend = () => node.clocks.spend(restarts ? 1_200 : 150);
    for (let round = 0; round < 4; round++) {
      const q = cluster.connect();
      const alarm = isKeyed ? q.keyed(machine).at("a") : q.machine(machine);
      assert.equal(await alarm.call(null), "set");
      for (const watch of [alarm.watch(), watchQuery(alarm, null)]) await watch[Symbol.asyncIterator]().next();
      await cluster.world.sleep(1_000);
      await q.close();
    }
    if (restarts) {
      await node.stop();
      node.warnings.length = 0;
      await node.start({ machines: [machineAt(2)] });
    }
    await cluster.world.until(() => node.assembled.status().slowMachines !== undefined);
    const notice = new RegExp(
      String.raw`^(machine-slow: )?machine "alarm" held the event loop for \d+ ms with ${words}\..*$`,
      "u",
    );
    assert.match(node.assembled.status().slowMachines!, notice);
    assert.match(node.warnings.filter((line) => line.startsWith("machine-slow")).join("\n"), notice);
  });
}
