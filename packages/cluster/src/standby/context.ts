import { QuorateError } from "@quorate/base";
import type { CatalogState, StandbyCommand } from "@quorate/catalog";
import type { Host, Replica } from "@quorate/log";
import type { NodeContext } from "../runtime/node-context.ts";
import type { Arbiter } from "./arbiter.ts";
import type { ForcedNote } from "./forced-note.ts";

/** What the parts in this folder need from their node, once it serves. */
export interface StandbyContext extends NodeContext {
  readonly host: Host;
  readonly main: Replica;
  readonly forcedNote: ForcedNote;
  /** Returns the pause after a round of a duty, which is idle while nothing concerns a standby. */
  pauseMs(): number;
  /** Reads this node's copy of the catalog, which needs no leader. */
  readCatalog(): Promise<CatalogState>;
  changeCatalog(command: StandbyCommand): Promise<void>;
  /** @param name - its addresses, or its name in the members of a group. */
  arbiter(name: string): Arbiter;
}

export function refusal(why: string): QuorateError {
  return new QuorateError("BAD_OPTION", why, { outcome: "not-applied" });
}

/** The arbiter does not answer, or refuses what this node needs of it. */
export class ArbiterError extends QuorateError {}

/** Returns how long ago this process last heard any of `members`; null if it never has. */
export function silenceOf(
  { node: self, host }: Pick<StandbyContext, "node" | "host">,
  members: readonly { readonly node: number }[],
): number | null {
  const heard = [...host.status().silences, { node: self, silentMs: 0 }];
  const silences = heard.filter(({ node }) => members.some((member) => member.node === node));
  return silences.length === 0 ? null : Math.round(Math.min(...silences.map(({ silentMs }) => silentMs)));
}
