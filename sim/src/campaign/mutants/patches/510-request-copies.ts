import type { Mutant } from "../mutant.ts";
import type { Patch } from "../plant.ts";

const MACHINE = "packages/lock/src/machine/machine.ts";
const COPIES = "packages/lock/src/machine/copies.ts";
const CLIENT = "packages/lock/src/client/lease.ts";

const LEAVES_ALONE = "Each copy of a request leaves alone";
const NO_CLAIMANT = "A request that has ended takes no lock";
const ONE_CALLER = "A request belongs to one caller";
const USABLE = "A lease can be used on arrival";

type Row = Omit<Mutant, "patches" | "revealedBy"> & Patch;

const ROWS: readonly Row[] = [
  {
    id: "510a",
    guarantee: LEAVES_ALONE,
    what: "A late copy takes the lock request from the copy that waits (lock rule 12).",
    file: MACHINE,
    anchor: "isListed ? withCopy(request, at.session, id) : takenOver",
    replacement:
      "isListed ? withoutCopies(withCopy(request, at.session, id), (copy) => !copy.isRecipient && (copy.session !== at.session || copy.id !== id))! : takenOver",
    expects: ["I10"],
  },
  {
    id: "510b",
    guarantee: LEAVES_ALONE,
    what: "A copy that cancels ends the wait of the others, or gives back their lease (lock rule 12).",
    file: MACHINE,
    anchor: "if (!this.#outlivesCopy(request, command.claim, at)) this.#releaseRequest(",
    replacement: "this.#releaseRequest(",
    expects: ["I10"],
  },
  {
    id: "510c",
    guarantee: LEAVES_ALONE,
    what: "The end of one copy's session ends the wait of the others (lock rule 12).",
    file: MACHINE,
    anchor: "copy.session === session && !copy.isRecipient",
    replacement: "!copy.isRecipient",
    expects: ["I10"],
  },
  {
    id: "510d",
    guarantee: LEAVES_ALONE,
    what: "A lease is given back although a displaced recipient has it (lock rule 12).",
    file: COPIES,
    anchor: "|| dropped?.isRecipient === true;",
    replacement: ";",
    expects: ["I10"],
  },
  {
    id: "510e",
    guarantee: LEAVES_ALONE,
    what: "A copy that gives up releases the request by its secret (lock rules 10 and 12).",
    file: CLIENT,
    anchor: "isRepeatable ? requested : { ...requested, releaseLease };",
    replacement: "{ ...requested, releaseLease };",
    expects: ["I10"],
  },
  {
    id: "510f",
    guarantee: NO_CLAIMANT,
    what: "A lease stays after its only recipient has given it back (lock rule 12).",
    file: COPIES,
    anchor: "copies.length === 0 && !repetitions.hasUnlistedRecipient",
    replacement: "copies.length === 0 && !isLease(request)",
    expects: ["I9"],
  },
  {
    id: "510g",
    guarantee: NO_CLAIMANT,
    what: "A node keeps the lease of a caller that has disconnected (lock rule 12).",
    file: CLIENT,
    anchor: "onLease?.(() => withdrawRequest(acquisition, null))",
    replacement: "onLease?.(() => (isRepeatable ? Promise.resolve() : withdrawRequest(acquisition, null)))",
    needs: "locks",
    expects: ["Q8"],
  },
  {
    id: "511a",
    guarantee: ONE_CALLER,
    what: "A caller with another token gets the lease of a request (lock rule 13).",
    file: COPIES,
    anchor: "tokenName !== requester.tokenName || hasOwner",
    replacement: "hasOwner",
    expects: ["I11"],
  },
  {
    id: "511b",
    guarantee: ONE_CALLER,
    what: "A caller with another owner gets the lease of a request (lock rule 13).",
    file: COPIES,
    anchor: "return !hasOwner || sameBytes(request.value, value);",
    replacement: "return true;",
    expects: ["I11"],
  },
  {
    id: "511c",
    guarantee: ONE_CALLER,
    what: "Another caller can withdraw a request (lock rule 13).",
    file: MACHINE,
    anchor: "isForLocks(request, locks) && isMadeBy(request, requester, value)",
    replacement: "isForLocks(request, locks)",
    expects: ["I11"],
  },
  {
    id: "512a",
    guarantee: NO_CLAIMANT,
    what: "A release leaves no tombstone (lock rule 14).",
    file: MACHINE,
    anchor: "this.#noteEnd(request, at.logTimeMs);\n        this.#releaseRequest(",
    replacement: "this.#releaseRequest(",
    expects: ["I9"],
  },
  {
    id: "512b",
    guarantee: NO_CLAIMANT,
    what: "An expiry leaves no tombstone (lock rule 14).",
    file: MACHINE,
    anchor: 'if (isHeld(request)) this.#noteEnd(request, at.logTimeMs);\n      if (request.state === "lost")',
    replacement: 'if (request.state === "lost")',
    expects: ["I9"],
  },
  {
    id: "512c",
    guarantee: NO_CLAIMANT,
    what: "A withdrawal that overtakes all copies leaves no tombstone (lock rule 14).",
    file: MACHINE,
    anchor: "this.#ended.add(secret, at.logTimeMs);",
    replacement: "if (request !== null) this.#ended.add(secret, at.logTimeMs);",
    expects: ["I9"],
  },
  {
    id: "512d",
    guarantee: NO_CLAIMANT,
    what: "A withdrawal ends only a wait, and leaves a lease to its deadline (lock rule 14).",
    file: MACHINE,
    anchor: "if (request !== null) this.#releaseRequest(request, at);",
    replacement: "if (request !== null && !isLease(request)) this.#releaseRequest(request, at);",
    expects: ["I9"],
  },
  {
    id: "512e",
    what: "A snapshot lacks the tombstones (lock rule 14).",
    file: MACHINE,
    anchor: "ended: this.#ended.listPages()",
    replacement: "ended: []",
    expects: ["D3", "D5", "F2", "I9"],
  },
  {
    id: "513",
    guarantee: USABLE,
    what: "The allowance for drift during a long wait uses up the lease (lock rule 15).",
    file: CLIENT,
    anchor: "Math.min(ttlMs + driftMs, LEASE_TTL_MS_MAX)",
    replacement: "ttlMs",
    expects: ["I12"],
  },
];

export const requestCopyBugs: readonly Mutant[] = ROWS.map(({ file, anchor, replacement, ...mutant }) => ({
  ...mutant,
  patches: [{ file, anchor, replacement }],
  revealedBy: "contention",
}));
