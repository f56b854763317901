/**
 * Says what may differ between replicas whose log has a machine that is not deterministic (docs/internals/protocol-stops.md).
 *
 * - Revisions, keys, locks, sessions and the other machines of the application may never differ.
 * - The outbox, the intents, the stored results and the digest depend on what the impure machine has put out. They may differ
 *   only while its own state or tally does.
 */
import { EFFECTS_MACHINE, RANGES_MACHINE } from "@quorate/keyed";
import { KV_NAME } from "@quorate/kv";
import { LOCK_MACHINE } from "@quorate/lock";
import {
  type BatchCommand,
  type Composite,
  type Image,
  machineNameOf,
  machinesOf,
  readWholeImage,
  SESSION_MACHINE,
  sessionCommands,
} from "@quorate/machine";
import { readAside } from "./live-image.ts";

const FIRST_HASH = 0x811c9dc5;
const DEPENDENT_MACHINES: readonly string[] = [EFFECTS_MACHINE, RANGES_MACHINE];
const encoder = new TextEncoder();

/** The hashes of the parts of one state. */
export interface Parts {
  /** Stands for the impure machine. Two states in which it is equal must be equal as a whole. */
  readonly own: number;
  /** By the name of a machine. */
  readonly shared: ReadonlyMap<string, number>;
}

/** Returns the parts that are cheap enough to read after each entry: the tally, the keys of `kv` and the locks. */
export function readQuickParts(composite: Composite, impure: string): Parts {
  const names = [KV_NAME, LOCK_MACHINE].filter((name) => composite.versions.has(name));
  return {
    own: tallyOf(composite, impure),
    shared: new Map(names.map((name) => [name, hashMachine(composite, name)])),
  };
}

/** Returns null if rows of the state cannot be read. */
export function readAllParts(composite: Composite, impure: string): Parts | null {
  const names = machinesOf(composite).all.map(({ definition }) => definition.name);
  const others = names.filter((name) => name !== impure && !DEPENDENT_MACHINES.includes(name));
  const parts = readAside(composite, () => ({
    own: hashImpure(composite, impure),
    shared: new Map(others.map((name) => [name, hashMachine(composite, name)])),
  }));
  if (parts instanceof Error) return null;
  parts.shared.set(SESSION_MACHINE, hashSessions(composite));
  return parts;
}

/** Returns `Parts.own` of `readAllParts`. */
export function readOwnPart(composite: Composite, impure: string): number | null {
  const own = readAside(composite, () => hashImpure(composite, impure));
  return own instanceof Error ? null : own;
}

/** Returns the name of a machine that must be equal in both, and is not. */
export function findSharedDifference(one: Parts, other: Parts): string | undefined {
  return [...one.shared].find(([name, hash]) => other.shared.get(name) !== hash)?.[0];
}

/** Whether the result of a command may depend on the impure machine. That of `settle` repeats an earlier result. */
export function mayResultDiffer({ machine, command }: BatchCommand, impure: string): boolean {
  const name = machineNameOf(machine);
  if (name === SESSION_MACHINE) return sessionCommands.decode(command).kind === "settle";
  return name === impure || DEPENDENT_MACHINES.includes(name);
}

/** FNV-1a. A CRC would not work: an image may end with its own CRC, and the CRC of such data is always the same number. */
export function hashBytes(bytes: Uint8Array, hash: number = FIRST_HASH): number {
  for (let index = 0; index < bytes.length; index++) hash = Math.imul(hash ^ bytes[index]!, 0x01000193);
  return hash >>> 0;
}

function tallyOf(composite: Composite, machine: string): number {
  return machinesOf(composite).find(machine)?.account?.tally ?? 0;
}

function hashImpure(composite: Composite, impure: string): number {
  return composite.versions.has(impure) ? (hashMachine(composite, impure) ^ tallyOf(composite, impure)) >>> 0 : 0;
}

function hashMachine(composite: Composite, name: string): number {
  const machines = machinesOf(composite);
  let hash = hashImage(machines.get(name).machine.image());
  for (const table of machines.rowTables.filter((each) => each.name.startsWith(`${name}@`))) {
    const frozen = table.freezeAll();
    try {
      for (const [key, value] of frozen.rows) hash = hashBytes(value, hashBytes(encoder.encode(key), hash));
    } finally {
      frozen.release();
    }
  }
  return hash;
}

function hashImage(image: Image): number {
  return hashBytes(readWholeImage(image));
}

function hashSessions(composite: Composite): number {
  const sessions = machinesOf(composite)
    .table.freeze()
    .map(({ id, ttlMs, renewedMs, requests }) => [id, ttlMs, renewedMs, requests.releasedTo]);
  return hashBytes(encoder.encode(sessions.join(";")));
}
