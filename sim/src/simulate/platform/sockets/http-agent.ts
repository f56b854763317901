/** Gives each life its own pool in an agent that several share, such as Node's global one. Real sockets stay out of reach. */
import http from "node:http";
import { contexts, type RunScope } from "../context.ts";
import type { Patch } from "../patches.ts";
import { requireStack } from "./limits.ts";

const createTable = (): unknown => Object.create(null);
const POOL_FIELDS = {
  requests: createTable,
  sockets: createTable,
  freeSockets: createTable,
  totalSocketCount: () => 0,
};
const divided = new WeakSet<http.Agent>();

export const agentPatch: Patch = {
  target: http.Agent.prototype,
  names: ["addRequest"],
  handle({ context, self, proceed }) {
    requireStack(context);
    if (!divided.has(self as http.Agent)) divide(self as http.Agent, context.run);
    return proceed();
  },
};

function divide(agent: http.Agent, run: RunScope): void {
  divided.add(agent);
  run.cleanups.add(() => divided.delete(agent));
  for (const [name, create] of Object.entries(POOL_FIELDS)) {
    // By process. The value for all other callers is under `undefined`.
    const values = new Map<object | undefined, unknown>([[undefined, Reflect.get(agent, name)]]);
    Object.defineProperty(agent, name, {
      get() {
        const process = contexts.getStore()?.process;
        return values.getOrInsertComputed(process, () => create());
      },
      set(value) {
        values.set(contexts.getStore()?.process, value);
      },
    });
    run.cleanups.add(() => Object.defineProperty(agent, name, { value: values.get(undefined), writable: true }));
  }
}
