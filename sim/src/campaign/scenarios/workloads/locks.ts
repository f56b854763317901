import { compare, operation } from "@quorate/kv";
import { election, type HeldLock, type Lease } from "@quorate/lock";
import type { CallOptions } from "@quorate/machine";
import { eventually, PATIENT, type PromisedTime } from "../../../world/facts/patience.ts";
import { limitedRights } from "../../../world/tokens-file.ts";
import type { VirtualCluster } from "../../../world/virtual-cluster.ts";
import type { VirtualClient } from "../../../world/virtual-world.ts";
import type { Random } from "../../../world/facts/random.ts";
import type { ScenarioRun } from "../scenario.ts";
import { LockHolders } from "./lock-holders.ts";
import { LEASE_EVENTS, LockLeases } from "./lock-leases.ts";
import { attempt, type Copy, keyTarget, sample, type Target, type Workload, type WorkloadKind } from "./workload.ts";

const NAMES = ["locks/a", "locks/b", "locks/c"];
const FREED: PromisedTime = {
  ms: 20_000,
  promise: "the lock of a dead process is free after about ten seconds (guide/leader-election.md)",
};

/** Clients take locks or are elected, and write under their tokens. Half of the runs also have leases and `holdMsMax`. */
export const locks: WorkloadKind = {
  machines: [],
  steps: ["lock call", "lock call", "lock call", "kv call", "session renew", "session settle"],
  // A holder relies on its lease.
  excludes: ["clock-drift"],
  events: ["fenced write applied", "fenced write refused", "lock not acquired", ...LEASE_EVENTS],
  create: (run, cluster, connect) => new Locks(run, cluster, () => connect(limitedRights(cluster))),
};

class Locks implements Workload {
  readonly targets: readonly Target[] = [keyTarget("locks")];
  readonly #run: ScenarioRun;
  /** Its session outlives the load, and so would a lock request that it has forgotten. */
  readonly #resident: VirtualClient;
  readonly #connect: () => VirtualClient;
  readonly #holders: LockHolders;
  readonly #leases: LockLeases | null;
  /** How often each write may have been applied. A write appends its lock, token and index to one key. */
  readonly #writes: (readonly number[])[] = [];

  constructor(run: ScenarioRun, cluster: VirtualCluster, connect: () => VirtualClient) {
    this.#run = run;
    this.#connect = connect;
    this.#resident = connect();
    this.#holders = new LockHolders(run, cluster);
    this.#leases = run.random("leases").below(2) === 0 ? new LockLeases(run, cluster, this.#holders) : null;
    cluster.clients.push(this.#resident);
  }

  async prepare(client: VirtualClient): Promise<void> {
    await this.#leases?.prepare(client);
  }

  async work(endMs: number): Promise<void> {
    const { world } = this.#run;
    const random = this.#run.random(`locks until ${endMs}`);
    if (this.#leases !== null) this.#leases.abandonsUntilMs = endMs;
    const compete = async (): Promise<void> => {
      for (; world.nowMs < endMs; await world.sleep(random.below(60)))
        this.#run.countCall("locks", await this.step(this.#resident, random, { timeoutMs: random.pick([3, 30, 300]) }));
    };
    await Promise.all([compete(), compete()]);
  }

  async step(client: VirtualClient, random: Random, options: CallOptions): Promise<boolean> {
    if (this.#leases !== null && random.below(2) === 0)
      return this.#leases.step(client, random, options, NAMES, (lease) => this.#write(client, lease, options));
    const holdMsMax = this.#leases === null ? 0 : random.pick([0, 10, 200]);
    const kind = random.pick(["acquire", "acquire", "tryAcquire", "campaign"] as const);
    const names = sample(random, NAMES, kind === "campaign" ? 1 : random.pick([1, 1, 2]));
    const tokenBefore = this.#holders.findHighestToken(names);
    const [askedMs, acquiring] = [
      this.#run.world.time.trueMs,
      { ...options, holdMsMax, delayMs: random.pick([0, 50]) },
    ];
    const { value: held = null } = await attempt(async () =>
      kind === "campaign"
        ? (await election(names[0]!, client.client, client.lock).campaign(new Uint8Array(1), acquiring)).held
        : client.lock[kind](names, acquiring),
    );
    if (held === null) {
      this.#run.hit("lock not acquired");
      return false;
    }
    if (held.token <= tokenBefore) this.#run.fail("Q7", `${names.join()} has token ${held.token} after ${tokenBefore}`);
    this.#holders.addLock(held, askedMs);
    await new Promise<void>((resolve) => client.process.clock.after(random.below(30), resolve));
    await this.#write(client, held, options);
    const { outcome } = await attempt(() => held.release());
    if (outcome === "ok" && random.below(4) === 0) await this.#write(client, held, options);
    return true;
  }

  async verify(client: VirtualClient): Promise<void> {
    const run = this.#run;
    await this.#leases?.verify(client, this.#connect);
    await eventually(
      run.world,
      "Q8",
      async () => {
        const listed = (await client.lock.list({ ...PATIENT, prefix: "locks/" })).locks;
        return listed.length === 0 ? "" : `these locks are in use: ${JSON.stringify(listed)}`;
      },
      { within: FREED },
    );
    const text = (await client.kv.get("locks", PATIENT))?.text ?? "";
    const written = text.split(";").map((write) => write.split(" "));
    for (const name of NAMES) {
      const tokens = written.filter(([lock]) => lock === name).map(([, token]) => Number(token));
      if (tokens.some((token, index) => token < (tokens[index - 1] ?? 0)))
        run.fail("Q7", `the writes under ${name} have the tokens ${tokens.join()}`);
    }
    for (const [index, counts] of this.#writes.entries()) {
      const count = written.filter((write) => write[2] === `${index}`).length;
      if (!counts.includes(count))
        run.fail("V2", `write ${index} was applied ${count} times, not ${counts.join(" or ")}`);
    }
  }

  async verifyCopy(client: VirtualClient, copy: Copy): Promise<void> {
    await this.#leases?.verifyCopy(client, copy);
  }

  async verifyLoss(client: VirtualClient): Promise<void> {
    await this.#leases?.verifyLoss(client);
  }

  async #write({ kv }: VirtualClient, { names, token }: HeldLock | Lease, options: CallOptions): Promise<void> {
    const index = this.#writes.push([0, 1]) - 1;
    const append = operation.append("locks", `${names[0]} ${token} ${index};`);
    const { outcome, value } = await attempt(() =>
      kv.transaction().when(compare.lockHeld(names[0]!, token)).do(append).commit(options),
    );
    if (outcome !== "unknown") this.#writes[index] = [value?.succeeded === true ? 1 : 0];
    if (value !== undefined) this.#run.hit(value.succeeded ? "fenced write applied" : "fenced write refused");
  }
}
