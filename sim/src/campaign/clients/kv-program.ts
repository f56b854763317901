import { QuorateError } from "@quorate/base";
import { kv, type KvEntry, KvError, textOfValue } from "@quorate/kv";
import type { RevisionedOperation } from "@quorate/check";
import { keyedBits, keyedFraction, Purpose } from "../../world/facts/keyed-random.ts";
import type { SimulatedClient } from "../model/simulated-client.ts";
import type { ModelCluster } from "../model/model-cluster.ts";
import type { Program } from "./program.ts";

type OutcomeFields = Pick<
  RevisionedOperation,
  "kind" | "revision" | "value" | "observation" | "observedValue" | "observedModRevision"
>;

const NOTHING_OBSERVED = { observation: "nothing", observedValue: null, observedModRevision: 0 } as const;

/**
 * Converts the entry that a client read into the fields that the history records. `entry` is null
 * if the key is absent.
 */
function observationFieldsOf(
  entry: KvEntry | null,
): Pick<OutcomeFields, "observation" | "observedValue" | "observedModRevision"> {
  return {
    observation: "entry",
    observedValue: entry === null ? null : textOfValue(entry.value),
    observedModRevision: entry?.modRevision ?? 0,
  };
}

/**
 * A random number from 0 to 99 selects the kind of each call. `READ_CHOICE_MIN` is the lowest
 * number that selects a linearizable read or a read under a lease. `SESSION_READ_CHOICE_MIN` is the
 * lowest number that selects a read of level `session`.
 */
const READ_CHOICE_MIN = 35;
const SESSION_READ_CHOICE_MIN = 92;

/**
 * Puts, gets and deletes a few keys, and changes them by compare-and-set. Every value is written
 * only once, so that a read identifies the write that it saw.
 */
export const kvProgram: Program = (world, client, number) => useKeys(world, client, number, (bits) => bits % 100);

/**
 * Only reads keys. A client that also writes usually switches to the current leader, and then sends
 * its reads there too. A client that only reads may continue to use a follower or a former leader.
 * So the simulator also tests the reads that these nodes answer.
 */
export const readProgram: Program = (world, client, number) =>
  useKeys(world, client, number, (bits) => (bits % 100 < 80 ? READ_CHOICE_MIN : SESSION_READ_CHOICE_MIN));

/** Makes one call after another, with pauses. */
async function useKeys(
  world: ModelCluster,
  client: SimulatedClient,
  number: number,
  choose: (bits: number) => number,
): Promise<void> {
  const makeCall = createKvCaller(world, client, number, choose);
  for (let count = 1; world.isLoaded; count++) {
    await client.sleep(2 * world.thinkMs * keyedFraction(world.seed, Purpose.program, number, count, 1));
    await makeCall(count);
  }
}

/**
 * Returns a function that makes the call with a given number on one of a few keys. `choose` converts random bits into
 * a number from 0 to 99, which selects the kind of call. By default, no read has the level `session`.
 */
export function createKvCaller(
  world: ModelCluster,
  client: SimulatedClient,
  number: number,
  choose: (bits: number) => number = (bits) => bits % SESSION_READ_CHOICE_MIN,
): (count: number) => Promise<void> {
  const store = kv(client.caller);
  const { keys, valueBytes, leaseMs, kinds } = world.config;
  // The fault `clock-drift` violates the limit on clock drift that leases rely on. A read under a
  // lease may then return an old state.
  const readsUnderLease = leaseMs > 0 && !kinds.includes("clock-drift");
  const randomBits = (count: number, what: number): number =>
    keyedBits(world.seed, Purpose.program, number, count, what);
  const knownRevisions = new Map<string, number>();
  return async (count) => {
    const key = `key-${randomBits(count, 2) % keys}`;
    const value = `${number}-${count}`.padEnd(valueBytes, ".");
    const choice = choose(randomBits(count, 3));
    const recordedCall = (ifUnknown: OutcomeFields, call: () => Promise<OutcomeFields>): Promise<void> =>
      recordCall(world, client, number, key, ifUnknown, call);
    const write = { kind: "write", revision: 0, value, ...NOTHING_OBSERVED } as const;
    if (choice < READ_CHOICE_MIN) {
      await recordedCall(write, async () => ({ ...write, revision: (await store.put(key, value)).revision }));
    } else if (choice < 65) {
      await recordedCall({ ...write, kind: "read", value: null }, async () => {
        const level = readsUnderLease && randomBits(count, 4) % 2 === 0 ? "lease" : "linearizable";
        const { entry, revision } = await store.read(key, { level });
        knownRevisions.set(key, entry?.modRevision ?? 0);
        return { kind: "read", value: null, revision, ...observationFieldsOf(entry) };
      });
    } else if (choice < 85) {
      const modRevision = knownRevisions.get(key) ?? 0;
      const expected = modRevision === 0 ? null : { modRevision };
      const swap = { ...write, observation: "version", observedModRevision: modRevision } as const;
      await recordedCall(swap, async () => {
        const { swapped, found, revision } = await store.compareAndSet(key, expected, value);
        knownRevisions.set(key, swapped ? revision : (found?.modRevision ?? 0));
        return swapped ? { ...swap, revision } : { kind: "read", value: null, revision, ...observationFieldsOf(found) };
      });
    } else if (choice < SESSION_READ_CHOICE_MIN) {
      const deletion = { ...write, value: null };
      await recordedCall(deletion, async () => {
        const { revision, previous } = await store.delete(key, { previous: true });
        knownRevisions.set(key, 0);
        return { ...deletion, revision, ...observationFieldsOf(previous) };
      });
    } else {
      await readInSession(world, client, number, key);
    }
  };
}

/**
 * Creates an operation. All operations have their fields in the same order, because V8 reads such
 * objects faster.
 */
function createOperation(
  { kind, revision, value, observation, observedValue, observedModRevision }: OutcomeFields,
  process: number,
  key: string,
  invokedAt: number,
  returnedAt: number,
): RevisionedOperation {
  return {
    kind,
    revision,
    value,
    observation,
    observedValue,
    observedModRevision,
    process,
    key,
    invokedAt,
    returnedAt,
  };
}

/**
 * Makes one call and records it in the history: with its reply, or as `ifUnknown` if its outcome is
 * unknown. A call that certainly had no effect, such as a failed read, is removed.
 */
async function recordCall(
  world: ModelCluster,
  client: SimulatedClient,
  number: number,
  key: string,
  ifUnknown: OutcomeFields,
  call: () => Promise<OutcomeFields>,
): Promise<void> {
  const invokedAt = world.time.nowMs;
  const historyIndex = world.history.begin(createOperation(ifUnknown, number, key, invokedAt, Infinity));
  try {
    const result = await call();
    world.history.end(historyIndex, createOperation(result, number, key, invokedAt, world.time.nowMs));
    if (result.kind === "write")
      world.checks?.acknowledged(result.revision, `${result.kind} of ${key} by client ${number}`);
  } catch (error) {
    if (!(error instanceof QuorateError) || error instanceof KvError) throw error;
    world.failed(client, error, `${ifUnknown.kind} of ${key} by client ${number}`);
    if (error.outcome === "not-applied" || ifUnknown.kind === "read") world.history.drop(historyIndex);
  }
}

/** Reads at level `session`, which may show an old state, and adds the result to the history. */
async function readInSession(world: ModelCluster, client: SimulatedClient, number: number, key: string): Promise<void> {
  try {
    const { entry, revision } = await kv(client.caller).read(key, { level: "session" });
    const base = { process: number, kind: "read", key, value: null, invokedAt: 0 } as const;
    world.history.add({ ...base, returnedAt: world.time.nowMs, revision, ...observationFieldsOf(entry) });
  } catch (error) {
    if (!(error instanceof QuorateError)) throw error;
    world.failed(client, error, `session read of ${key} by client ${number}`);
  }
}

/**
 * Reads every key, and then the whole store. The history then shows whether an acknowledged write
 * is missing. Rejects if a read fails.
 */
export async function readEverything(world: ModelCluster, client: SimulatedClient, number: number): Promise<void> {
  for (let index = 0; index < world.config.keys; index++) {
    const key = `key-${index}`;
    const invokedAt = world.time.nowMs;
    const { entry, revision } = await kv(client.caller).read(key);
    const base = { process: number, kind: "read", key, value: null, invokedAt } as const;
    world.history.add({ ...base, returnedAt: world.time.nowMs, revision, ...observationFieldsOf(entry) });
  }
  await kv(client.caller).range({ prefix: "" });
}
