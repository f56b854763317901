/**
 * Reads the state of a group in ways that its images do not use, and the keys of a slice in ways that its exports do
 * not use. So a field is missed even if both the encoder and the decoder omit it.
 */
import { sameBytes, showData } from "@quorate/base";
import type { KeyspaceShape } from "@quorate/kv";
import {
  decodeKeyHead,
  type Delivery,
  type EffectsAnswer,
  type EffectsQuery,
  type KeyHead,
  type PendingEffect,
} from "@quorate/keyed";
import type { Composite } from "@quorate/machine";
import { ALL_KEYS, hasKey, KEYSPACE_MACHINE, routingKeyOfRoom, type Span } from "@quorate/ranges";
import { insideOf, type LogInside } from "../../../world/state/observed-composite.ts";

type KeyTuple = Extract<KeyspaceShape["answer"], { kind: "page" }>["entries"][number];

/** The paths of the fields that replicas need not share. */
const NOT_REPLICATED =
  /^\.sessions\..*\.(?:generation|reason)$|^\.ranges\.(?:imageRevision|readWaitsUpTo|\w+\.values\.\d+\.kind)$/u;
/** The methods and getters by which the classes of the state show their private collections. */
const CONTENTS = ["values", "living", "sorted", "all"];

/** @param deliveries - reveal the receipts and fences of effects. */
export function viewOf(composite: Composite, deliveries: readonly Delivery[]): object {
  const log = insideOf(composite);
  const { versions, timeline, locksFromMs, hasLostAll, table: sessions, ranges, date, outbox } = log;
  const machines = log.all.map(({ definition: { name }, machine, shardable, version }) => {
    const owned = ranges === null || ranges.isClosed ? [] : ranges.ownership.of(name).all;
    const view = {
      dueMs: machine.dueMs?.(),
      historyBytes: machine.history?.().bytes,
      exported: shardable?.exportSpan(ALL_KEYS, { revision: 0, logTimeMs: 0, session: 0, version }),
      keys: name === KEYSPACE_MACHINE && owned.map((span) => span.value === null && readKeys(log, span)),
    };
    return [name, view] as const;
  });
  const { revision, logTimeMs, digest } = composite;
  const dateMs = date?.nowMs ?? 0;
  return {
    ...{ revision, logTimeMs, digest, versions, timeline, locksFromMs, hasLostAll, sessions, ranges },
    ...Object.fromEntries(machines),
    date: date && [date.nowMs, date.logTimeOf(dateMs), date.logTimeOf(dateMs + 1)],
    effects: outbox && {
      pending: listEffects(log),
      // Each replica has its own order of turns.
      hasNext: askEffects(log, { kind: "next", busy: [], fullSpans: [], fullLanes: [], limit: 1 }).effects.length > 0,
      receipts: askEffects(log, { kind: "receipts", group: 0 }).sources.map((group) =>
        askEffects(log, { kind: "receipts", group }),
      ),
      verdicts: deliveries.map((delivery) => judge(log, delivery)),
    },
  };
}

/** Describes the first thing that `giver` has and `receiver` lacks, unless its path is `excused`; null if there is none. */
export function findLoss(giver: unknown, receiver: unknown, excused: RegExp | null, path: string = ""): string | null {
  if (giver === receiver) return null;
  const areObjects = typeof giver === "object" && giver !== null && typeof receiver === "object" && receiver !== null;
  if (areObjects && !(giver instanceof Uint8Array)) {
    const others = fieldsOf(receiver);
    for (const [name, field] of Object.entries(fieldsOf(giver))) {
      const loss = field === others[name] ? null : findLoss(field, others[name], excused, `${path}.${name}`);
      if (loss !== null) return loss;
    }
    return null;
  }
  if (giver instanceof Uint8Array && receiver instanceof Uint8Array && sameBytes(giver, receiver)) return null;
  if (NOT_REPLICATED.test(path) || excused?.test(path) === true) return null;
  return `${path.slice(1)} is ${showData(receiver)} instead of ${showData(giver)}`;
}

function fieldsOf(value: object): Readonly<Record<string, unknown>> {
  if (Symbol.iterator in value) {
    const items = [...(value as Iterable<unknown>)];
    return Object.assign({ length: items.length }, items) as object as Record<string, unknown>;
  }
  const fields = value as Record<string, unknown>;
  const name = value.constructor === Object ? undefined : CONTENTS.find((each) => each in value);
  if (name === undefined) return fields;
  return { ...fields, [name]: typeof fields[name] === "function" ? (fields[name] as () => unknown)() : fields[name] };
}

/** Returns the keys of a span of the keyspaces that the group owns. */
export function readKeys(log: LogInside, { from, end }: Span): KeyTuple[] {
  const keys: KeyTuple[] = [];
  // Reserved keys must not make the read wait. Each read of a client sets this anew.
  log.ranges!.readWaitsUpTo = 0;
  for (let start = from; ;) {
    const query = { kind: "page", from: start, end, limit: 1_000, flags: 0 };
    const page = log.get(KEYSPACE_MACHINE).machine.query!(query, atOf(log)) as { entries: KeyTuple[]; next: string };
    keys.push(...page.entries);
    if (page.next === "") return keys;
    start = `${page.next}\0`;
  }
}

/** Returns the rooms of a span. The state must have all rows in memory. */
export function readRooms(log: LogInside, machine: string, span: Span): (KeyHead & { state: Uint8Array })[] {
  const { memory } = log.get(machine).shardable!.rows!.tables["rooms"]!;
  const keys = [...memory.keys().keys()].filter((key) => hasKey(span, routingKeyOfRoom(key)));
  return keys.map((key) => {
    const row = memory.encode(key)!.slice();
    const stateFrom = 4 + new DataView(row.buffer).getUint32(0, true);
    return { ...decodeKeyHead(row.subarray(4, stateFrom)), key, state: row.subarray(stateFrom) };
  });
}

export function listEffects(log: LogInside, after: number = 0): PendingEffect[] {
  const { effects } = askEffects(log, { kind: "list", after, onlyFailed: false });
  return effects.length === 0 ? [] : [...effects, ...listEffects(log, effects.at(-1)!.id)];
}

/** Returns `due` if a copy of the delivery would be applied now, and `done` if it has a receipt. Changes nothing. */
export function judge(log: LogInside, delivery: Delivery): unknown {
  return log.outbox!.apply(delivery, atOf(log));
}

function askEffects(log: LogInside, query: EffectsQuery): EffectsAnswer {
  return log.outbox!.query(query, atOf(log));
}

function atOf({ position: { revision, logTimeMs } }: LogInside) {
  return { revision, logTimeMs, session: 0, version: 1 };
}
