import { keyed, type KeyedMachineDefinition } from "@quorate/keyed";
import { type At, DELETE_STATE, fromReducer, refuse } from "@quorate/machine";
import { type Acquire, checkCommand, type Command, type Result } from "./command.ts";
import { addResult, dropOldResults, NO_RESULTS, RESULT_LIFETIME_MS, type Results } from "./results.ts";

export const ACTORS_MACHINE = "quorate.actors";

export interface Owner {
  readonly worker: string;
  readonly url: string;
  readonly token: number;
  /** 0 once it has ended, also by a move of the key. The next command of the owner sets it again. */
  readonly session: number;
  readonly leaseMs: number;
  /** The log time until which the owner may answer from memory. */
  readonly leaseEndMs: number;
}

export interface StoredActor {
  readonly owner: Owner | null;
  readonly state: Uint8Array | null;
  readonly results: Results;
}

const DONE: Result = { kind: "done" };
const FENCED: Result = { kind: "fenced" };

/** Returns the machine that stores the owner, state and recent results of each actor (docs/internals/protocol-actors.md). */
export function actorsMachine(): KeyedMachineDefinition<StoredActor | undefined, Command, Result> {
  return keyed(
    fromReducer<StoredActor | undefined, Command, Result>({
      name: ACTORS_MACHINE,
      version: 1,
      initial: { owner: null, state: null, results: NO_RESULTS },
      checkCommand,
      apply: (stored, command, at) => apply(stored!, command, at),
      sessionEnded: (stored, session) =>
        stored?.owner?.session === session ? { ...stored, owner: { ...stored.owner, session: 0 } } : stored,
      timer: { dueMs: (stored) => dueMsOf(stored!), fire: (stored, at) => withoutOwner(stored!, at) },
    }),
    { endsSessionsOnMove: true },
  );
}

function apply(stored: StoredActor, command: Command, at: At): readonly [StoredActor | typeof DELETE_STATE, Result] {
  if (at.session === 0) refuse("Actors cannot be part of a transaction.");
  if (command.kind === "acquire") return acquire(stored, command, at);
  if (stored.owner === null || stored.owner.token !== command.token) return [stored, FENCED];
  if (command.kind === "release") return [withoutOwner(stored, at), DONE];
  const owner = { ...stored.owner, session: at.session, leaseEndMs: at.logTimeMs + stored.owner.leaseMs };
  if (command.kind !== "save") return [{ ...stored, owner }, DONE];
  const results = addResult(stored.results, command.call, command.result, at.logTimeMs);
  return [{ owner, state: command.state, results }, DONE];
}

function acquire(stored: StoredActor, command: Acquire, at: At): readonly [StoredActor, Result] {
  const { worker, url, leaseMs, replaces } = command;
  const { owner: other, state, results } = stored;
  if (other !== null && other.worker !== worker) {
    const leftMs = Math.max(0, Math.ceil(other.leaseEndMs - at.logTimeMs));
    const isServing = other.session !== 0 && other.token !== replaces;
    if (isServing || leftMs > 0)
      return [stored, { kind: "owned", url: other.url, token: other.token, leaseMs: leftMs }];
  }
  const token = at.revision;
  const owner = { worker, url, token, session: at.session, leaseMs, leaseEndMs: at.logTimeMs + leaseMs };
  return [
    { owner, state, results },
    { kind: "acquired", token, state, results },
  ];
}

function dueMsOf({ owner, results }: StoredActor): number {
  if (owner !== null) return owner.session === 0 ? owner.leaseEndMs : Infinity;
  return (results.kept.at(-1)?.savedAtMs ?? Infinity) + RESULT_LIFETIME_MS.value;
}

/** An actor that has ever saved stays, because its `forgottenTo` bars late copies of calls. */
function withoutOwner({ state, results }: StoredActor, at: At): StoredActor | typeof DELETE_STATE {
  const wasSaved = state !== null || results.kept.length > 0 || results.forgottenTo > 0;
  return wasSaved ? { owner: null, state, results: dropOldResults(results, at.logTimeMs) } : DELETE_STATE;
}
