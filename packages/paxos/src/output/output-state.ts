import type { Ballot } from "../ballot.ts";
import type { Core } from "../core.ts";
import type { Output } from "./output.ts";

/**
 * The fields of an output that describe the engine's state. Every output has them, even if they
 * have not changed.
 */
export type OutputState = Pick<
  Output,
  "chosenTo" | "membership" | "leader" | "openBallot" | "leaseUntilMs" | "promised" | "damage"
>;

/** Returns the present state of an engine, for its next output. */
export function createOutputState(core: Core, leader: number, openBallot: Ballot, leaseUntilMs: number): OutputState {
  const { acceptor, learner } = core;
  const { promised, damage } = acceptor;
  return {
    chosenTo: learner.chosenTo,
    membership: learner.membership,
    leader,
    openBallot,
    leaseUntilMs,
    promised,
    damage,
  };
}

/**
 * Whether `state` still describes the engine. This function compares single fields, because
 * creating a new state object in every turn would cost time.
 */
export function isSameState(
  state: OutputState,
  { acceptor, learner }: Core,
  leader: number,
  openBallot: Ballot,
  leaseUntilMs: number,
): boolean {
  return (
    state.chosenTo === learner.chosenTo &&
    state.membership === learner.membership &&
    state.leader === leader &&
    state.openBallot === openBallot &&
    state.leaseUntilMs === leaseUntilMs &&
    state.promised === acceptor.promised &&
    state.damage === acceptor.damage
  );
}

/**
 * Creates an output from `state` and from everything that was queued since the last output. This
 * function runs often, so it copies each field by name, which is much faster than `...state`.
 */
export function createOutput(state: OutputState, core: Core, seq: number): Output {
  return {
    chosenTo: state.chosenTo,
    membership: state.membership,
    leader: state.leader,
    openBallot: state.openBallot,
    leaseUntilMs: state.leaseUntilMs,
    promised: state.promised,
    damage: state.damage,
    sender: core.sender,
    sends: core.sends.takeAll(),
    supply: core.supplyRequests.takeAll(),
    records: core.durability.records.takeAll(),
    seq,
    chosen: core.learner.chosen.takeAll(),
    reads: core.reads.answers.takeAll(),
    events: core.events.takeAll(),
  };
}
