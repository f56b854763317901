import { type Clock, QuorateError } from "@quorate/base";
import type { MachineRange } from "@quorate/catalog";
import type { Replica } from "@quorate/log";
import {
  decodeReport,
  ATTEMPTS_SINCE,
  type MachineDefinition,
  machineNameOf,
  RANGES_MACHINE,
  rangesQueries,
  type RangesQuery,
  type RangesReport,
  type Shape,
} from "@quorate/machine";
import type { ServedReplica } from "@quorate/net";
import { type GroupRanges, type Segment, type SizedRange, type SurveyRequest, weightOf } from "@quorate/placement";
import { ALL_KEYS, hasKey, intersect, IntervalMap, KEYSPACE_MACHINE, positionBound, type Span } from "@quorate/ranges";
import { readLocally } from "../runtime/read-locally.ts";
import { delay } from "../runtime/timers.ts";

/** A survey divides the bytes into about this many segments. */
const SEGMENTS = 64;
/** One query measures at most this many keys, so that it does not delay the calls of the node. */
const PAGE_KEYS = 10_000;
/** A measured size is reused for so many milliseconds for each key, so measuring takes a small part of a core. */
const REUSE_MS_PER_KEY = 0.02;
const SAMPLE_MS = 500;
const SAMPLES_MAX = 2_000;

type Page = Segment & { readonly keys: number };

/** Describes the ranges of the groups that this node leads. Its queries are local, and wake no idle group. */
export class RangeReporter {
  readonly #clock: Clock;
  readonly #replicas: () => readonly Replica[];
  readonly #definitions: readonly MachineDefinition<Shape>[];
  readonly #samplers = new Set<(group: number, address: string, command: Uint8Array) => void>();
  #sizes = new Map<string, { readonly keys: number; readonly bytes: number; readonly untilMs: number }>();

  constructor(clock: Clock, replicas: () => readonly Replica[], definitions: readonly MachineDefinition<Shape>[]) {
    this.#clock = clock;
    this.#replicas = replicas;
    this.#definitions = definitions;
  }

  /** Returns `served`, whose commands a survey can sample. */
  observe(group: number, served: ServedReplica): ServedReplica {
    return {
      ...served,
      submit: (request, releasedTo, address, command, done) => {
        if (this.#samplers.size > 0) for (const sample of this.#samplers) sample(group, address, command);
        served.submit(request, releasedTo, address, command, done);
      },
    };
  }

  /** Leaves out groups that cannot answer, or still have the rules of an older release. */
  async report(measures: boolean): Promise<readonly GroupRanges[]> {
    const nowMs = this.#clock.nowMs();
    this.#sizes = new Map([...this.#sizes].filter(([, { untilMs }]) => untilMs > nowMs));
    const reports = await Promise.all(this.#replicas().map((replica) => this.#reportGroup(replica, measures)));
    return reports.filter((report) => report !== null);
  }

  async survey(request: SurveyRequest): Promise<readonly Segment[]> {
    const replica = this.#replicas().find(({ group }) => group === request.group);
    if (replica === undefined)
      throw new QuorateError("NO_LEADER", "not-applied", `this node lacks group ${request.group}`);
    const { machine } = request;
    const { spans } = await readOwned(replica, machine, request);
    if (request.by === "load") return this.#sample(request, spans);
    const { sizes } = await query(replica, { kind: "status" });
    const bytes = sizes.find((size) => size.machine === machine)?.bytes ?? 0;
    const pages = await readPages(replica, machine, spans, bytes / SEGMENTS);
    // The span has only a small part of the group.
    return 4 * weightOf(pages) < bytes ? readPages(replica, machine, spans, weightOf(pages) / SEGMENTS) : pages;
  }

  async #reportGroup(replica: Replica, measures: boolean): Promise<GroupRanges | null> {
    const { group, leader, openBallot, versions, machines, revision, commandsApplied: commands } = replica.state();
    if (openBallot === 0 || (versions.get(RANGES_MACHINE) ?? 0) < ATTEMPTS_SINCE) return null;
    const isUpgrading = machines.some(({ name, versionMax }) => versionMax > (versions.get(name) ?? versionMax));
    try {
      const { sizes, isClosed } = await query(replica, { kind: "status" });
      const ranges: SizedRange[] = [];
      let isMoving = false;
      for (const { machine, keys, bytes } of sizes) {
        const owned = await readOwned(replica, machine, ALL_KEYS);
        const { length } = owned.spans;
        const share = { keys: Math.ceil(keys / length), bytes: Math.ceil(bytes / length) };
        isMoving ||= owned.isMoving;
        for (const span of owned.spans) {
          const range = { machine, ...span };
          ranges.push({
            ...range,
            ...(measures && length > 1 && keys > 0 ? await this.#measure(replica, range) : share),
          });
        }
      }
      return { group, leader, revision, commands, isClosed, isMoving, isUpgrading, ranges };
    } catch (error) {
      if (error instanceof QuorateError) return null;
      throw error;
    }
  }

  async #measure(replica: Replica, range: MachineRange): Promise<{ readonly keys: number; readonly bytes: number }> {
    const name = JSON.stringify([replica.group, range]);
    let size = this.#sizes.get(name);
    if (size === undefined) {
      const pages = await readPages(replica, range.machine, [range], Number.MAX_SAFE_INTEGER);
      const keys = pages.reduce((sum, page) => sum + page.keys, 0);
      size = { keys, bytes: weightOf(pages), untilMs: this.#clock.nowMs() + Math.floor(keys * REUSE_MS_PER_KEY) };
      this.#sizes.set(name, size);
    }
    return { keys: size.keys, bytes: size.bytes };
  }

  async #sample({ group, machine }: SurveyRequest, spans: readonly Span[]): Promise<readonly Segment[]> {
    const definition = this.#definitions.find(({ name }) => name === machine);
    const commands: Uint8Array[] = [];
    const sample = (other: number, address: string, command: Uint8Array): void => {
      if (other === group && commands.length < SAMPLES_MAX && machineNameOf(address) === machine)
        commands.push(command);
    };
    this.#samplers.add(sample);
    await delay(this.#clock, SAMPLE_MS);
    this.#samplers.delete(sample);
    const counts = new Map<string, number>();
    for (const key of commands.flatMap((command) => keysOf(definition!, command))) {
      const bound = machine === KEYSPACE_MACHINE ? key : positionBound(Number.parseInt(key.slice(0, 4), 16));
      if (spans.some((span) => hasKey(span, key))) counts.set(bound, (counts.get(bound) ?? 0) + 1);
    }
    return [...counts.keys()].sort().map((from) => ({ from, end: `${from}\0`, weight: counts.get(from)! }));
  }
}

function keysOf({ codecs, sharding }: MachineDefinition<Shape>, command: Uint8Array): readonly string[] {
  try {
    return sharding?.spansOfCommand(codecs.command.decode(command)).map(({ span }) => span.from) ?? [];
  } catch {
    // The log refuses a command that cannot be decoded, so it loads no key.
    return [];
  }
}

async function query<Q extends NonNullable<RangesQuery>>(
  replica: Replica,
  asked: Q,
): Promise<Extract<RangesReport, { kind: Q["kind"] }>> {
  return decodeReport<Q["kind"]>(asked.kind, await readLocally(replica, RANGES_MACHINE, rangesQueries.encode(asked)));
}

/** Returns the parts of `within` that the group has not given away. */
async function readOwned(
  replica: Replica,
  machine: string,
  within: Span,
): Promise<{ spans: readonly Span[]; isMoving: boolean }> {
  const { places } = await query(replica, { kind: "places", machine, span: within });
  const owned = new IntervalMap<true>(() => true);
  for (const { span, state } of places) if (state !== "forwarded") owned.set(intersect(span, within), true);
  return {
    spans: owned.all.map(({ from, end }) => ({ from, end })),
    isMoving: places.some(({ state }) => state === "leaving"),
  };
}

async function readPages(
  replica: Replica,
  machine: string,
  spans: readonly Span[],
  bytesEach: number,
): Promise<readonly Page[]> {
  const limits = { keysMax: PAGE_KEYS, bytesMax: Math.max(1, Math.floor(bytesEach)) };
  const pages: Page[] = [];
  for (const span of spans) {
    for (let { from } = span; from < span.end; from = pages.at(-1)!.end) {
      const { keys, bytes, end } = await query(replica, {
        kind: "measure",
        machine,
        span: { from, end: span.end },
        ...limits,
      });
      pages.push({ from, end, keys, weight: bytes });
    }
  }
  return pages;
}
