import type { Mutant } from "../mutant.ts";

export const releaseOfAnother: readonly Mutant[] = [
  {
    id: "41",
    guarantee: "Mutual exclusion",
    what: "The release of a lock does not check the session or the token, so it can release the lock of another client.",
    originalBug:
      "an unlock that names only the lock: in Quorate, a release also names the client's request for the lock",
    patches: [
      {
        file: "packages/lock/src/machine/machine.ts",
        anchor:
          '      case "release": {\n        const request = this.#findHeldRequest(at.session, command.claim, command.token);',
        replacement: `      case "release": {
        const request = [...this.#table.requests.values()].find((one) => one.id === command.claim && isHeld(one)) ?? null;`,
      },
    ],
    expects: ["I1"],
    revealedBy: "contention",
  },
];
