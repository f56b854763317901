import type { Members } from "@quorate/paxos";
import type { Report } from "../../world/facts/catalogue.ts";
import type { Coverage } from "../../world/facts/coverage.ts";
import { keyedFraction, Purpose } from "../../world/facts/keyed-random.ts";
import type { VirtualNode } from "../../world/virtual-node.ts";
import type { VirtualTime } from "../../world/virtual-time.ts";

/** The longest delay of a repeated request, in milliseconds. */
const DELAY_MS_MAX = 3000;

/** The parts of the simulated world that {@link OutdatedRequests} uses. */
export interface OutdatedRequestsWorld {
  readonly seed: number;
  readonly time: Pick<VirtualTime, "after">;
  readonly coverage: Pick<Coverage, "hit">;
  readonly report: Report;
}

/**
 * Repeats each request for a membership change after a while, as a controller may do that was
 * replaced by another one. If the members have changed meanwhile, the group must refuse the request
 * (G10).
 */
export class OutdatedRequests {
  readonly #world: OutdatedRequestsWorld;
  readonly #group: number;
  readonly #leader: () => Pick<VirtualNode, "id" | "process" | "replicaOf"> | null;
  #count = 0;

  /** @param leader - returns the current leader of the group. */
  constructor(
    world: OutdatedRequestsWorld,
    group: number,
    leader: () => Pick<VirtualNode, "id" | "process" | "replicaOf"> | null,
  ) {
    this.#world = world;
    this.#group = group;
    this.#leader = leader;
  }

  /** @param plannedAtSlot - the slot of the members on which the request was planned. */
  repeatLater(target: Members, plannedAtSlot: number): void {
    const { seed, time } = this.#world;
    this.#count += 1;
    const delayMs = DELAY_MS_MAX * keyedFraction(seed, Purpose.outdatedRequest, this.#group, this.#count);
    time.after(delayMs, () => this.#repeat(target, plannedAtSlot));
  }

  #repeat(target: Members, plannedAtSlot: number): void {
    const { coverage, report } = this.#world;
    const leader = this.#leader();
    const replica = leader?.replicaOf(this.#group) ?? null;
    const slot = replica?.state().membership.slot ?? 0;
    if (leader === null || replica === null || slot <= plannedAtSlot) return;
    coverage.hit("outdated membership change requested");
    const onAnswered = (error: Error | null): void => {
      if (error !== null) return;
      const outdated = `was planned on the members of slot ${plannedAtSlot}, although those of slot ${slot} are in force`;
      report("G10", `node ${leader.id} accepts a membership change of group ${this.#group} that ${outdated}`);
    };
    leader.process?.enter(() => replica.changeMembers(target, onAnswered, { plannedAtSlot }));
  }
}
