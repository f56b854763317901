import type { Composite } from "@quorate/machine";
import type { Done } from "../disk/disk.ts";
import type { Replica } from "../replica/replica.ts";
import type { ReplicaOptions } from "./host-options.ts";

/** A request to open a replica. */
export interface PendingOpen {
  readonly options: ReplicaOptions;
  readonly done: Done<Replica>;
}

/** The groups that the program has opened on this node. They start once the cluster is formed. */
export class PendingGroups {
  /** The state machines of these groups, by group. Also contains groups that are open already. */
  readonly #machines = new Map<number, Pick<Composite, "machines" | "limits">>();
  #opens: PendingOpen[] = [];

  add(options: ReplicaOptions, done: Done<Replica>): void {
    this.#opens.push({ options, done });
    // Not the composite itself: it may become the state, which a snapshot must be able to free.
    const { machines, limits } = options.machine;
    this.#machines.set(options.group, { machines, limits });
  }

  /** Returns the requests that were added since the last call. */
  takeAll(): readonly PendingOpen[] {
    const opens = this.#opens;
    if (opens.length > 0) this.#opens = [];
    return opens;
  }

  /** Forgets a group that this node has left. */
  remove(group: number): void {
    this.#machines.delete(group);
  }

  has(group: number): boolean {
    return this.#machines.has(group);
  }

  get machines(): Iterable<Pick<Composite, "machines" | "limits">> {
    return this.#machines.values();
  }
}
