import type { RequestId } from "@quorate/base";
import type { DurableRecord, Entry } from "@quorate/paxos";
import type { GhostNode } from "../ghost/ghost-node.ts";
import type { Value } from "../../world/state/value.ts";
import { Checker } from "./checker.ts";

/** What has become of the copies of one request. The times are values of `Ghost.eventCount`. */
interface Copies {
  /** The number of copies that were sent, and not refused as not applied. */
  unrefused: number;
  /** When the client last had such a refusal for every copy, and the text of the last one. */
  refusal: { readonly at: number; readonly message: string } | null;
  /** The slot in which the request took effect, and when its batch was first written. */
  effect: { readonly slot: number; readonly writtenAt: number } | null;
}

/**
 * Checks J3 for the answers of nodes: once all copies of a request were refused as not applied, only a later copy may
 * take effect. A client sends the request again, so its caller sees a false refusal only if the deadline passes first.
 */
export class RefusalChecker extends Checker {
  readonly #requests = new Map<string, Copies>();
  readonly #writtenAt = new Map<Value, number>();

  override requestSent(_client: number, session: number, number: number): void {
    // A request that opens a session may be applied twice.
    if (session === 0) return;
    const name = nameOf({ session, number });
    const copies = this.#requests.get(name);
    if (copies === undefined) this.#requests.set(name, { unrefused: 1, refusal: null, effect: null });
    else copies.unrefused += 1;
  }

  /** Called when a client receives the outcome `not-applied` for one copy of a request. */
  copyRefused(request: RequestId, message: string): void {
    const copies = this.#requests.get(nameOf(request));
    if (copies === undefined || --copies.unrefused > 0) return;
    copies.refusal = { at: this.ghost.eventCount, message };
    this.#check(request, copies);
  }

  override recordProduced(_node: GhostNode, _record: DurableRecord, value: Value | null): void {
    if (value?.kind === "batch" && !this.#writtenAt.has(value)) this.#writtenAt.set(value, this.ghost.eventCount);
  }

  override applied(_node: number, entry: Entry): void {
    for (const { request, settlement, isNew } of this.ghost.outcomes.all) {
      const copies = isNew && settlement.error === "" ? this.#requests.get(nameOf(request)) : undefined;
      if (copies === undefined || copies.effect !== null) continue;
      const writtenAt = this.#writtenAt.get(this.ghost.values.valueOf(entry)) ?? Infinity;
      copies.effect = { slot: entry.slot, writtenAt };
      this.#check(request, copies);
    }
  }

  #check(request: RequestId, { refusal, effect }: Copies): void {
    if (refusal === null || effect === null || effect.writtenAt > refusal.at) return;
    const what = `request ${nameOf(request)} was applied in slot ${effect.slot}`;
    this.report("J3", `${what}, but all copies that had been sent were refused as not applied: ${refusal.message}`);
  }
}

function nameOf({ session, number }: RequestId): string {
  return `${session}:${number}`;
}
