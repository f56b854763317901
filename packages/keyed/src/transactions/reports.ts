import { crc32c } from "@quorate/base";
import { IntervalMap, type Span } from "@quorate/ranges";
import { type ActiveMachines, type At, refusedRequest, type Shape, type Shardable, wrongGroup } from "@quorate/machine";
import { RANGES_MACHINE } from "./commands.ts";
import type { Place, RangesQuery, RangesReport, SizedSpan } from "./queries.ts";
import type { Intent, RangesState } from "./ranges-state.ts";
import { pageOf, pageOfHalves } from "./receipts.ts";

/** An export that is read in several pieces is encoded once. */
const largeExports = new WeakMap<Intent, { readonly bytes: Uint8Array; readonly checksum: number }>();

/** Answers a query of `quorate.ranges`. */
export function report(
  state: RangesState,
  machines: ActiveMachines,
  query: NonNullable<RangesQuery>,
  at: At,
): RangesReport {
  switch (query.kind) {
    case "places":
      return { kind: "places", places: listPlaces(state, machines.group, query, at.revision) };
    case "measure": {
      const { machine, span, keysMax, bytesMax } = query;
      const shardable = shardableOf(machines, machine);
      if (!state.ownership.owns(machine, span)) throw wrongGroup(machine);
      const measured = shardable.measure(span, keysMax, bytesMax);
      const pinned = shardable.findPinned?.({ from: span.from, end: measured.end }) ?? null;
      return { ...measured, kind: "measure", bytes: Math.ceil(measured.bytes), pinned };
    }
    case "segments":
      return { kind: "segments", segments: listSegments(state, machines, query) };
    case "status":
      return {
        kind: "status",
        sizes: machines.all.flatMap(({ definition, shardable }) => {
          const size = shardable?.size();
          return size === undefined ? [] : { machine: definition.name, keys: size.keys, bytes: Math.ceil(size.bytes) };
        }),
        intents: state.intents.size,
        outcomes: state.outcomes.size,
        claims: state.claims.size,
        uploads: state.uploads.size,
        pauses: state.pauses.size,
        receipts: state.receipts.size,
        keptSlices: state.keptSlices.size,
        isClosed: state.isClosed,
        closing: state.closing,
        isEntangled: state.isEntangled,
      };
    case "free":
      state.requireFree(query.claimant, query.accesses);
      return { kind: "free" };
    case "unfinished":
      return {
        kind: "unfinished",
        intents: [...state.intents.values()].slice(0, query.limit),
        outcomes: [...state.outcomes.values()].slice(0, query.limit),
        keptSlices: [...state.keptSlices.values()],
        releasable: state.receipts.findReleasable(machines.group, findResolvedTo(state)),
      };
    case "receipts": {
      const page = pageOf([...state.receipts.values()], query.offset, ({ writes }) => writes);
      return { kind: "receipts", page, marks: [...state.receipts.marks.values()] };
    }
    case "halves":
      return { kind: "halves", page: pageOfHalves([...state.halves.values()], query.offset) };
    case "export":
      return readExport(state.intents.get(query.id), machines, query);
  }
}

/** The outcomes are in the order of their revisions. */
function findResolvedTo({ outcomes }: RangesState): number {
  for (const { revision, writes } of outcomes.values()) if (writes !== undefined) return revision - 1;
  return Infinity;
}

function listSegments(
  state: RangesState,
  machines: ActiveMachines,
  { machine, spans, keysMax, bytesEach }: Extract<RangesQuery, { kind: "segments" }>,
): SizedSpan[] {
  const shardable = shardableOf(machines, machine);
  const segments: SizedSpan[] = [];
  const { rows } = shardable;
  const pageKeysMax = Math.min(keysMax, rows?.estimatedKeysMax() ?? Infinity);
  let keysLeft = pageKeysMax;
  for (const span of spans) {
    if (!state.ownership.owns(machine, span)) throw wrongGroup(machine);
    for (let { from } = span; from < span.end; from = segments.at(-1)!.end) {
      if (keysLeft <= 0) return segments;
      const rest = { from, end: span.end };
      const { keys, bytes, end } =
        rows?.estimate(rest, pageKeysMax, bytesEach) ?? shardable.measure(rest, keysMax, bytesEach);
      segments.push({ from, end, keys, bytes: Math.ceil(bytes) });
      keysLeft -= Math.max(1, keys);
    }
  }
  return segments;
}

function listPlaces(
  state: RangesState,
  group: number,
  { machine, span }: { machine: string; span: Span },
  revision: number,
): Place[] {
  const places = new IntervalMap<Omit<Place, "span">>();
  for (const interval of state.ownership.of(machine).overlapping(span)) {
    if (interval.value !== null) {
      places.set(interval, { state: "forwarded", ...interval.value });
      continue;
    }
    places.set(interval, { state: "owned", group, revision });
    // The target may own such a slice already, at a lower revision than ours (rule 40).
    for (const { holder } of state.intents.conflicts(machine, interval, false))
      if (holder.slice !== null)
        places.set(holder.slice.span, {
          state: "leaving",
          group: holder.attempt.coordinator,
          revision: holder.revision,
        });
  }
  return places.overlapping(span).map(({ from, end, value }) => ({ span: { from, end }, ...value }));
}

function readExport(
  intent: Intent | undefined,
  machines: ActiveMachines,
  { offset, bytesMax }: { offset: number; bytesMax: number },
): RangesReport {
  if (intent === undefined || intent.slice === null) throw wrongGroup(RANGES_MACHINE);
  const { slice, revision, logTimeMs } = intent;
  // The group that imports the slice would run the machine on a state that is in doubt.
  machines.stops.requireReadable(slice.machine);
  let exported = largeExports.get(intent);
  if (exported === undefined) {
    const at = { revision, logTimeMs, session: 0, version: machines.get(slice.machine).version };
    const bytes = shardableOf(machines, slice.machine).exportSpan(slice.span, at);
    exported = { bytes, checksum: crc32c(bytes) >>> 0 };
    if (bytes.length > bytesMax) largeExports.set(intent, exported);
  }
  const { bytes, checksum } = exported;
  return { kind: "export", bytes: bytes.subarray(offset, offset + bytesMax), total: bytes.length, checksum };
}

function shardableOf(machines: ActiveMachines, name: string): Shardable<Shape> {
  const { shardable } = machines.get(name);
  if (shardable === null) throw refusedRequest(name, "its keys cannot move");
  return shardable;
}
