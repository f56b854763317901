/** Tells a model the order and the times of the log's steps. No answer has those of an expiry or a cancellation. */
import { kvMachine } from "@quorate/kv";
import { lockMachine } from "@quorate/lock";
import type { ClusterOptions } from "../../cluster/virtual-cluster.ts";
import type { Run } from "../harness/run.ts";

const INPUTS = ["apply", "advance", "sessionEnded"] as const;
/** That of the latest run. A node is known by its clock. */
let hear = (_clock: unknown, _input: string, _parameters: unknown[]): void => undefined;

/** Nodes with the real lock machine, whose inputs `listen` gets. */
export const TAPPED: ClusterOptions = {
  perNode: ({ clock }) => {
    const tap = (machine) => {
      for (const input of INPUTS) {
        const real = machine[input].bind(machine);
        machine[input] = (...parameters) => (hear(clock, input, parameters), real(...parameters));
      }
      return machine;
    };
    const create = (context) => tap(lockMachine.create(context));
    const restore = (context, version) => {
      const restoring = lockMachine.restore(context, version);
      return { push: (chunk) => restoring.push(chunk), end: () => tap(restoring.end()) };
    };
    return { services: [kvMachine(), { ...lockMachine, create, restore }] as never };
  },
};

/** Calls the listener's method for each input once, soon after the first replica has applied it. */
export function listen(run: Run, listener: Record<(typeof INPUTS)[number], (...parameters: never[]) => void>): void {
  const seen = new Set<string>();
  hear = (clock, input, given) => {
    if (!run.cluster.nodes.some(({ process }) => process?.clock === clock)) return;
    // The replica reuses its objects.
    const parameters = structuredClone(given.slice(0, input === "advance" ? 1 : 2));
    const id = `${parameters.at(-1).revision} ${input === "sessionEnded" ? String(parameters[0]) : input}`;
    if (!seen.has(id)) run.spawn(Promise.resolve().then(() => listener[input](...parameters)));
    seen.add(id);
  };
}
