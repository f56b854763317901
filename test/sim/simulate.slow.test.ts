import assert from "node:assert/strict";
import { test } from "node:test";
import { QuorateError } from "@quorate/base";
import { keyed } from "@quorate/keyed";
import { fromReducer } from "@quorate/machine";
import type { Quorate } from "@quorate/sdk";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import {
  type ApplicationFault,
  type ClientTools,
  readRepro,
  readSavedRun,
  findFailure,
  type SimulationOptions,
  writeFailure,
} from "@quorate/sim";
import { releaseTest } from "../abridged.ts";

/**
 * Returns a counter machine: a command adds a number, a query returns the sum. `plus` does the
 * addition; a test may pass a faulty one.
 */
const counter = (plus: (sum: number, by: number) => number) =>
  fromReducer<number, number, number>({
    name: "counter",
    version: 1,
    initial: 0,
    apply: (sum, by) => [plus(sum, by), plus(sum, by)],
  });

/** Clients need only its name and its codecs. */
const COUNTER = counter((sum, by) => sum + by);
const read = (q: Quorate): Promise<number> => q.machine(COUNTER).read(null);

async function simulated(
  plus: (sum: number, by: number) => number,
  add: (q: Quorate) => Promise<void>,
  changes: Partial<Pick<SimulationOptions, "faults" | "seed" | "seeds" | "replay">> = {},
): ReturnType<typeof findFailure> {
  let sure = 0;
  let perhaps = 0;
  const client = async (q: Quorate, { sleep, random, isLoaded }: ClientTools) => {
    for (let count = 1; isLoaded(); count++) {
      await sleep(300 * random(count));
      // The client may die during the call, and then the result is unknown.
      perhaps += 1;
      try {
        await add(q);
        perhaps -= 1;
        sure += 1;
      } catch (error) {
        if (!(error instanceof QuorateError)) throw error;
        if (error.outcome !== "unknown") perhaps -= 1;
      }
    }
  };
  return findFailure({
    machines: [counter(plus)],
    clients: [client, client],
    invariants: [
      async (q) => {
        const sum = await read(q);
        const [from, to] = [sure, sure + perhaps];
        return sum >= from && sum <= to ? null : `the sum is ${sum}, it must be from ${from} to ${to}`;
      },
    ],
    begin: () => {
      [sure, perhaps] = [0, 0];
    },
    seconds: 4,
    nodes: 3,
    settleSeconds: 0,
    shrinkSeconds: 1,
    seeds: 6,
    ...changes,
  });
}

releaseTest("a machine without a mistake holds under faults", async () => {
  const { failure, runs } = await simulated(
    (sum, by) => sum + by,
    async (q) => {
      await q.machine(COUNTER).call(1);
    },
    { faults: ["kill", "isolate", "power-loss"] },
  );
  assert.equal(failure, null, failure?.witness);
  assert.equal(runs, 6);
});

releaseTest("a machine that differs between replicas is found without any invariant of its user", async () => {
  let calls = 0;
  const { failure } = await simulated(
    (sum, by) => sum + by + (++calls % 7 === 0 ? 1 : 0),
    async (q) => {
      await q.machine(COUNTER).call(1);
    },
    { faults: [] },
  );
  assert.equal(failure?.invariant, "D5");
  assert.deepEqual(failure.faults, []);
});

test("clients that read, add and write back lose an update; what is saved of it replays with the machine that it was found in, and the command refuses it", async () => {
  const addBack = async (q: Quorate): Promise<void> => {
    const sum = await read(q);
    await q.machine(COUNTER).call(sum + 1);
  };
  const options = { faults: [], seeds: 2 };
  const { failure } = await simulated((_sum, by) => by, addBack, options);
  assert.equal(failure?.invariant, "U1");
  assert.match(failure.witness, /the sum is \d+, it must be from/u);
  const folder = mkdtempSync(join(tmpdir(), "quorate-sim-"));
  try {
    const [file, , page] = writeFailure(folder, failure);
    assert.ok(readFileSync(page!, "utf8").includes("simulate({ …, replay: readRepro("), "the page says how");
    const replay = readRepro(file!);
    const again = await simulated((_sum, by) => by, addBack, { ...options, replay });
    assert.deepEqual([again.runs, again.failure?.text], [1, failure.text]);
    const cured = await simulated((sum) => sum + 1, addBack, { ...options, replay });
    assert.equal(cured.failure, null, cured.failure?.text);
    assert.throws(() => readSavedRun(file!), {
      code: "OTHER_MACHINE",
      message: /simulate\(\) has saved this run.*simulate\(\{ …, replay: readRepro/u,
    });
    // The runs of the former option `machine` lacked this field.
    const { replay: _run, ...ofModels } = replay as typeof replay & { replay: unknown };
    await assert.rejects(
      simulated((_sum, by) => by, addBack, { replay: ofModels }),
      {
        code: "BAD_OPTION",
        message: /simulate\(\{ machine \}\).*Leave out the option replay/u,
      },
    );
  } finally {
    rmSync(folder, { recursive: true });
  }
});

releaseTest("a client that dies in a call is no mistake of a machine that counts it as done perhaps", async () => {
  const { failure } = await simulated(
    (sum, by) => sum + by,
    async (q) => {
      await q.machine(COUNTER).call(1);
    },
    { faults: ["client-kill"], seed: 51, seeds: 2 },
  );
  assert.equal(failure, null, failure?.witness);
});

/** Simulates two clients that add to the counter. Before each addition they call `beside`. */
async function simulatedBeside(beside: (tools: ClientTools) => unknown, faults: readonly ApplicationFault[]) {
  const client = async (q: Quorate, tools: ClientTools) => {
    for (let count = 1; tools.isLoaded(); count++) {
      await tools.sleep(200 * tools.random(count));
      await beside(tools);
      await q
        .machine(COUNTER)
        .call(1)
        .catch((error: unknown) => {
          if (!(error instanceof QuorateError)) throw error;
        });
    }
  };
  return findFailure({ machines: [COUNTER], clients: [client, client], faults, seconds: 3, nodes: 3, seeds: 3 });
}

releaseTest("the list of faults names the clients of the user, by number among those that run", async () => {
  const { failure } = await simulatedBeside(
    ({ number, violated }) => number > 2 && violated("a client died"),
    ["client-kill"],
  );
  assert.equal(failure?.witness, "a client died");
  assert.equal(failure.faults.length, 1);
  assert.match(failure.faults[0]!, /: client [12] is killed /u);
});

test("a client that depends on something outside the run is found by the first run that is taken twice, with what differs first", async () => {
  let outside = 0;
  const { failure, runs } = await simulatedBeside((tools) => tools.sleep(++outside), []);
  assert.equal(runs, 1);
  assert.equal(failure?.invariant, "L1");
  assert.match(failure.witness, /two different runs.*\n +first: .+counter\.call.+\n +then: .+counter\.call/u);
});

test("a machine of yours cannot have the name of one of Quorate's own", async () => {
  const machine = fromReducer({ name: "lock", version: 1, initial: 0, apply: (sum, by: number) => [sum + by, null] });
  const { failure } = await findFailure({ machines: [machine], clients: [], faults: [], seeds: 1 });
  assert.match(failure!.witness, /two machines are named "lock"/u);
});

test("a keyed machine answers its clients", async () => {
  const machine = keyed(COUNTER);
  const add = (q: Quorate): Promise<number> => q.keyed(machine).at("key").call(2);
  const { failure } = await findFailure({
    machines: [machine],
    clients: [
      async (q) => {
        await add(q);
      },
    ],
    invariants: [async (q) => ((await add(q)) === 4 ? null : "a command is missing")],
    faults: [],
    seeds: 1,
    seconds: 1,
  });
  assert.equal(failure, null, failure?.witness);
});
