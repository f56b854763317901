import { keyed } from "@quorate/keyed";
import { type CallOptions, PersistentMap } from "@quorate/machine";
import { MAIN_GROUP } from "@quorate/ranges";
import type { InvariantId } from "../../../world/facts/catalogue.ts";
import { TINY_SNAPSHOT_STEPS } from "../../../world/facts/low-limits.ts";
import { eventually, PATIENT } from "../../../world/facts/patience.ts";
import { STEPS_BY_PROTOCOL } from "../../../world/facts/steps.ts";
import type { VirtualCluster } from "../../../world/virtual-cluster.ts";
import type { VirtualClient } from "../../../world/virtual-world.ts";
import type { Random } from "../../../world/facts/random.ts";
import type { ScenarioRun, Strikes, Struck } from "../scenario.ts";
import {
  compareWithModel,
  defineLeases,
  type Leases,
  type Replaced,
  type SentCommand,
  type TakeLeases,
} from "./map-leases.ts";
import { FILLER, MapSnapshots, MID_MAP_EVENTS } from "./map-snapshots.ts";
import {
  attempt,
  type Copy,
  drawNames,
  roomTarget,
  sample,
  succeeds,
  type Target,
  type Workload,
  type WorkloadKind,
} from "./workload.ts";

const KEYS = Array.from({ length: 40 }, (_, index) => (index - 10) / 2);
const TTLS_MS = [5, 100, 1_000];

const plain = defineLeases("leases", FILLER);
const rooms = keyed(defineLeases("lease-rooms", []), { endsSessionsOnMove: true });

/** A reducer with persistent maps runs in the main group, and in rooms that move. */
export const maps: WorkloadKind = {
  machines: [plain, rooms],
  steps: [...STEPS_BY_PROTOCOL.maps, ...STEPS_BY_PROTOCOL.maps, ...STEPS_BY_PROTOCOL.maps, "decide"],
  lowers: TINY_SNAPSHOT_STEPS,
  always: ["workload"],
  loadMs: 2_500,
  events: MID_MAP_EVENTS,
  create: (run, cluster) => new Maps(run, cluster),
};

interface Instance {
  /** Null for the machine in the main group. */
  readonly room: string | null;
  readonly sent: SentCommand[];
}

class Maps implements Workload {
  readonly targets: readonly Target[];
  readonly strikes: Strikes;
  readonly #run: ScenarioRun;
  readonly #main: Instance = { room: null, sent: [] };
  readonly #rooms: readonly Instance[];

  constructor(run: ScenarioRun, cluster: VirtualCluster) {
    const names = drawNames(run.random("maps"), 2);
    this.#run = run;
    this.#rooms = names.map((room) => ({ room, sent: [] }));
    this.targets = names.map((name) => roomTarget(rooms.name, name));
    const snapshots = run.hasLow("images.") ? new MapSnapshots(cluster) : null;
    this.strikes = {
      outage(random) {
        snapshots?.armCrashes(random);
        return killFollower(cluster, random);
      },
    };
    if (snapshots === null) return;
    cluster.observe(snapshots);
    // A node that was down for a moment then needs a snapshot.
    for (const node of cluster.nodes) node.configure({ limits: { checkpointEntries: 4, heldEntriesMax: 1 } });
  }

  step(client: VirtualClient, random: Random, options: CallOptions): Promise<boolean> {
    const instance = random.pick([this.#main, this.#main, this.#main, ...this.#rooms]);
    const kind = random.below(8);
    if (kind === 0) return succeeds(() => this.#check(client, instance, options));
    if (kind > 1) {
      const call = async ([command]: readonly TakeLeases[]): Promise<Replaced[]> => [
        await handleOf(client, instance).call(command!, options),
      ];
      return this.#send([instance], random, random.pick([...TTLS_MS, null]), call);
    }
    // A transaction has no session, so its leases need a TTL.
    return this.#send(this.#rooms, random, random.pick(TTLS_MS), async ([first, second]) => {
      const [one, other] = this.#rooms.map(({ room }) => client.keyed(rooms).at(room!));
      const { succeeded, results } = await client.atomic().call(one!, first!).call(other!, second!).commit(options);
      return succeeded ? (results as readonly Replaced[]) : null;
    });
  }

  async verify(client: VirtualClient): Promise<void> {
    for (const instance of [this.#main, ...this.#rooms]) {
      await eventually(this.#run.world, "R3", async () => {
        const { leases } = await this.#check(client, instance, PATIENT);
        return leases.size === 0 ? "" : `${nameOf(instance)} still has ${JSON.stringify(leases)}`;
      });
    }
  }

  async verifyCopy(client: VirtualClient, { wholeAtMs }: Copy): Promise<void> {
    if (wholeAtMs === null) return;
    for (const instance of [this.#main, ...this.#rooms]) await this.#check(client, instance, PATIENT, "V5", wholeAtMs);
  }

  /** @param call - applies one command for each of `instances`. It returns null if they are refused. */
  async #send(
    instances: readonly Instance[],
    random: Random,
    ttlMs: number | null,
    call: (commands: readonly TakeLeases[]) => Promise<readonly Replaced[] | null>,
  ): Promise<boolean> {
    const keys = sample(random, KEYS, random.pick([1, 2, 5])).sort((one, other) => one - other);
    const ttlsMs = keys.map((key) => [key, ttlMs] as const);
    const commands = instances.map(({ sent }) => ({
      id: sent.length,
      ttlsMs: PersistentMap.from(ttlsMs),
      isRefused: random.below(10) === 0,
    }));
    const mayApply = !commands.some(({ isRefused }) => isRefused);
    for (const { sent } of instances) sent.push({ ttlsMs, mayApply, reply: null });
    const { outcome, value: results } = await attempt(() => call(commands));
    for (const [index, { sent }] of instances.entries()) {
      const command = sent[commands[index]!.id]!;
      if (results) command.reply = { atMs: this.#run.world.nowMs, replaced: [...results[index]!] };
      else if (outcome !== "unknown") command.mayApply = false;
    }
    return outcome === "ok";
  }

  async #check(
    client: VirtualClient,
    instance: Instance,
    options: CallOptions,
    invariant: InvariantId = "V11",
    sinceMs: number = this.#run.world.nowMs,
  ): Promise<Leases> {
    const state = await handleOf(client, instance).read(null, options);
    const hasFiller = instance.room !== null || [...state.filler.values()].join() === FILLER.join();
    const problem = hasFiller ? compareWithModel(state, instance.sent, sinceMs) : "its filler has changed";
    if (problem !== "") this.#run.fail(invariant, `${nameOf(instance)}: ${problem}`);
    return state;
  }
}

interface Handle {
  call(command: TakeLeases, options: CallOptions): Promise<Replaced>;
  read(query: null, options: CallOptions): Promise<Leases>;
}

function handleOf(client: VirtualClient, { room }: Instance): Handle {
  return room === null ? client.machine(plain) : client.keyed(rooms).at(room);
}

function nameOf({ room }: Instance): string {
  return room === null ? `machine ${plain.name}` : `room ${room} of ${rooms.name}`;
}

/** At its restart, it loads its own snapshot, and then often needs that of the leader. */
function killFollower({ nodes }: VirtualCluster, random: Random): Struck | null {
  const followers = nodes.filter((node) => node.openBallotIn(MAIN_GROUP) === 0);
  if (followers.length === 0 || !nodes.every(({ areAllServing }) => areAllServing)) return null;
  const node = random.pick(followers);
  node.kill();
  return { target: `node ${node.id}`, end: () => node.supervisor.start() };
}
