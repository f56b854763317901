import {
  createEngine,
  type DurableState,
  type DurableRecord,
  emptyDurableState,
  type Engine,
  type EngineConfig,
  type EngineLimits,
  type EngineEvent,
  type Entry,
  FIRST_ORDER_STATE,
  type Learn,
  type MembershipEpoch,
  type Members,
  type Message,
  type OrderState,
  orderStateAfter,
  type Output,
  type Sender,
} from "@quorate/paxos";
import { valueIdentity } from "../../sim/src/world/state/value-identity.ts";
import { configOf, incarnationOf } from "./nodes.ts";

/** The state of a node's state machine: a summary of all batches that took effect. */
export interface MachineState {
  readonly orderState: OrderState;
  readonly revision: number;
  readonly digest: number;
}

export const FIRST_STATE: MachineState = { orderState: FIRST_ORDER_STATE, revision: 0, digest: 0 };

/** Returns the state after one more chosen entry. A void batch changes nothing (rule 9). */
export function stateAfter({ orderState, revision, digest }: MachineState, entry: Entry): MachineState {
  const after = orderStateAfter(orderState, entry);
  if (entry.kind !== "batch" || !after.tookEffect) return { orderState: after, revision, digest };
  return { orderState: after, revision: revision + 1, digest: Math.imul(digest, 31) ^ valueIdentity(entry.bytes) };
}

/** Sent by a host instead of entries that its log no longer has. */
export interface Snapshot {
  readonly kind: "snapshot";
  readonly slot: number;
  readonly membership: MembershipEpoch;
  readonly state: MachineState;
}

/** A message in flight. */
export interface Flying {
  readonly from: Sender;
  readonly to: number;
  readonly message: Message | Snapshot;
}

/** One node: its engine, its disk, and the state that its host keeps. */
export interface LabNode {
  readonly id: number;
  incarnation: number;
  /** The engine reported `removed`: the group no longer needs this node's disk. */
  removed: boolean;
  engine: Engine;
  durable: DurableState;
  /** The state in the newest snapshot on the disk. */
  saved: MachineState;
  /** Whether records become durable as soon as the engine hands them out. */
  syncs: boolean;
  /** Records written but not synced, one list per write. */
  pending: { readonly seq: number; readonly records: readonly DurableRecord[] }[];
  /**
   * Overwritten entries by slot: what a damaged disk may still return instead of the newest one.
   */
  readonly older: Map<number, Entry>;
  /** The chosen entries that the engine has handed out since the last start. */
  readonly log: Map<number, Entry>;
  state: MachineState;
  membership: MembershipEpoch;
  openBallot: number;
  leader: number;
  chosenTo: number;
  /** All events of its engines. */
  readonly events: EngineEvent[];
  /** All answers of its engines to reads. */
  readonly reads: Output["reads"][number][];
  up: boolean;
  /**
   * Whether the replica has left the group and deleted its data. It is down until it gets a snapshot
   * of a slot above `durable.base`.
   */
  hasLeft: boolean;
  unit: number;
  life: number;
  /** Speed of this node's clock relative to real time; 1 is exact. */
  readonly rate: number;
  tickedMs: number;
}

/** Returns a node with an empty disk. */
export function newNode(id: number, members: Members, config: Partial<EngineConfig>, rate: number): LabNode {
  const durable = emptyDurableState(members);
  return {
    id,
    incarnation: incarnationOf(id),
    removed: false,
    engine: createEngine(configOf(id, 1, config), durable),
    durable,
    saved: FIRST_STATE,
    syncs: false,
    pending: [],
    older: new Map<number, Entry>(),
    log: new Map<number, Entry>(),
    state: FIRST_STATE,
    membership: durable.memberships[0]!,
    openBallot: 0,
    leader: 0,
    chosenTo: 0,
    events: [],
    reads: [],
    up: true,
    hasLeft: false,
    unit: 0,
    life: 1,
    rate,
    tickedMs: -1,
  };
}

/**
 * Returns what a host sends to a node that lacks the chosen slots from `slotFrom` on: entries of its
 * log, or else its newest snapshot. Null if it has neither.
 */
export function supplyOf(
  { durable, log, chosenTo, saved }: Pick<LabNode, "durable" | "log" | "chosenTo" | "saved">,
  slotFrom: number,
  limits: EngineLimits,
): Learn | Snapshot | null {
  const { base, memberships } = durable;
  const entries: Entry[] = [];
  const floors: number[] = [];
  for (let slot = slotFrom; slot <= chosenTo && entries.length < limits.messageEntriesMax; slot++) {
    const entry = log.get(slot);
    if (entry === undefined || slot <= base) break;
    if (entry.kind === "members") {
      const known = memberships.find((set) => set.slot === slot);
      if (known === undefined) break;
      floors.push(known.floor);
    }
    entries.push(entry);
  }
  if (entries.length > 0) return { kind: "learn", entries, floors, chosenTo };
  if (base < slotFrom) return null;
  const membership = memberships.findLast((set) => set.slot <= base)!;
  return { kind: "snapshot", slot: base, membership, state: saved };
}
