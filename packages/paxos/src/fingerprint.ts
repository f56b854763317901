import { fingerprintOf } from "./copy.ts";
import type { Core } from "./core.ts";
import type { Election } from "./election/election.ts";
import type { RemainingInputs } from "./engine.ts";
import type { Leadership } from "./leader/leadership.ts";

/** Returns the state of an engine as a string (see `Engine.fingerprint`). */
export function fingerprintOfEngine(
  core: Core,
  election: Election,
  leadership: Leadership | null,
  future: RemainingInputs,
): string {
  const { acceptor, learner } = core;
  return fingerprintOf([
    acceptor.promised,
    acceptor.voteBallot,
    acceptor.startSlot,
    acceptor.acceptedTo,
    core.votes,
    acceptor.entriesAboveGap(),
    [...acceptor.faulty],
    learner.chosenTo,
    learner.appliedTo,
    learner.knownMemberships,
    core.durability.durable.promised,
    core.durability.durable.voteBallot,
    core.durability.durable.acceptedTo,
    core.durability.durable.chosenTo,
    future.syncs ? core.durability.pending() : core.durability.isAllDurable,
    future.ticks ? election.state() : election.nextBallot(),
    leadership?.state() ?? null,
    leadership?.accepts?.watermarks() ?? null,
  ]);
}
