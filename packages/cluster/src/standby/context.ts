import { type Clock, QuorateError } from "@quorate/base";
import type { CatalogState, StandbyCommand } from "@quorate/catalog";
import type { Host, Replica } from "@quorate/log";
import type { AskNode } from "@quorate/placement";
import type { Bugs } from "../runtime/bugs.ts";
import type { Warn } from "../runtime/warnings.ts";
import type { Arbiter } from "./arbiter.ts";

/** What the parts in this folder need from their node, once it serves. */
export interface StandbyContext {
  readonly node: number;
  readonly clock: Clock;
  readonly bugs: Bugs;
  readonly host: Host;
  readonly main: Replica;
  /** Aborted when the node stops. */
  readonly signal: AbortSignal;
  /** Returns the open replicas of all groups. */
  replicas(): readonly Replica[];
  /** Reads this node's copy of the catalog, which needs no leader. */
  readCatalog(): Promise<CatalogState>;
  changeCatalog(command: StandbyCommand): Promise<void>;
  /** @param name - its addresses, or its name in the members of a group. */
  arbiter(name: string): Arbiter;
  readonly ask: AskNode;
  readonly warn: Warn;
}

export function refusal(why: string): QuorateError {
  return new QuorateError("BAD_OPTION", "not-applied", why);
}

/** Returns how long ago this process last heard any of `members`; null if it never has. */
export function silenceOf(
  { node: self, host }: Pick<StandbyContext, "node" | "host">,
  members: readonly { readonly node: number }[],
): number | null {
  const heard = [...host.status().silences, { node: self, silentMs: 0 }];
  const silences = heard.filter(({ node }) => members.some((member) => member.node === node));
  return silences.length === 0 ? null : Math.round(Math.min(...silences.map(({ silentMs }) => silentMs)));
}
