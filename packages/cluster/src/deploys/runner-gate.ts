/**
 * Lets the calls, timers and reads of a node through to its runners: few at a time, and in fair turns (deploy rule 26).
 *
 * 1. An entrant passes at once if nothing waits, and its runner has less than `AHEAD_MS` of work.
 * 2. Otherwise it joins a flow for each of its rooms. A flow has the waiting calls of one caller for one room.
 * 3. The first entrant of a flow has a turn in its lane. `admit` serves the turns while the lanes have space.
 * 4. An admitted entrant counts as work ahead of the runner until it leaves. If it must run again, it enters again.
 * 5. One that cannot begin yet is held. It does not count then, and nothing else is admitted for its rooms.
 *
 * Invariants:
 * - A flow is sorted by serial, and an entrant is admitted only if it is the first in all its flows.
 * - A flow has a turn, or is parked at a held room, or its first entrant is behind an older one in another flow.
 *   So the oldest entrant always moves on.
 * - Safety depends on nothing here.
 */
import { type Clock, Knob } from "@quorate/base";
import type { StatusFields } from "@quorate/client";
import { functionOf } from "./code-health.ts";
import { FairTurns, type Turn } from "./fair-turns.ts";
import { MethodTimes } from "./method-times.ts";
import type { RunnerLoad } from "./runner-load.ts";
import { type Lane, LANES } from "./runner-pool.ts";

const AHEAD_MS = new Knob("app.aheadMs", 50);
/** If a call takes less than half of at least `costMsMin`, so many turns of its caller are estimated again. */
const REVISION = { costMsMin: 2, turnsMax: 100 };

/** A command, a timer or a read. */
export interface Work {
  readonly caller: string;
  /** Its place in the order of arrival, among the work of its caller. */
  readonly serial: number;
  readonly calls: readonly { readonly key: string; readonly method: string }[];
  /** A read waits for no call of its room. */
  readonly isRead: boolean;
  /** The answer may change while it waits. */
  findLane(): Lane;
  /** Called when it is admitted. */
  begin(): void;
}

/** What the gate knows of a piece of work. Only the gate changes it. */
export class Entrant {
  readonly work: Work;
  /** For each call, such as `accounts.add`. */
  readonly functions: readonly string[];
  state: "outside" | "waiting" | "admitted" | "held" = "outside";
  /** This field and the next are valid while it is admitted. */
  lane: Lane = "fast";
  costMs = 0;
  /** When it began to wait; Infinity if it has not waited since it last ran. */
  sinceMs: number = Infinity;
  flows: readonly Flow[] = NO_FLOWS;

  constructor(work: Work) {
    this.work = work;
    this.functions = work.calls.map(({ key, method }) => functionOf(key, method));
  }
}

interface Flow {
  readonly name: string;
  readonly room: string;
  readonly entrants: Entrant[];
  turn: Turn<Flow> | null;
  /** The lane of `turn`. */
  lane: Lane;
}

interface HeldRoom {
  holders: number;
  /** The flows whose turn has come meanwhile. */
  readonly parked: Set<Flow>;
}

class LaneState {
  readonly turns = new FairTurns<Flow>();
  readonly times = new MethodTimes();
  admitted = 0;
  aheadMs = 0;

  get hasSpace(): boolean {
    return this.aheadMs < AHEAD_MS.value;
  }
}

const NO_FLOWS: readonly Flow[] = [];

export class RunnerGate {
  readonly #clock: Clock;
  readonly #load: RunnerLoad;
  readonly #wake: () => void;
  readonly #lanes = { fast: new LaneState(), trial: new LaneState(), slow: new LaneState() };
  readonly #flows = new Map<string, Flow>();
  readonly #heldRooms = new Map<string, HeldRoom>();

  /** @param wake - must call `admit` at the end of this turn. */
  constructor(clock: Clock, load: RunnerLoad, wake: () => void) {
    this.#clock = clock;
    this.#load = load;
    this.#wake = wake;
  }

  /** Takes new work. */
  enter(entrant: Entrant): void {
    if (this.#flows.size > 0 || this.#heldRooms.size > 0) return this.enqueue(entrant);
    const lane = entrant.work.findLane();
    if (!this.#lanes[lane].hasSpace) return this.enqueue(entrant);
    this.#count(entrant, lane);
    entrant.work.begin();
  }

  /** Lets an entrant wait for its turn, ahead of the later ones of its flows. */
  enqueue(entrant: Entrant): void {
    this.leave(entrant);
    const { work } = entrant;
    entrant.state = "waiting";
    entrant.sinceMs = Math.min(entrant.sinceMs, this.#clock.nowMs());
    entrant.flows = roomsOf(work).map((room) => this.#openFlow(work.caller, room));
    for (const flow of entrant.flows) {
      const { entrants } = flow;
      if ((entrants.at(-1)?.work.serial ?? -Infinity) < work.serial) entrants.push(entrant);
      else entrants.splice(findPlace(entrants, work.serial), 0, entrant);
      if (entrants[0] === entrant) this.#giveTurn(flow);
    }
    this.#wake();
  }

  /** Admits waiting entrants, as far as the runners have space. */
  admit(): void {
    while (this.#flows.size > 0) {
      // Serving one lane may give a turn in another.
      const lane = LANES.find((each) => this.#lanes[each].hasSpace && !this.#lanes[each].turns.isEmpty);
      if (lane === undefined) return;
      this.#serve(this.#lanes[lane].turns.take(), lane);
    }
  }

  /** Counts an entrant as admitted, without a turn, and without a call of `begin`. */
  force(entrant: Entrant): void {
    this.leave(entrant);
    this.#count(entrant, entrant.work.findLane());
  }

  /** For an admitted entrant that must wait for its rooms. `force` ends that. */
  hold(entrant: Entrant): void {
    if (entrant.state === "held") return;
    this.leave(entrant);
    entrant.state = "held";
    for (const room of roomsOf(entrant.work)) {
      const held = this.#heldRooms.get(room) ?? { holders: 0, parked: new Set() };
      held.holders++;
      this.#heldRooms.set(room, held);
    }
  }

  /** Whether an earlier call of the same caller for one of its rooms has come back, and waits. */
  isOvertaking({ work }: Entrant): boolean {
    if (this.#flows.size === 0) return false;
    const firstOf = (room: string): Entrant | undefined => this.#flows.get(nameFlow(work.caller, room))?.entrants[0];
    return roomsOf(work).some((room) => (firstOf(room)?.work.serial ?? Infinity) < work.serial);
  }

  /** Takes an entrant out of the gate, in any state. */
  leave(entrant: Entrant): void {
    const { state } = entrant;
    if (state === "outside") return;
    entrant.state = "outside";
    if (state === "waiting") this.#leaveFlows(entrant);
    else if (state === "held") this.#releaseRooms(entrant);
    else {
      const lane = this.#lanes[entrant.lane];
      // Rounding errors must not add up.
      lane.aheadMs = --lane.admitted === 0 ? 0 : lane.aheadMs - entrant.costMs;
    }
    if (this.#flows.size > 0) this.#wake();
  }

  /** Like `leave`, for an admitted entrant that has used its runner for `ms`. */
  finish(entrant: Entrant, ms: number): void {
    const { calls, caller } = entrant.work;
    for (let index = 0; index < calls.length; index++) {
      const { key } = calls[index]!;
      const name = entrant.functions[index]!;
      this.#lanes[entrant.lane].times.note(name, key, caller, ms / calls.length);
      this.#load.noteTime(name, key, ms / calls.length);
    }
    if (entrant.costMs >= REVISION.costMsMin && ms < entrant.costMs / 2) this.#reviseTurns(caller, entrant.lane);
    entrant.sinceMs = Infinity;
    this.leave(entrant);
  }

  status(): StatusFields {
    let oldestMs = Infinity;
    for (const { entrants } of this.#flows.values()) oldestMs = Math.min(oldestMs, entrants[0]!.sinceMs);
    return this.#load.status(oldestMs);
  }

  #serve({ owner: flow, costMs }: Turn<Flow>, lane: Lane): void {
    flow.turn = null;
    const entrant = flow.entrants[0]!;
    const { work, flows } = entrant;
    for (const { room, entrants } of flows) {
      const held = this.#heldRooms.get(room);
      if (held !== undefined) return void held.parked.add(flow);
      if (entrants[0] !== entrant) return;
    }
    // A turn that was given for a cheap call must not serve what has since proved expensive.
    if (work.findLane() !== lane || this.#estimateTurn(flow, lane) > 2 * costMs) return this.#giveTurn(flow);
    for (const each of flows) this.#endTurn(each);
    this.leave(entrant);
    this.#count(entrant, lane);
    work.begin();
  }

  #count(entrant: Entrant, lane: Lane): void {
    entrant.state = "admitted";
    entrant.lane = lane;
    entrant.costMs = this.#estimate(entrant, lane);
    this.#lanes[lane].admitted++;
    this.#lanes[lane].aheadMs += entrant.costMs;
  }

  #estimate({ work: { calls, caller }, functions }: Entrant, lane: Lane): number {
    const { times } = this.#lanes[lane];
    let ms = 0;
    for (let index = 0; index < calls.length; index++)
      ms += times.estimate(functions[index]!, calls[index]!.key, caller);
    // Any call there may hang, so each fills the lane.
    return lane === "slow" ? Math.max(ms, AHEAD_MS.value) : ms;
  }

  /** The flows of a transaction share its cost. */
  #estimateTurn({ entrants }: Flow, lane: Lane): number {
    const first = entrants[0]!;
    return this.#estimate(first, lane) / first.flows.length;
  }

  #openFlow(caller: string, room: string): Flow {
    const name = nameFlow(caller, room);
    const flow = this.#flows.get(name) ?? { name, room, entrants: [], turn: null, lane: "fast" };
    this.#flows.set(name, flow);
    return flow;
  }

  /** A flow keeps the turn that it has in the right lane. Otherwise, one whose calls time out would never be served. */
  #giveTurn(flow: Flow): void {
    const first = flow.entrants[0];
    if (first === undefined) return;
    const { work } = first;
    const lane = work.findLane();
    if (flow.turn !== null && flow.lane === lane) return;
    this.#endTurn(flow);
    flow.lane = lane;
    flow.turn = this.#lanes[lane].turns.add(flow, work.caller, flow.room, this.#estimateTurn(flow, lane));
  }

  /** Otherwise, cheap calls of a method that is expensive for others would each wait as long as an expensive one. */
  #reviseTurns(caller: string, lane: Lane): void {
    const { turns } = this.#lanes[lane];
    const oldest: Turn<Flow>[] = [];
    for (const turn of turns.turnsOf(caller)) if (oldest.push(turn) === REVISION.turnsMax) break;
    for (const turn of oldest) {
      const costMs = this.#estimateTurn(turn.owner, lane);
      if (costMs < turn.costMs) turn.owner.turn = turns.advance(turn, costMs);
    }
  }

  #endTurn(flow: Flow): void {
    if (flow.turn !== null) this.#lanes[flow.lane].turns.cancel(flow.turn);
    flow.turn = null;
  }

  #leaveFlows(entrant: Entrant): void {
    this.#load.noteWait(entrant.sinceMs);
    for (const flow of entrant.flows) {
      const { entrants } = flow;
      if (entrants[0] === entrant) entrants.shift();
      else entrants.splice(findPlace(entrants, entrant.work.serial), 1);
      this.#giveTurn(flow);
      if (entrants.length > 0) continue;
      this.#endTurn(flow);
      this.#flows.delete(flow.name);
    }
    entrant.flows = NO_FLOWS;
  }

  #releaseRooms({ work }: Entrant): void {
    for (const room of roomsOf(work)) {
      const held = this.#heldRooms.get(room)!;
      if (--held.holders > 0) continue;
      this.#heldRooms.delete(room);
      for (const flow of held.parked) this.#giveTurn(flow);
    }
  }
}

function roomsOf({ calls, isRead }: Work): readonly string[] {
  const { key, method } = calls[0]!;
  if (calls.length === 1) return [isRead ? `${method}? ${key}` : key];
  return [...new Set(calls.map((call) => call.key))];
}

function nameFlow(caller: string, room: string): string {
  return `${caller}: ${room}`;
}

/** Returns the index of the first entrant whose serial is not lower. */
function findPlace(entrants: readonly Entrant[], serial: number): number {
  let [low, high] = [0, entrants.length];
  while (low < high) {
    const middle = (low + high) >> 1;
    if (entrants[middle]!.work.serial < serial) low = middle + 1;
    else high = middle;
  }
  return low;
}
