import { decodeReport, type Place, RANGES_MACHINE, rangesQueries, type RangesReport } from "@quorate/keyed";
import { type Composite, decodeBatch } from "@quorate/machine";
import type { Entry } from "@quorate/paxos";
import { ALL_KEYS, hasKey, MAIN_GROUP, overlaps, ROUTING_END } from "@quorate/ranges";
import { IgnoringObserver } from "../../../world/facts/observer.ts";
import { nameCommand } from "../../../world/facts/steps.ts";
import type { ScenarioRun } from "../scenario.ts";
import type { Target } from "../workloads/workload.ts";

const OWNERSHIP_STEPS = new Set(["reserve-slice", "import", "resolve", "close", "repair"]);
const STATUS_QUERY = rangesQueries.encode({ kind: "status" });

interface GroupState {
  slot: number;
  /** The machines of the replica that has applied `slot` first. */
  composite: Composite;
  /** By machine. A closed group serves nothing, and has none. */
  owned: ReadonlyMap<string, readonly Place[]> | null;
  readonly digests: Map<number, number>;
}

/** Knows the latest state of each keyed group that any replica has reached, and checks R1 at each change. */
export class GroupGhost extends IgnoringObserver {
  readonly #run: ScenarioRun;
  readonly #groups = new Map<number, GroupState>();
  #isStopped = false;

  constructor(run: ScenarioRun) {
    super();
    this.#run = run;
  }

  get groups(): number[] {
    return [...this.#groups.keys()].sort((one, other) => one - other);
  }

  override applied(_node: number, entry: Entry, tookEffect: boolean, composite: Composite, group: number): void {
    if (group !== MAIN_GROUP && tookEffect && entry.kind === "batch" && !this.#isStopped)
      this.#noteBatch(group, composite, entry.bytes, entry.slot);
  }

  /** Must be called before logs may go back. */
  stop(): void {
    this.#isStopped = true;
  }

  /** Returns undefined while the key moves. */
  findOwner({ machine, key }: Target): Place | undefined {
    return this.#listOwned(machine).find(({ span }) => hasKey(span, key));
  }

  /** Whether the group had this digest after `slot`. */
  hasReached(group: number, slot: number, digest: number): boolean {
    return this.#groups.get(group)?.digests.get(slot) === digest;
  }

  /** Describes what the protocol has not cleaned up, by default of all kinds; empty if there is nothing. */
  describeLeftovers(kinds?: readonly string[]): string {
    for (const [group, { composite }] of this.#groups) {
      const { intents, outcomes, claims, uploads, pauses, closing } = statusOf(composite);
      const left = {
        intents,
        outcomes,
        claims,
        uploads,
        pauses,
        closings: closing === null ? 0 : 1,
      };
      if (Object.entries(left).some(([kind, count]) => count > 0 && (kinds?.includes(kind) ?? true)))
        return `group ${group} has ${JSON.stringify(left)}`;
    }
    return "";
  }

  /** Describes a span without an owner; empty if there is none. */
  describeGap(machines: readonly string[]): string {
    // Without keyed machines, the groups are created when a keyspace is first used.
    for (const machine of this.#groups.size === 0 ? [] : machines) {
      const owned = this.#listOwned(machine);
      const gap = ["", ...owned.map(({ span }) => span.end)].find(
        (bound) => bound !== ROUTING_END && !owned.some(({ span }) => span.from === bound),
      );
      if (gap !== undefined) return `no group owns the keys of ${machine} from "${gap}"`;
    }
    return "";
  }

  #listOwned(machine: string): Place[] {
    return [...this.#groups.values()].flatMap(({ owned }) => owned?.get(machine) ?? []);
  }

  #noteBatch(group: number, composite: Composite, batch: Uint8Array, slot: number): void {
    const state = this.#groups.get(group) ?? { slot: 0, composite, owned: null, digests: new Map() };
    if (slot <= state.slot || !composite.versions.has(RANGES_MACHINE)) return;
    this.#groups.set(group, Object.assign(state, { slot, composite }));
    state.digests.set(slot, composite.digest);
    const steps = decodeBatch(batch).commands.map(({ machine, command }) => nameCommand(machine, command));
    if (state.owned !== null && !steps.some((step) => OWNERSHIP_STEPS.has(step))) return;
    state.owned = null;
    const owned = readOwned(composite);
    for (const [machine, places] of owned) {
      for (const other of this.#listOwned(machine)) {
        const place = places.find(({ span }) => overlaps(span, other.span));
        if (place !== undefined) this.#run.fail("R1", `${machine} has two owners: ${JSON.stringify([place, other])}`);
      }
    }
    state.owned = owned;
  }
}

function statusOf(composite: Composite): Extract<RangesReport, { kind: "status" }> {
  return decodeReport("status", composite.query(RANGES_MACHINE, STATUS_QUERY));
}

function readOwned(composite: Composite): Map<string, readonly Place[]> {
  const { sizes, closing } = statusOf(composite);
  return new Map(
    (closing === null ? sizes : []).map(({ machine }) => {
      const query = rangesQueries.encode({ kind: "places", machine, span: ALL_KEYS });
      const { places } = decodeReport("places", composite.query(RANGES_MACHINE, query));
      return [machine, places.filter(({ state }) => state === "owned")];
    }),
  );
}
