import type { Mutant } from "../mutant.ts";

type Change = readonly [file: string, anchor: string, replacement: string];

function bug(id: string, what: string, ...changes: readonly Change[]): Mutant {
  const patches = changes.map(([file, anchor, replacement]) => ({
    file: `packages/actor/src/${file}`,
    anchor,
    replacement,
  }));
  return { id, what, needs: "actors", patches, expects: ["Y9"], revealedBy: "contention" };
}

export const actorBugs: readonly Mutant[] = [
  bug("110a", "A worker acquires an actor that another one serves.", [
    "machine/machine.ts",
    "if (isServing || leftMs > 0)",
    "if (!isServing && leftMs > 0)",
  ]),
  bug("110b", "The machine for actors accepts an old token.", [
    "machine/machine.ts",
    "stored.owner.token !== command.token",
    "stored.owner.token < command.token",
  ]),
  bug("111a", "A worker replies before its save is acknowledged.", [
    "worker/activation.ts",
    "await ownership.save(state, call, result);",
    "void ownership.save((ownership.state = state), call, result).catch(ignore);",
  ]),
  bug("111b", "The results of an actor are not saved with its state.", [
    "machine/machine.ts",
    "addResult(stored.results, command.call, command.result, at.logTimeMs)",
    "stored.results",
  ]),
  bug("111c", "A repeated call that changes nothing is not saved, so an earlier copy can still run.", [
    "worker/activation.ts",
    "state !== ownership.state || isRepeat",
    "state !== ownership.state",
  ]),
  bug("111d", "A late copy of a call runs again after its result was dropped.", [
    "machine/results.ts",
    "return isReleased || call.stampMs",
    "return call.stampMs",
  ]),
  bug(
    "112",
    "A worker keeps an actor after a save without an answer.",
    ["worker/ownership.ts", "throw this.#lose(error as QuorateError);", "throw error;"],
    [
      "worker/ownership.ts",
      'await this.#send({ kind: "save", token: this.token, state, call, result }, this.#parts.leaseMs);',
      'this.results = addResult(this.results, call, result, 0);\nawait this.#send({ kind: "save", token: this.token, state, call, result }, 100);',
    ],
  ),
  bug(
    "113",
    "A worker answers from memory without a lease.",
    ["worker/mailbox.ts", "    await this.#activation.ownership.confirm();\n", ""],
    ["worker/mailbox.ts", " || ownership.sessionEndsInMs() <= intervalMs", ""],
    ["worker/activation.ts", "ownership.keepRenewing()", "ignore"],
  ),
  bug("114", "An actor is free as soon as a move has ended the session of its owner.", [
    "machine/machine.ts",
    "{ ...stored.owner, session: 0 }",
    "{ ...stored.owner, session: 0, leaseEndMs: 0 }",
  ]),
];
