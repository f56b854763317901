/** Faults after which a caller cannot simply send its request again. */
import { QuorateError } from "@quorate/base";
import { SESSION_MACHINE, sessionCommands } from "@quorate/machine";
import { MAIN_GROUP } from "@quorate/ranges";
import type { Fault } from "../world/facts/fault.ts";
import { answerUnknown, type Arrival, type Command } from "../world/step-traps.ts";
import type { VirtualCluster } from "../world/virtual-cluster.ts";
import { ARMED_MS, nameNext } from "./steps.ts";
import { DO_NOTHING, type FaultDefinition, MISSED } from "./strike.ts";

/** No client reaches this request number. */
const CLOSE_NUMBER = 2 ** 40;

/** Closes the session of a command in the log, as an administrator can. Returns false if it does not try. */
function closeSession({ groups, observer, stepTraps, time }: VirtualCluster, { group, session }: Command): boolean {
  const leader = groups[group - MAIN_GROUP]!.operator.leader();
  if (leader === null) return false;
  leader.process!.clock.after(0, () => {
    const close = sessionCommands.encodeClose();
    stepTraps.sessionClosedMs = time.trueMs;
    stepTraps.closedSessions.add(`${group}/${session}`);
    observer.requestSent(leader.id, session, CLOSE_NUMBER, SESSION_MACHINE, close, group);
    leader.replicaOf(group)?.submit({ session, number: CLOSE_NUMBER }, 0, SESSION_MACHINE, close, () => undefined);
  });
  return true;
}

export const sessionEnd: FaultDefinition = {
  strike: ({ cluster, fault: { step = "" } }) => {
    const { latest } = cluster.stepTraps;
    const command = latest.get(step) ?? latest.get("");
    return command !== undefined && closeSession(cluster, command) ? DO_NOTHING : MISSED;
  },
  describe: () => "somebody else closes the session of the latest command",
};

/** Handles a command that the log has answered. `reply` tells its sender. */
type Ending = (cluster: VirtualCluster, arrival: Arrival, reply: () => void) => void;

const withhold: Ending = ({ stepTraps }, { clock }, reply) => stepTraps.withhold(clock, reply);

/** A leader checks its disk, queue and memory before the log can recognize a copy. */
function refuseCopies(code: "DISK_FULL" | "MEMORY_FULL" | "OVERLOADED", closesSession: boolean): Ending {
  return (cluster, first) => {
    const isCopy = ({ group, session, number }: Command): boolean =>
      group === first.group && session === first.session && number === first.number;
    cluster.stepTraps.intercept(isCopy, code === "OVERLOADED" ? 5 : 1, (copy) => {
      if (code === "MEMORY_FULL" && !copy.needsMemory()) return copy.submit(copy.done);
      if (closesSession) closeSession(cluster, copy);
      copy.done(
        new QuorateError(code, "the leader takes no commands now", { outcome: "not-applied" }),
        undefined as never,
      );
    });
    answerUnknown(first);
  };
}

/** Only some clients can, so the reply still comes. */
function giveUp(how: "abort" | "close"): Ending {
  return ({ clients, time }, { clock }, reply) => {
    time.after(0, () => [...clients].forEach((client) => client.giveUp?.(how)));
    clock.after(5, reply);
  };
}

const endSession: Ending = (cluster, arrival) => (closeSession(cluster, arrival), answerUnknown(arrival));

const ENDINGS: readonly (readonly [what: string, ending: Ending])[] = [
  ["their sessions end before the replies", endSession],
  ["their sessions end before the replies", endSession],
  ["their deadlines pass", withhold],
  [
    "their deadlines pass, and their sessions forget the results",
    (cluster, arrival, reply) => (closeSession(cluster, arrival), withhold(cluster, arrival, reply)),
  ],
  ...(["DISK_FULL", "MEMORY_FULL", "OVERLOADED"] as const).flatMap((code) => [
    [`their copies get ${code}`, refuseCopies(code, false)] as const,
    [`their copies get ${code}, and their sessions end`, refuseCopies(code, true)] as const,
  ]),
  ["the clients abort their calls", giveUp("abort")],
  ["the clients are closed", giveUp("close")],
];

function readEnding({ randomBits, node }: Fault): readonly [count: number, what: string, ending: Ending] {
  return [1 + (node % 3), ...ENDINGS[randomBits % ENDINGS.length]!];
}

export const finalError: FaultDefinition = {
  strike: ({ cluster, fault }) => {
    const [count, , ending] = readEnding(fault);
    // The later commands of a session that was hit belong to its ending.
    const hit = new Set<string>();
    const matches = ({ step, group, session }: Command): boolean =>
      session !== 0 && step === (fault.step ?? step) && !hit.has(`${group}/${session}`);
    return cluster.stepTraps.intercept(matches, count, (arrival) => {
      hit.add(`${arrival.group}/${arrival.session}`);
      arrival.submit((...reply) => ending(cluster, arrival, () => arrival.done(...reply)));
    });
  },
  durationMs: () => ARMED_MS,
  describe: (_names, fault) => `${nameNext(readEnding(fault)[0], fault)} are applied, but ${readEnding(fault)[1]}`,
};
