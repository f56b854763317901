import { LeaseBelief } from "../../ghost/lease-belief.ts";
import { PATIENT } from "../../../world/facts/patience.ts";
import type { VirtualClient } from "../../../world/virtual-world.ts";
import type { ScenarioRun } from "../scenario.ts";
import { attempt } from "../workloads/workload.ts";

/** Longer than any session lives, so that only the leases can make the pause after the loss long enough. */
const TTL_MS = 40_000;
const GAP_MS = 300;

/** The primary grants leases until it dies, and the standby misses the last ones. Nobody may get their locks early (lock rule 11). */
export class LostLeases {
  readonly #run: ScenarioRun;
  readonly #holder: VirtualClient;
  readonly #beliefs: LeaseBelief[] = [];

  /** @param holder - a client of the primary. */
  constructor(run: ScenarioRun, holder: VirtualClient) {
    this.#run = run;
    this.#holder = holder;
  }

  /** Takes the lease from which the standby learns the time to live. */
  async prepare(): Promise<void> {
    await this.#take();
  }

  /** Ends with its client. */
  async keepTaking(): Promise<never> {
    for (; ; await this.#run.world.sleep(GAP_MS)) await this.#take();
  }

  stop(): void {
    this.#holder.process.end();
  }

  /** @param client - one of the new primary, which has just taken over. */
  async verify(client: VirtualClient): Promise<void> {
    const run = this.#run;
    const [first, last] = [this.#beliefs[0]!, this.#beliefs.at(-1)!];
    const { value: listing } = await attempt(() => client.lock.describe(last.names[0]!, PATIENT));
    if (listing?.occupantCount === 0) run.hit("lease lost with its entry");
    const takeOver = async (old: LeaseBelief): Promise<void> => {
      if ((await attempt(() => client.lock.extend(old.id, PATIENT))).outcome === "ok")
        run.fail("Y5", `the lease of ${old.names.join()} outlives a loss`);
      let lease;
      do lease = (await attempt(() => client.lock.lease(old.names, { ...PATIENT, ttlMs: 1_000 }))).value;
      while (lease === undefined);
      if (lease.token <= old.token) run.fail("Y4", `${old.names.join()} has token ${lease.token} after ${old.token}`);
      if (old.remainingMs() > 0 && run.world.areClocksWithinDrift)
        run.fail("Y5", `${old.names.join()} is granted ${old.remainingMs().toFixed(0)} ms before its lease ends`);
    };
    await Promise.all([takeOver(first), takeOver(last)]);
  }

  async #take(): Promise<void> {
    const { time } = this.#run.world;
    const calledMs = time.trueMs;
    const lease = await this.#holder.lock.lease(`lease ${this.#beliefs.length}`, { ttlMs: TTL_MS, timeoutMs: 0 });
    this.#beliefs.push(new LeaseBelief(lease, time).add(lease, calledMs));
  }
}
