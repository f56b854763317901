import type { HeldLock } from "@quorate/lock";
import type { LeaseBelief } from "../../ghost/lease-belief.ts";
import type { VirtualCluster } from "../../../world/virtual-cluster.ts";
import type { ScenarioRun } from "../scenario.ts";

interface Belief {
  readonly token: number;
  readonly isReliedOn: () => boolean;
}

/** Checks that no two clients rely on one exclusive lock at a time (Q7). */
export class LockHolders {
  readonly #run: ScenarioRun;
  readonly #cluster: VirtualCluster;
  /** By lock: the holder with the highest token. */
  readonly #latest = new Map<string, Belief>();

  constructor(run: ScenarioRun, cluster: VirtualCluster) {
    this.#run = run;
    this.#cluster = cluster;
  }

  findHighestToken(names: readonly string[]): number {
    return Math.max(...names.map((name) => this.#latest.get(name)?.token ?? 0));
  }

  /** @param askedMs - the true time of its request. A trap may close a session without telling its client. */
  addLock(held: HeldLock, askedMs: number): void {
    const { world } = this.#run;
    let untilMs = world.nowMs + held.remainingMs();
    held.onState((state) => state === "held" || state === "jeopardy" || (untilMs = 0));
    const isReliedOn = (): boolean => untilMs > world.nowMs && askedMs > this.#cluster.stepTraps.sessionClosedMs;
    this.#add(held.names, { token: held.token, isReliedOn });
  }

  /** Must be called again after each extension. */
  addLease(lease: LeaseBelief): void {
    this.#add(lease.names, { token: lease.token, isReliedOn: () => lease.remainingMs() > 0 });
  }

  #add(names: readonly string[], belief: Belief): void {
    for (const name of names) {
      const other = this.#latest.get(name) ?? belief;
      const [older, newer] = other.token < belief.token ? [other, belief] : [belief, other];
      if (older.token < newer.token && older.isReliedOn())
        this.#run.fail("Q7", `${name} is held under the tokens ${older.token} and ${newer.token}`);
      this.#latest.set(name, newer);
    }
  }
}
