import assert from "node:assert/strict";
import { test } from "node:test";
import { type Quorate, QuorateError } from "quorate";
import {
  cbor,
  decodeCbor,
  encodeCbor,
  fromReducer,
  type MachineDefinition,
  recordImage,
  recordRestore,
  type Shape,
} from "quorate/machine";
import { type ApplicationFault, type Failure, type LoadTools, findFailure } from "quorate/sim";
import { tracePage } from "../../../sim/src/search/page/trace-page.ts";
import { withSourceLines } from "../source-lines.ts";

/**
 * Finds a bug in a state machine. Two clients send it one command after the other.
 *
 * @param command - returns the command with this number.
 */
async function failureOf<S extends Shape>(
  machine: MachineDefinition<S>,
  command: (count: number) => S["command"],
  faults: readonly ApplicationFault[] = [],
): Promise<Failure> {
  const client = async (q: Quorate, { sleep, random, isLoaded }: LoadTools) => {
    for (let count = 1; isLoaded(); count++) {
      await sleep(200 * random(count));
      await q
        .machine(machine)
        .call(command(count))
        .catch((error: unknown) => {
          if (!(error instanceof QuorateError)) throw error;
        });
    }
  };
  const { failure } = await findFailure({
    machines: [machine],
    clients: [client, client],
    faults,
    seconds: 4,
    nodes: 3,
    seeds: 20,
    shrinkSeconds: 0,
  });
  assert.ok(failure !== null, "the bug is found");
  return failure;
}

function textsOf({ trace }: Failure, kind: "call" | "answer"): readonly string[] {
  return trace.events.filter((event) => event.kind === kind).map(({ text }) => text);
}

interface Deposit {
  readonly to: string;
  readonly amount: number;
}

/** Returns a bank whose deposits return a receipt. `change` may add a bug to both. */
function bank(change: (balance: number, receipt: number) => readonly [number, number]) {
  return fromReducer<Readonly<Record<string, number>>, Deposit, { receipt: number }>({
    name: "bank",
    version: 1,
    initial: {},
    apply: (state, { to, amount }, { revision }) => {
      const [balance, receipt] = change((state[to] ?? 0) + amount, revision);
      return [{ ...state, [to]: balance }, { receipt }];
    },
  });
}

const deposit = (count: number): Deposit => ({ to: count % 2 === 0 ? "anna" : "ben", amount: count });

test("if replicas return different results, the report shows the command and both results", async () => {
  let applied = 0;
  const failure = await failureOf(
    bank((balance) => [balance, ++applied]),
    deposit,
  );
  assert.equal(failure.invariant, "D5");
  assert.match(
    failure.witness,
    /^node \d returned \{receipt: \d+\} for the command bank \{to: "ben", amount: 1\} in slot \d+, but node \d returned \{receipt: \d+\}$/u,
  );
  assert.match(
    withSourceLines(textsOf(failure, "call")[0], import.meta.filename),
    /^bank\.call\(\{to: "ben", amount: 1\}\) \(«.*\.call\(command\(count\)\).*»\)$/u,
  );
  const page = tracePage(failure, failure.trace);
  assert.match(page, /class="words"[^>]*>bank\.call\(\{to: &quot;ben&quot;/u, "the lane of a client shows it");
});

test("if replicas have different states but equal results, the report names the parts that differ", async () => {
  let applied = 0;
  const failure = await failureOf(
    bank((balance, receipt) => [balance + (++applied % 7 === 0 ? 1 : 0), receipt]),
    deposit,
  );
  assert.equal(failure.invariant, "D5");
  assert.match(
    failure.witness,
    /^node \d has another state after slot \d+ than node \d: bank\.(anna|ben) is \d+, not \d+/u,
  );
});

test("a machine that draws a random number is told what to use instead", async () => {
  const failure = await failureOf(
    bank((balance) => [balance, Math.random()]),
    deposit,
  );
  assert.equal(failure.invariant, "X3");
  assert.match(failure.witness, /bank \{to: "ben", amount: 1\}.*used Math\.random\(\).*pass it in the command/u);
});

type JobCommand = { readonly add: string } | "take";

/**
 * Returns a queue that hands out the job that was added first. Its bug: images are sorted by name,
 * so a restored queue has another order.
 */
function jobQueue(): MachineDefinition<Shape> {
  const create = (jobs: Set<string>) => ({
    apply: (command: unknown) => {
      if (command !== "take") return jobs.add((command as { add: string }).add).size;
      const [first = null] = jobs;
      if (first !== null) jobs.delete(first);
      return first;
    },
    image: () => recordImage([encodeCbor([...jobs].sort())].values()),
  });
  const codec = cbor((value) => value);
  return {
    name: "jobs",
    version: 1,
    codecs: { command: codec, result: codec, query: codec, answer: codec, watch: codec, event: codec },
    create: () => create(new Set()),
    restore: () => {
      let jobs: string[] = [];
      return recordRestore(
        (record) => {
          jobs = decodeCbor(record) as string[];
        },
        () => create(new Set(jobs)),
      );
    },
  };
}

test("if a restored replica iterates in another order, the report shows what it returned instead", async () => {
  const command = (count: number): JobCommand => (count % 3 === 0 ? "take" : { add: `job-${(count * 7) % 10}` });
  const failure = await failureOf(jobQueue(), command, ["kill", "power-loss"]);
  assert.equal(failure.invariant, "D5");
  assert.match(
    failure.witness,
    /^node \d returned "job-\d" for the command jobs "take" in slot \d+, but node \d returned "job-\d"$/u,
  );
  assert.ok(textsOf(failure, "answer").some((text) => /^"job-\d"/u.test(text)));
});
