/** Tells a model the order and the times of the log's steps. No answer has those of an expiry or a cancellation. */
import { kvMachine } from "@quorate/kv";
import { countingLockMachine, LockCounts } from "@quorate/lock";
import type { Run } from "../harness/run.ts";
import type { Foreign } from "./plain-locks.ts";

const INPUTS = ["apply", "advance", "sessionEnded"] as const;

/** `apply` also gets the cluster's own lock requests, as they were before an `acquire`. */
type Listener = Record<(typeof INPUTS)[number], (...parameters: never[]) => void>;

/** Gives the nodes the real lock machine, and passes each of its inputs on once, soon after the first replica has it. */
export class Tap {
  listener: Listener | null = null;
  /** The metrics of the first process of node 1, as if it led all the time. */
  readonly counts = new LockCounts(() => true);
  readonly #run: Run;
  readonly #seen = new Set<string>();

  /** Must be called before the nodes start. */
  constructor(run: Run) {
    this.#run = run;
    for (const node of run.cluster.nodes)
      node.configure(() => {
        const counts = node.id === 1 && node.startCount === 1 ? this.counts : new LockCounts(() => false);
        return { services: [kvMachine(), this.#tapDefinition(countingLockMachine(counts))] as never };
      });
  }

  #tapDefinition(definition) {
    const restore = (context, version) => {
      const restoring = definition.restore(context, version);
      return { push: (chunk) => restoring.push(chunk), end: () => this.#tap(restoring.end()) };
    };
    return { ...definition, create: (context) => this.#tap(definition.create(context)), restore };
  }

  #tap(machine) {
    for (const input of INPUTS) {
      const real = machine[input].bind(machine);
      machine[input] = (...parameters) => (this.#hear(machine, input, parameters), real(...parameters));
    }
    return machine;
  }

  #hear(machine, input: (typeof INPUTS)[number], given): void {
    // The replica reuses its objects.
    const step = { ...given[input === "advance" ? 0 : 1] };
    const id = `${step.revision} ${input === "sessionEnded" ? String(given[0]) : input}`;
    if (this.#seen.has(id)) return;
    this.#seen.add(id);
    const { listener } = this;
    if (listener === null) return;
    const first =
      input === "advance" ? [] : [given[0].value ? { ...given[0], value: given[0].value.slice() } : given[0]];
    const parameters = [...first, step, given[0].kind === "acquire" ? findForeign(machine) : null];
    this.#run.spawn(Promise.resolve().then(() => listener[input](...parameters)));
  }
}

function findForeign(machine): Foreign {
  const { locks } = machine.query({ kind: "list", prefix: "quorate/", after: "", limit: 100 });
  return {
    locks: locks.length,
    lockRequests: locks.reduce((sum, lock) => sum + lock.occupantCount + lock.waiterCount, 0),
  };
}
