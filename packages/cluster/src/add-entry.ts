import { routerOf } from "@quorate/client";
import type { NodeContext } from "./runtime/node-context.ts";

const TIMEOUT_MS = 2_000;

/**
 * Has an entry chosen in a keyed group, for `HostOptions.onEntryNeeded`, which is called again after a failure. Opening a
 * session changes no data, needs no particular machine, and works on a full disk. One that is open ends or is renewed soon.
 */
export async function addEntry(node: NodeContext, group: number): Promise<void> {
  try {
    await node.client.use(({ client }) => routerOf(client).callerOf(group).session({ timeoutMs: TIMEOUT_MS }));
  } catch (error) {
    node.bugs.triage("clean-up of dead data", error);
  }
}
