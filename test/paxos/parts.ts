/** Builds the shared state of node 1's engine, for tests of the engine's single parts. */
import {
  ballotOf,
  type DurableState,
  emptyDurableState,
  encodeMembers,
  ENGINE_DEFAULTS,
  type EngineConfig,
  type EngineLimits,
  type Entry,
  type Members,
  type NodeReport,
} from "@quorate/paxos";
import { Core } from "../../packages/paxos/src/core.ts";
import type { EngineActions } from "../../packages/paxos/src/engine-actions.ts";
import type { Peer } from "../../packages/paxos/src/peers.ts";
import { configOf, incarnationOf, majorityOf } from "./nodes.ts";

/** A ballot of node 1, and a lower and a higher one of node 2. */
export const OWN = ballotOf(2, 1);
export const LOW = ballotOf(1, 2);
export const HIGH = ballotOf(3, 2);

export const THREE = majorityOf(1, 2, 3);

export function coreOf(members = THREE, durable: Partial<DurableState> = {}, config: Partial<EngineConfig> = {}): Core {
  return new Core(configOf(1, 1, config), { ...emptyDurableState(members), ...durable });
}

export const limitsOf = (limits: Partial<EngineLimits>): Partial<EngineConfig> => ({
  limits: { ...ENGINE_DEFAULTS.limits, ...limits },
});

export const flexibleOf = (prepare: number, accept: number, members = THREE): Members => ({
  ...members,
  quorum: { kind: "flexible", prepare, accept },
});

export function entryOf(slot: number, ballot = OWN, bytes = 1): Entry {
  return { slot, ballot, origin: ballot, anchored: true, kind: "batch", bytes: new Uint8Array(bytes) };
}

export function changeOf(slot: number, members: Members, ballot = OWN): Entry {
  return { ...entryOf(slot, ballot), kind: "members", bytes: encodeMembers(members) };
}

export const slotsOf = (entries: readonly Entry[]): number[] => entries.map(({ slot }) => slot);

/** Returns the report about a node that is alive and leads nothing, unless `fields` say otherwise. */
export function reportOf(node: number, fields: Partial<NodeReport> = {}): NodeReport {
  const process = { node, incarnation: incarnationOf(node), life: 1, heardMs: 0, isAlive: true, silentMsMax: 300 };
  return { ...process, claimedBallot: 0, membersSlot: 0, confirmedBallot: 0, ...fields };
}

/** Returns what `core` knows about a node, after setting `fields`. */
export function peerOf(core: Core, node: number, fields: Partial<Peer> = {}): Peer {
  return Object.assign(core.peers.findOrCreate(node, incarnationOf(node)), fields);
}

/** Marks all slots up to `slot` as chosen. Those without an entry get a batch. */
export function chooseTo({ learner, votes }: Core, slot: number): void {
  while (learner.chosenTo < slot) {
    if (votes.get(learner.chosenTo + 1) === null) votes.set(entryOf(learner.chosenTo + 1));
    learner.markNextChosen(LOW, () => undefined);
  }
}

/** Chooses a change to `members` in the next slot. */
export function chooseMembers(core: Core, members: Members): void {
  core.votes.set(changeOf(core.learner.chosenTo + 1, members));
  chooseTo(core, core.learner.chosenTo + 1);
}

/** Makes all records durable, and returns them. */
export function sync({ durability, nowMs }: Core) {
  const seq = durability.numberRecords(nowMs);
  const records = durability.records.takeAll();
  durability.persisted(seq, seq, nowMs);
  return records;
}

/** Returns the messages that were sent since the last call, each with its receivers. */
export const takeSent = (core: Core) =>
  core.sends.takeAll().map(({ to, message }) => ({ to, ...message }) as Record<string, never>);

/** Returns the kinds and the receivers of these messages, such as "fetch 2". */
export const takeKinds = (core: Core): string[] =>
  core.sends.takeAll().map(({ to, message }) => `${message.kind} ${to.join()}`);

/** Returns the events since the last call: their kinds, but for ignored messages the reason. */
export const takeEvents = (core: Core): string[] =>
  core.events.takeAll().map((event) => (event.kind === "ignored" ? event.why : event.kind));

/** Records what a part asks of the engine. */
export class Actions implements EngineActions {
  leadership: EngineActions["leadership"] = null;
  readonly campaigns: number[] = [];
  /** For each resignation, the successor. */
  readonly successors: number[] = [];
  learnedCount = 0;

  campaign(ballot: number): void {
    this.campaigns.push(ballot);
  }

  resign(_why: string, successor: number): void {
    this.successors.push(successor);
  }

  onSlotsLearned(): void {
    this.learnedCount++;
  }

  onPromiseRaised(): void {}

  onMembershipChange(): void {}
}
