/** A cluster with the diary beside deterministic machines, and what its operator does. */
import { sameBytes } from "@quorate/base";
import { fromReducer, type MachineDefinition, NO_KEEPER, type Shape } from "@quorate/machine";
import type { Members } from "@quorate/paxos";
import { MAIN_GROUP } from "@quorate/ranges";
import { eventually, type PromisedTime } from "../../../world/facts/patience.ts";
import { readLiveImage } from "../../../world/state/live-image.ts";
import type { VirtualCluster } from "../../../world/virtual-cluster.ts";
import type { VirtualNode } from "../../../world/virtual-node.ts";
import type { VirtualClient } from "../../../world/virtual-world.ts";
import { GroupGhost } from "../mix/group-ghost.ts";
import type { ScenarioRun } from "../scenario.ts";
import { attempt, type Step, succeeds } from "../workloads/workload.ts";
import { defineDiary, DIARY, type Form, inbox } from "./diary.ts";
import { StopChecker } from "./stop-checker.ts";
import { Writers } from "./writers.ts";

export const CALL: { readonly timeoutMs: number } = { timeoutMs: 2_000 };
const SERVES: PromisedTime = {
  ms: 12_000,
  promise: "a replica waits about 5 s for a peer that is gone (internals/protocol-stops.md)",
};
const POLL = { pollMs: 250 };
const RESUMES_EVERY_MS = 500;

/** A deterministic machine of the application in the main group. A command adds to it, and returns the sum. */
const meter = fromReducer<number, number, number>({
  name: "meter",
  version: 1,
  initial: 0,
  apply: (sum, amount) => [sum + amount, sum + amount],
});

export interface Layout {
  readonly form: Form;
  readonly hasEffects: boolean;
  readonly nodes: number;
  /** Those of the workloads. */
  readonly machines: readonly unknown[];
}

export class Stage {
  readonly run: ScenarioRun;
  readonly cluster: VirtualCluster;
  readonly checker: StopChecker;
  readonly writers: Writers;
  readonly ranges: GroupGhost;
  /** The code that a node gets at its next start. See `Surroundings.edition`. */
  edition = 0;
  /** The bounds of the meter, and the sums that its increments have returned. */
  readonly #meter = { least: 0, greatest: 0, sums: new Set<number>() };

  constructor(run: ScenarioRun, { form, hasEffects, nodes, machines }: Layout) {
    const others = [meter, ...(hasEffects ? [inbox] : []), ...machines] as MachineDefinition<Shape>[];
    const machinesOf = (node: number, process: number): readonly MachineDefinition<Shape>[] => {
      const onStep = (revision: number): void => this.checker.diaryRuns(node, revision);
      return [defineDiary(form, hasEffects, { node, process, edition: this.edition, onStep }), ...others];
    };
    this.run = run;
    this.cluster = run.createCluster({
      nodes,
      machines: machinesOf(0, 0),
      perNode: ({ id }) => ({ machines: machinesOf(id, this.cluster.node(id).startCount - 1) }),
      // Only a node that knows its version records its results, and checks its replays.
      nodeJs: "26.0.0",
      limits: { checkpointEntries: run.random("checkpoints").pick([20, 100, 1000, 1000]) },
      ownSessionTtlMs: 3_000,
      repairAfterMs: 3_000,
      setup: { impureMachine: DIARY },
    });
    this.checker = new StopChecker(run, this.cluster);
    this.writers = new Writers(run, this.cluster, form, this.checker);
    this.ranges = new GroupGhost(run);
    this.cluster.observe(this.ranges);
  }

  get isStopped(): boolean {
    return this.checker.groups.values().some(({ stop }) => stop !== null);
  }

  /** Increments or reads the meter, and checks that it is linearizable (V1). */
  readonly useMeter: Step = async (client, random, options) => {
    const bounds = this.#meter;
    const [amount, { least }] = [random.below(2), bounds];
    bounds.greatest += amount;
    const machine = client.machine(meter);
    const { outcome, value: sum } = await attempt(() =>
      amount === 0 ? machine.read(null, options) : machine.call(amount, options),
    );
    if (outcome === "not-applied") bounds.greatest -= amount;
    if (sum === undefined) return false;
    if (sum < least + amount || sum > bounds.greatest || (amount > 0 && bounds.sums.has(sum)))
      this.run.fail(
        "V1",
        `the meter shows ${sum} after adding ${amount} to ${least}; at most ${bounds.greatest} were sent`,
      );
    if (amount > 0) bounds.sums.add(sum);
    bounds.least = Math.max(bounds.least, sum);
    return true;
  };

  /** Asks the leaders to resume the diary, and does not wait for them. */
  resume(): void {
    for (const [group, { stop }] of this.checker.groups)
      if (stop?.isReleased === false) this.cluster.groups[group - MAIN_GROUP]!.operator.resumeMachine(DIARY);
  }

  /** Resumes the diary until it runs on equal replicas. A timer that differs may stop it again. */
  async resumeForGood(): Promise<void> {
    await eventually(
      this.run.world,
      "D11",
      () => {
        this.resume();
        return this.isStopped ? "the diary does not resume" : this.#findDifference();
      },
      { pollMs: RESUMES_EVERY_MS },
    );
  }

  /** Waits until no dispute is open, and all replicas are equal, byte for byte. Only a dispute without a keeper needs an operator. */
  async awaitEquality(): Promise<void> {
    await eventually(
      this.run.world,
      "D11",
      () => {
        if (this.checker.groups.values().some(({ keeper }) => keeper === NO_KEEPER)) this.resume();
        return this.#findDifference();
      },
      POLL,
    );
  }

  /** Checks D17: a key, a lock, a keyspace and the meter serve. */
  async checkService(client: VirtualClient): Promise<void> {
    const random = this.run.random("service");
    const calls: Readonly<Record<string, () => Promise<boolean>>> = {
      "a key": () => succeeds(() => client.kv.put("probe", "", CALL)),
      "a lock": () =>
        succeeds(async () => (await client.lock.acquire(`probe ${this.run.world.nowMs}`, CALL)).release()),
      "a keyspace": () => succeeds(() => client.keyspace("probes").put("probe", "", CALL)),
      "the meter": () => this.useMeter(client, random, CALL),
    };
    await Promise.all(
      Object.entries(calls).map(([name, call]) =>
        eventually(this.run.world, "D17", async () => ((await call()) ? "" : `${name} does not serve`), {
          within: SERVES,
        }),
      ),
    );
  }

  /** Changes the members of the main group, again and again until the change is chosen. The keyed groups follow. */
  async changeRole({ id, incarnation }: VirtualNode, role: keyof Pick<Members, "voters" | "nonVoters">): Promise<void> {
    const { members, operator } = this.cluster.groups[0]!;
    await eventually(
      this.run.world,
      "K1",
      () => {
        if (members.currentMembers![role].some(({ node }) => node === id)) return "";
        const leader = operator.leader();
        leader?.process!.enter(() => {
          const main = leader.replicaOf(MAIN_GROUP)!;
          const { members: present, slot } = main.state().membership;
          const [voters, nonVoters] = [present.voters, present.nonVoters].map((list) =>
            list.filter(({ node }) => node !== id),
          );
          const target = { ...present, voters: voters!, nonVoters: nonVoters! };
          target[role] = [...target[role], { node: id, incarnation, zone: 0 }].sort(
            (one, other) => one.node - other.node,
          );
          main.changeMembers(target, () => undefined, { plannedAtSlot: slot });
        });
        return `node ${id} is not among the ${role}`;
      },
      POLL,
    );
  }

  #findDifference(): string {
    const { nodes, groups } = this.cluster;
    for (const [group, { keeper }] of this.checker.groups) {
      if (keeper !== null) return `group ${group} has a dispute, with the keeper ${keeper}`;
      const members = nodes.filter(({ id, isUp }) => isUp && groups[group - MAIN_GROUP]!.operator.isMember(id));
      const states = members.map((node) => node.replicaOf(group)?.state());
      for (const [index, state] of states.entries()) {
        const where = `in group ${group}, node ${members[index]!.id}`;
        if (state === undefined || state.halt) return `${where} does not serve: ${state?.halt?.message}`;
        if (state.isInDoubt === true) return `${where} is in doubt`;
        if (state.appliedTo !== states[0]!.appliedTo) return `${where} is at another slot than node ${members[0]!.id}`;
      }
      // A fault may have damaged rows that their node has not read yet.
      const images = members.map(({ id }) => readLiveImage(this.checker.stateOf(id, group)!));
      const [first, ...others] = images.filter((image) => image instanceof Uint8Array);
      const other = others.find((image) => !sameBytes(image, first!));
      if (other !== undefined) return `in group ${group}, node ${members[images.indexOf(other)]!.id} has another state`;
    }
    return "";
  }
}
