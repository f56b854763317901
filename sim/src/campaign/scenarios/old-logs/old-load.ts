/** The load that the first release writes to its log. */
import { KV_NAME, kvMachine, type KvShape } from "@quorate/kv";
import { LOCK_MACHINE, lockMachine } from "@quorate/lock";
import type { Replica } from "@quorate/log";
import { JOURNAL } from "../journal.ts";
import { codeOf } from "../patience.ts";
import { RawSession } from "../raw-session.ts";
import type { ScenarioRun } from "../scenario.ts";
import { encodeOldValue } from "./first-release.ts";
import { LEDGER } from "./ledger.ts";

export const LOCK = "kept";
const SESSION_TTL_MS = 4_000;
const BRIEF_MS = 100;
const EPHEMERAL = 2;
/** Today's encoder writes these differently, or decodes their old bytes to other values. */
const ENTRIES: readonly unknown[] = [
  2 ** 40,
  -(2 ** 53) + 2,
  0.1,
  { zebra: [true, null, 300], ab: "世界", aa: Uint8Array.of(1) },
];
const kvCodecs = kvMachine().codecs;

/** What the first release has acknowledged. */
export interface Acknowledged {
  /** The revision of each key that lasts. Its value is its name. */
  readonly revisions: Map<string, number>;
  readonly words: string[];
  readonly entries: unknown[];
  /** The session that has expired, and the one that still holds the lock. */
  readonly sessions: readonly number[];
  readonly token: number;
  /** The lock's session cannot expire before this time. */
  readonly heldUntilMs: number;
}

/** Writes to all machines of the first release. Calls `halfway` once. */
export async function writeOldLog(
  run: ScenarioRun,
  findLeader: () => Promise<Replica>,
  halfway: () => void,
): Promise<Acknowledged> {
  const random = run.random("old load");
  const brief = await new RawSession(findLeader).open(1, BRIEF_MS);
  await brief.call(LEDGER, encodeOldValue("first"));
  const heldUntilMs = run.world.nowMs + SESSION_TTL_MS;
  const session = await new RawSession(findLeader).open(2, SESSION_TTL_MS);
  const token = await acquire(session);
  const [revisions, words, entries] = [new Map<string, number>(), [] as string[], ["first"] as unknown[]];
  const write = (command: KvShape["command"]): Promise<{ readonly revision: number }> =>
    session.call(KV_NAME, kvCodecs.command.encode(command));
  const addEntry = async (entry: unknown): Promise<void> => {
    await session.call(LEDGER, encodeOldValue(entry));
    await session.repeat(LEDGER, encodeOldValue(entry));
    entries.push(entry);
  };
  const putIf = async (key: string, ownToken: number, alive: number): Promise<void> => {
    const when = [
      { kind: "lockHeld", lock: LOCK, token: ownToken },
      { kind: "sessionLives", session: alive },
    ] as const;
    const { revision } = await write({ kind: "transaction", when, operations: [put(key)], otherwise: [] });
    if (ownToken === token && alive === session.id) revisions.set(key, revision);
  };
  const steps: readonly ((key: string) => Promise<unknown>)[] = [
    async (key) => revisions.set(key, (await write(put(key))).revision),
    (key) => write(random.pick([put(key, EPHEMERAL), put(key, 0, BRIEF_MS)])),
    (key) => putIf(key, token + random.pick([0, 0, 1]), random.pick([session.id, session.id, brief.id])),
    (word) => session.call(JOURNAL, encodeOldValue({ word })).then(() => words.push(word)),
    () => addEntry(random.pick(ENTRIES)),
    // These have a revision, too.
    () => codeOf(session.call(LEDGER, random.pick([encodeOldValue(null), Uint8Array.of(0xc1)]))),
    () => codeOf(brief.call(JOURNAL, encodeOldValue({ word: "of an ended session" }))),
  ];
  await addEntry(ENTRIES.at(-1));
  await run.world.sleep(3 * BRIEF_MS);
  const count = 10 + random.below(30);
  for (let index = 0; index < count; index++) {
    if (index === count >> 1) halfway();
    await random.pick(steps)(`key ${index}`);
    await run.world.sleep(random.below(20));
  }
  return { revisions, words, entries, sessions: [brief.id, session.id], token, heldUntilMs };
}

function put(key: string, flags = 0, ttlMs = 0): Extract<KvShape["command"], { readonly kind: "put" }> {
  return { kind: "put", key, value: new TextEncoder().encode(key), flags, ttlMs };
}

async function acquire(session: RawSession): Promise<number> {
  const { command, result } = lockMachine.codecs;
  const wants = [{ lock: LOCK, mode: "exclusive", permits: 0, permitsMax: 0 }] as const;
  const terms = { wait: false, delayMs: 0, sessionTtlMs: SESSION_TTL_MS, value: new Uint8Array(0) };
  const reply = await session.call(LOCK_MACHINE, command.encode({ kind: "acquire", claim: 1, wants, ...terms }));
  const granted = result.decode(reply.bytes);
  if (granted.kind !== "claim") throw new Error(`the first release has answered "${granted.kind}" for a free lock`);
  return granted.status.token;
}
