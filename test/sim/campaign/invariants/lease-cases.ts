/** The cases of the copies of a request for a lease. The sessions 7 and 8 each send their copy under the number 1. */
import { LEASE_REQUEST_NUMBER, type LockCommand, lockMachine, type LockResult } from "@quorate/lock";
import { type Case, withSessions } from "./cases.ts";
import { B1, batchOf, commandOf, entryOf, GROUP, type Scene, stateOf } from "./scene.ts";

const { codecs } = lockMachine;
const SECRET = "5e".repeat(16);
const NO_VALUE = new Uint8Array(0);
/** The revision of the first command of each case. */
const FIRST = 9;
const LEASE: LockResult = { kind: "lease", state: "held", sequence: FIRST, token: FIRST, remainingMs: 500 };
const CANCEL: LockCommand = { kind: "cancel", claim: 1 };
const CANCELLED: LockResult = { kind: "cancelled", was: "held" };

function acquireBy(tokenName: string): LockCommand {
  return {
    kind: "acquire",
    claim: 1,
    wants: [{ lock: "door", mode: "exclusive", permits: 0, permitsMax: 0 }],
    wait: true,
    delayMs: 0,
    sessionTtlMs: 1000,
    value: NO_VALUE,
    deadline: { ttlMs: 500, secret: SECRET },
    requester: { tokenName, hasOwner: false },
  };
}

/** Applies one command with this result. Afterwards, the lock is free or has the first lease. */
function step(scene: Scene, session: number, sent: LockCommand, result: LockResult, lock: "leased" | "free"): void {
  const slot = scene.ghost.log.chosenTo + 1;
  const revision = FIRST + slot - 3;
  const bytes = codecs.command.encode(sent);
  const command = commandOf(session, slot, "lock", bytes);
  scene.tell.requestSent(1025, session, slot, "lock", bytes, GROUP);
  const entry = entryOf(slot, B1, batchOf(0, [command]));
  scene.chooses(1, entry, 1, 2);
  scene.settles(1, command.request, { bytes: codecs.result.encode(result), revision }, revision - 1);
  const times = { queuedAtMs: 0, grantedAtMs: 0, endsAtMs: 500, sessionTtlMs: 500 };
  const name = { session: FIRST, claim: LEASE_REQUEST_NUMBER, isLease: true } as const;
  const lease = {
    ...name,
    ...times,
    state: "held",
    mode: "exclusive",
    permits: 0,
    token: FIRST,
    value: NO_VALUE,
  } as const;
  const door = { name: "door", permitsMax: 0, occupants: [lease], occupantCount: 1, waiters: [], waiterCount: 0 };
  const listing = codecs.answer.encode({ kind: "list", locks: lock === "leased" ? [door] : [], more: false });
  scene.applies(1, entry, stateOf(revision, { query: () => listing }));
}

function leased(scene: Scene): void {
  withSessions(scene);
  step(scene, 7, acquireBy("web"), LEASE, "leased");
}

export const LEASE_CASES: readonly Case[] = [
  {
    id: "I9",
    machines: ["lock"],
    before: (scene) => {
      leased(scene);
      const lease = { sequence: FIRST, secret: SECRET, locks: ["door"] };
      step(scene, 7, { kind: "release-lease", lease }, { kind: "released", released: true }, "free");
    },
    broken: (scene) => step(scene, 8, acquireBy("web"), LEASE, "leased"),
    witness: /answers lock request 1 of session 8 with "lease" after its release/,
  },
  {
    id: "I9",
    machines: ["lock"],
    before: (scene) => {
      leased(scene);
      step(scene, 8, acquireBy("web"), LEASE, "leased");
      step(scene, 7, CANCEL, CANCELLED, "leased");
    },
    broken: (scene) => step(scene, 8, CANCEL, CANCELLED, "leased"),
    witness: /has door held, but no copy is left/,
  },
  {
    id: "I10",
    machines: ["lock"],
    before: (scene) => {
      leased(scene);
      step(scene, 8, acquireBy("web"), LEASE, "leased");
    },
    broken: (scene) => step(scene, 8, CANCEL, CANCELLED, "free"),
    witness: /is gone, but lock request 1 of session 7 has its lease/,
  },
  {
    id: "I11",
    machines: ["lock"],
    before: (scene) => {
      leased(scene);
      step(scene, 8, acquireBy("batch"), { kind: "refused", reason: "secret-in-use" }, "leased");
    },
    broken: (scene) => step(scene, 8, acquireBy("batch"), LEASE, "leased"),
    witness: /belongs to the token "web" without an owner, but accepts a command of the token "batch"/,
  },
];
