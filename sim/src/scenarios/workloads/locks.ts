import { compare, operation } from "@quorate/kv";
import { election, type HeldLock } from "@quorate/lock";
import type { CallOptions } from "@quorate/machine";
import { eventually, PATIENT, type PromisedTime } from "../../facts/patience.ts";
import { limitedRights } from "../../world/tokens-file.ts";
import type { VirtualCluster } from "../../world/virtual-cluster.ts";
import type { VirtualClient } from "../../world/virtual-world.ts";
import type { Random } from "../random.ts";
import type { ScenarioRun } from "../scenario.ts";
import { attempt, keyTarget, sample, type Target, type Workload, type WorkloadKind } from "./workload.ts";

const NAMES = ["locks/a", "locks/b", "locks/c"];
const FREED: PromisedTime = {
  ms: 20_000,
  promise: "the lock of a dead process is free after about ten seconds (guide/leader-election.md)",
};

/** A client relies on a lock until `untilMs`. */
interface Belief {
  readonly token: number;
  readonly askedMs: number;
  untilMs: number;
}

/** Clients take locks or are elected, and write under their tokens. */
export const locks: WorkloadKind = {
  machines: [],
  steps: ["lock call", "lock call", "lock call", "kv call", "session renew", "session settle"],
  // A holder relies on its lease.
  excludes: ["clock-drift"],
  events: ["fenced write applied", "fenced write refused", "lock not acquired"],
  create: (run, cluster, connect) => new Locks(run, cluster, connect(limitedRights(cluster))),
};

class Locks implements Workload {
  readonly targets: readonly Target[] = [keyTarget("locks")];
  readonly #run: ScenarioRun;
  readonly #cluster: VirtualCluster;
  /** Its session outlives the load, and so would a claim that it has forgotten. */
  readonly #resident: VirtualClient;
  /** By lock: the holder with the highest token. */
  readonly #latest = new Map<string, Belief>();
  /** How often each write may have been applied. A write appends its lock, token and index to one key. */
  readonly #writes: (readonly number[])[] = [];

  constructor(run: ScenarioRun, cluster: VirtualCluster, resident: VirtualClient) {
    this.#run = run;
    this.#cluster = cluster;
    this.#resident = resident;
    cluster.clients.push(resident);
  }

  async work(endMs: number): Promise<void> {
    const { world } = this.#run;
    const random = this.#run.random(`locks until ${endMs}`);
    const compete = async (): Promise<void> => {
      for (; world.nowMs < endMs; await world.sleep(random.below(60)))
        this.#run.countCall("locks", await this.step(this.#resident, random, { timeoutMs: random.pick([3, 30, 300]) }));
    };
    await Promise.all([compete(), compete()]);
  }

  async step(client: VirtualClient, random: Random, options: CallOptions): Promise<boolean> {
    const kind = random.pick(["acquire", "acquire", "tryAcquire", "campaign"] as const);
    const names = sample(random, NAMES, kind === "campaign" ? 1 : random.pick([1, 1, 2]));
    const tokenBefore = Math.max(...names.map((name) => this.#latest.get(name)?.token ?? 0));
    const [askedMs, acquiring] = [this.#run.world.time.trueMs, { ...options, delayMs: random.pick([0, 50]) }];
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
    this.#rely(held, askedMs);
    await new Promise<void>((resolve) => client.process.clock.after(random.below(30), resolve));
    await this.#write(client, held, options);
    const { outcome } = await attempt(() => held.release());
    if (outcome === "ok" && random.below(4) === 0) await this.#write(client, held, options);
    return true;
  }

  async verify(client: VirtualClient): Promise<void> {
    const run = this.#run;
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

  #rely(held: HeldLock, askedMs: number): void {
    const { nowMs } = this.#run.world;
    const belief = { token: held.token, askedMs, untilMs: nowMs + held.remainingMs() };
    held.onState((state) => state === "held" || state === "jeopardy" || (belief.untilMs = 0));
    for (const name of held.names) {
      const other = this.#latest.get(name) ?? { token: 0, askedMs, untilMs: 0 };
      const [older, newer] = other.token < belief.token ? [other, belief] : [belief, other];
      const isWarned = older.askedMs > this.#cluster.stepTraps.sessionClosedMs;
      if (older.untilMs > nowMs && isWarned)
        this.#run.fail("Q7", `${name} is held under the tokens ${older.token} and ${newer.token}`);
      this.#latest.set(name, newer);
    }
  }

  async #write({ kv }: VirtualClient, { names, token }: HeldLock, options: CallOptions): Promise<void> {
    const index = this.#writes.push([0, 1]) - 1;
    const append = operation.append("locks", `${names[0]} ${token} ${index};`);
    const { outcome, value } = await attempt(() =>
      kv.transaction().when(compare.lockHeld(names[0]!, token)).do(append).commit(options),
    );
    if (outcome !== "unknown") this.#writes[index] = [value?.succeeded === true ? 1 : 0];
    if (value !== undefined) this.#run.hit(value.succeeded ? "fenced write applied" : "fenced write refused");
  }
}
