import { type Clock, QuorateError } from "@quorate/base";
import { pause } from "@quorate/client";
import type { Replica } from "@quorate/log";
import { ATTEMPTS_SINCE, RANGES_MACHINE } from "@quorate/keyed";
import { type MachineDefinition, machineNameOf, plainCommandOf, type Shape } from "@quorate/machine";
import type { ServedReplica } from "@quorate/net";
import { type GroupRanges, type Segment, type SizedRange, type SurveyRequest, weightOf } from "@quorate/placement";
import { ALL_KEYS, hasKey, intersect, IntervalMap, KEYSPACE_MACHINE, positionBound, type Span } from "@quorate/ranges";
import { queryLocally } from "../runtime/read-locally.ts";
import { Measurements, type Page } from "./measurements.ts";

/** A survey divides the bytes into about this many segments. */
const SEGMENTS = 64;
/** A measured size is reused for so many milliseconds for each key, so measuring takes a small part of a core. */
const REUSE_MS_PER_KEY = 0.02;
const SAMPLE_MS = 500;
const SAMPLES_MAX = 2_000;
const HELD_SAMPLES_MAX = 10;

/** Hears whenever a group has been sent commands of `stepBytes` in all. */
export interface GrowthListener {
  readonly stepBytes: number;
  readonly onStep: (group: number) => void;
}

/** Describes the ranges of the groups that this node leads. Its queries are local, and wake no idle group. */
export class RangeReporter {
  readonly #clock: Clock;
  readonly #replicas: () => readonly Replica[];
  readonly #definitions: readonly MachineDefinition<Shape>[];
  readonly #samplers = new Set<(group: number, address: string, command: Uint8Array) => void>();
  readonly #growth: GrowthListener;
  readonly #measurements: Measurements;
  #heldSamples = 0;

  constructor(
    clock: Clock,
    replicas: () => readonly Replica[],
    definitions: readonly MachineDefinition<Shape>[],
    growth: GrowthListener,
  ) {
    this.#clock = clock;
    this.#replicas = replicas;
    this.#definitions = definitions;
    this.#growth = growth;
    this.#measurements = new Measurements(clock);
  }

  /** Returns `served`, whose commands a survey can sample. */
  observe(group: number, served: ServedReplica): ServedReplica {
    const { stepBytes, onStep } = this.#growth;
    let bytes = 0;
    const grow = (command: Uint8Array): void => {
      bytes += command.length;
      if (bytes < stepBytes) return;
      bytes = 0;
      onStep(group);
    };
    return {
      ...served,
      submit: (request, releasedTo, address, command, done) => {
        if (this.#samplers.size > 0) for (const sample of this.#samplers) sample(group, address, command);
        served.submit(request, releasedTo, address, command, done);
        grow(command);
      },
      submitRun: (calls, done) => {
        if (this.#samplers.size > 0 || served.submitRun?.(calls, done) !== true) return false;
        for (const { command } of calls) grow(command);
        return true;
      },
    };
  }

  /** Leaves out groups that cannot answer, or still have the rules of an older release. */
  async report(measures: boolean): Promise<readonly GroupRanges[]> {
    const reports = await Promise.all(this.#replicas().map((replica) => this.#reportGroup(replica, measures)));
    return reports.filter((report) => report !== null);
  }

  /** @throws QuorateError `TOO_STALE` if the survey is still running. The same request then gets its result. */
  async survey(request: SurveyRequest): Promise<readonly Segment[]> {
    const { group, machine, from, end } = request;
    const replica = this.#replicas().find((each) => each.group === group);
    if (replica === undefined)
      throw new QuorateError("NO_LEADER", `this node lacks group ${group}`, { outcome: "not-applied" });
    const pages = await (request.by === "load"
      ? this.#sampleUnlessHeld(replica, request)
      : this.#measurements.get([group, machine, from, end], () => this.#divide(replica, request)));
    if (pages !== null) return pages;
    throw new QuorateError("TOO_STALE", `group ${group} is still being measured. Try again`, {
      outcome: "not-applied",
    });
  }

  async #divide(replica: Replica, request: SurveyRequest): Promise<readonly Page[]> {
    const { machine } = request;
    const [{ spans }, { sizes }] = await Promise.all([
      readOwned(replica, machine, request),
      queryLocally(replica, { kind: "status" }),
    ]);
    const bytes = sizes.find((size) => size.machine === machine)?.bytes ?? 0;
    const divide = (total: number): Promise<readonly Page[]> =>
      this.#measurements.readPages(replica, machine, spans, total / SEGMENTS);
    const pages = await divide(bytes);
    // The span has only a small part of the group.
    return 4 * weightOf(pages) < bytes ? divide(weightOf(pages)) : pages;
  }

  async #reportGroup(replica: Replica, measures: boolean): Promise<GroupRanges | null> {
    const { group, leader, openBallot, versions, machines, revision, commandsApplied: commands } = replica.state();
    if (openBallot === 0 || (versions.get(RANGES_MACHINE) ?? 0) < ATTEMPTS_SINCE) return null;
    const isUpgrading = machines.some(({ name, versionMax }) => versionMax > (versions.get(name) ?? versionMax));
    try {
      const { sizes, isClosed } = await queryLocally(replica, { kind: "status" });
      const parts = await Promise.all(sizes.map((size) => this.#reportMachine(replica, size, measures)));
      const ranges = parts.flatMap((part) => part.ranges);
      const isMoving = parts.some((part) => part.isMoving);
      return { group, leader, revision, commands, isClosed, isMoving, isUpgrading, ranges };
    } catch (error) {
      if (error instanceof QuorateError) return null;
      throw error;
    }
  }

  /** Until the ranges are measured, they share the size of their machine equally. */
  async #reportMachine(
    replica: Replica,
    { machine, keys, bytes }: Pick<SizedRange, "machine" | "keys" | "bytes">,
    measures: boolean,
  ): Promise<Pick<GroupRanges, "ranges" | "isMoving">> {
    const { spans, isMoving } = await readOwned(replica, machine, ALL_KEYS);
    const measure = (): Promise<readonly Page[]> =>
      this.#measurements.readPages(replica, machine, spans, Number.MAX_SAFE_INTEGER);
    const pages =
      measures && spans.length > 1 && keys > 0
        ? await this.#measurements.get([replica.group, machine, spans], measure, REUSE_MS_PER_KEY)
        : null;
    const ranges = spans.map((span) => {
      const own = pages?.filter(({ from }) => hasKey(span, from));
      const size =
        own === undefined
          ? { keys: Math.ceil(keys / spans.length), bytes: Math.ceil(bytes / spans.length) }
          : { keys: own.reduce((sum, page) => sum + page.keys, 0), bytes: weightOf(own) };
      return { machine, ...span, ...size };
    });
    return { ranges, isMoving };
  }

  /** Returns null while the writers wait for their earlier commands, as during a checkpoint that is behind. */
  async #sampleUnlessHeld(replica: Replica, request: SurveyRequest): Promise<readonly Segment[] | null> {
    const appliedBefore = replica.state().commandsApplied;
    const segments = await this.#sample(request, (await readOwned(replica, request.machine, request)).spans);
    const { waiting, undecided, commandsApplied } = replica.state();
    const hasCommands = waiting > 0 || undecided > 0 || commandsApplied > appliedBefore;
    const isHeld = segments.length === 0 && hasCommands && this.#heldSamples < HELD_SAMPLES_MAX;
    this.#heldSamples = isHeld ? this.#heldSamples + 1 : 0;
    return isHeld ? null : segments;
  }

  async #sample({ group, machine }: SurveyRequest, spans: readonly Span[]): Promise<readonly Segment[]> {
    const definition = this.#definitions.find(({ name }) => name === machine);
    const commands: Uint8Array[] = [];
    const sample = (other: number, address: string, command: Uint8Array): void => {
      if (other === group && commands.length < SAMPLES_MAX && machineNameOf(address) === machine)
        commands.push(plainCommandOf(address, command));
    };
    this.#samplers.add(sample);
    await pause(this.#clock, SAMPLE_MS);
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

/** Returns the parts of `within` that the group has not given away. */
async function readOwned(
  replica: Replica,
  machine: string,
  within: Span,
): Promise<{ spans: readonly Span[]; isMoving: boolean }> {
  const { places } = await queryLocally(replica, { kind: "places", machine, span: within });
  const owned = new IntervalMap<true>(() => true);
  for (const { span, state } of places) if (state !== "forwarded") owned.set(intersect(span, within), true);
  return {
    spans: owned.all.map(({ from, end }) => ({ from, end })),
    isMoving: places.some(({ state }) => state === "leaving"),
  };
}
