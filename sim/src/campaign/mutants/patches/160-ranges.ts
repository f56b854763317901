import type { Mutant } from "../mutant.ts";
import type { Patch } from "../plant.ts";

const REQUESTS = "packages/machine/src/step/requests.ts";
const STATE = "packages/keyed/src/transactions/ranges-state.ts";
const STEPS = "packages/keyed/src/transactions/ranges-steps.ts";
const STAGING = "packages/keyed/src/transactions/staging.ts";
const DRIVER = "packages/cluster/src/transactions/driver.ts";
const FREEZE = "packages/cluster/src/transactions/freeze-groups.ts";
const REPAIR = "packages/placement/src/ranges/plan-repair.ts";
const ROOMS = "packages/keyed/src/rooms/room-shards.ts";

/** With a plain `false`, the compiler would refuse the code after it as unreachable. */
const NEVER = "(false as boolean)";

function bug(id: string, what: string, expects: string, ...patches: (readonly [string, string, string])[]): Mutant {
  return {
    id,
    what,
    patches: patches.map(([file, anchor, replacement]): Patch => ({ file, anchor, replacement })),
    expects: expects.split(" "),
    needs: "workloads",
    revealedBy: "contention",
  };
}

export const rangeBugs: readonly Mutant[] = [
  bug("160a", "An intent covers only spans that have keys.", "R2 R4 V3", [
    STEPS,
    "{ accesses, changes, slice: null }",
    "{ accesses: accesses.filter(({ machine, span }) => this.#step.machines.get(machine).shardable!.measure(span, 1, 1).keys > 0), changes, slice: null }",
  ]),
  {
    ...bug("160b", "A read does not wait for the intent of a transaction.", "R2", [
      STATE,
      "!mayPassLater || holder.slice !== null || holder.revision <= this.readWaitsUpTo",
      "holder.slice !== null",
    ]),
    needs: "lists",
    guarantee: "Transactions",
  },
  bug("160c", "Timers fire and sessions end in a reserved room.", "R3 R4 R5", [
    STATE,
    "this.intents.conflicts(machine, spanOfKey(key), true).length > 0",
    NEVER,
  ]),
  bug("160d", "A coordinator runs its own parts on keys that another transaction has reserved.", "R2 R4 V3", [
    STEPS,
    "      staging.admit(parts, claimant);",
    `const state = this.#state;
      state.blocks = (accesses) => accesses.some(({ machine, span }) => state.intents.conflicts(machine, span, true).some(({ holder }) => holder.slice !== null));
      try { staging.admit(parts, claimant); } finally { delete (state as Partial<RangesState>).blocks; };`,
  ]),
  bug("161a", "A driver reports an abort without `decide`, although an earlier copy of the call may commit.", "V2 R4", [
    DRIVER,
    "const { votes, results, abort } = this.#reservations;",
    `const { votes, results, abort } = this.#reservations;
    if (abort !== null) {
      void this.#context.calls.resolve(this.#reservations.holders, this.#attempt.id, 0);
      return done(null, { bytes: rangesResults.encode({ kind: "aborted", abort }), revision: 0, logTimeMs: 0 });
    }`,
  ]),
  bug("161b", "A driver takes the commit of another attempt for its own.", "X1 V2 V3 R2 R4", [
    DRIVER,
    "commit?.id !== id",
    "commit === null",
  ]),
  bug("162", "A driver aborts if `decide` has an unknown outcome.", "R2 V3", [
    DRIVER,
    'error.outcome === "not-applied"',
    `!${NEVER}`,
  ]),
  bug("163", "A late copy of `reserve` or `resolve` is applied again.", "V2 V3 R2 R4", [
    REQUESTS,
    "const firstSettlement = session.requests.find(request.number);",
    `const firstSettlement = session.requests.find(request.number);
    if (machine.startsWith("quorate.ranges") && [1, 6].includes(command.command[1]!) && (firstSettlement !== undefined || request.number <= session.requests.releasedTo))
      return applyToMachine(step, session, command);`,
  ]),
  bug("164a", "A late `decide` or `import` commits, although an inquiry has aborted it.", "R1 R2 V3", [
    STEPS,
    "beganAt < this.#state.attemptsFrom",
    NEVER,
  ]),
  bug("164b", "A coordinator that answers an inquiry with an abort refuses only older attempts.", "R1 R2 V3", [
    STEPS,
    "Math.max(state.attemptsFrom, beganAt + 1)",
    "Math.max(state.attemptsFrom, beganAt)",
  ]),
  bug("165", "A coordinator forgets a commit before all participants have resolved it.", "R1 R2 V3 V5", [
    "packages/cluster/src/transactions/clean-up.ts",
    "await this.#context.calls.resolve(participants, id, revision, writes)",
    "this.#context.calls.resolve(participants, id, revision, writes)",
  ]),
  bug("166a", "The check of a read misses deleted keys.", "V3", [STAGING, "keys !== part.keys", "keys > part.keys"]),
  bug("166b", "The check of a read misses changed keys.", "R2 V3", [STAGING, "revision > part.revision", NEVER]),
  bug("167", "An import does not raise the revision of its group.", "X1 R2 R3 R4", [
    STEPS,
    "Math.max(position.revision, source.revision + 1)",
    "position.revision",
  ]),
  bug("168", "A group calls a slice its own while it is reserved for a move.", "R1", [
    "packages/keyed/src/transactions/reports.ts",
    "state.intents.conflicts(machine, interval, false)",
    "state.intents.conflicts(machine, interval, false).slice(0, 0)",
  ]),
  bug("169a", "A watch has one cursor for each group, rather than for each span.", "R4", [
    "packages/kv/src/keyspace/client/cursor.ts",
    "mark?.group === group && mark.revision < revision",
    "this.#marks.some((each) => each.group === group && each.revision < revision)",
  ]),
  bug("169b", "A watch that follows a move keeps a stream that is past the import.", "R4", [
    "packages/kv/src/keyspace/client/watch.ts",
    "stream.revision > (lowest.get(stream.group) ?? -1)",
    "!lowest.has(stream.group)",
  ]),
  bug("169c", "A watch keeps a stream that has passed a move of keys which it finds there only later.", "R4", [
    "packages/kv/src/keyspace/client/watch.ts",
    "stream.revision = event.revision;",
    ";",
  ]),
  bug("170a", "A paused group commits.", "V5 R1", [STEPS, "this.#state.pauses.size > 0", NEVER]),
  bug("170b", "A paused group resolves a commit.", "V5 R1 X1", [
    STEPS,
    "committedAt > 0 && state.pauses.size > 0",
    NEVER,
  ]),
  bug("170c", "A paused group forgets a commit.", "V5 R1", [STEPS, "if (pauses.size > 0) return DECLINED;", ";"]),
  bug("171", "A backup freezes each group as soon as this group is paused.", "V5 R1", [
    FREEZE,
    "await Promise.all(groups.map(pause));",
    "if (groups.length > 0) return await Promise.all(groups.map((group) => pause(group).then(() => freezeAndResume(group))));",
  ]),
  bug("172a", "In a repair, a slice that was being moved counts with the last revision of its source.", "V5", [
    REPAIR,
    'state === "owned" ? lastRevision : revision',
    'state === "forwarded" ? revision : lastRevision',
  ]),
  bug("172b", "A repair aborts all intents.", "V5", [REPAIR, "slice === null && committed.has(attempt.id)", NEVER]),
  bug("173", "Claims refuse no call.", "R6", [
    "packages/keyed/src/transactions/claims.ts",
    "rivals.every((rival) => own !== undefined && isOlder(own, rival))",
    `!${NEVER}`,
  ]),
  bug("174", "A move ends no session.", "R5", [ROOMS, "[...extras.ended, ...left]", "extras.ended"]),
  bug("175", "A moved room sees the log time of its new group.", "R3", [
    ROOMS,
    "Math.ceil(leftMs + (offsetMs ?? 0) - at.logTimeMs)",
    "0",
  ]),
  {
    ...bug(
      "176a",
      "A transaction in one group goes by positions although keys are reserved or have moved.",
      "V6 V3 R1 R2 R4",
      [STAGING, "claimant === null && this.#state.isPlain", "claimant === null"],
    ),
    needs: "bank",
  },
  bug(
    "176b",
    "A transaction in one group keeps the changes of one machine although another refuses.",
    "V2 V3 R2 R4 V11",
    [
      STEPS,
      "const abort = ownAbort ?? this.#findOversize(result);",
      "const abort = ownAbort ?? this.#findOversize(result);\n    if (abort !== null) for (const { commit } of staging.prepared) commit();",
    ],
  ),
];
