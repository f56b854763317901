import { type Clock, QuorateError } from "@quorate/base";
import {
  type CatalogState,
  countRootRanges,
  type MachineRange,
  MOVE_TEXT_LENGTH_MAX,
  type RangeMove,
  rangesOf,
  runnableMoves,
} from "@quorate/catalog";
import type { Abort } from "@quorate/machine";
import type { MoveProgress, RangeLimits } from "@quorate/placement";
import { intersect, KEYSPACE_MACHINE, META_KEYS, overlaps, RANGES_MAX, type Span } from "@quorate/ranges";
import type { Quorate } from "@quorate/sdk";
import type { Bugs } from "../runtime/bugs.ts";
import { changeRanges, queryGroup } from "../runtime/group-calls.ts";
import { delay } from "../runtime/timers.ts";
import { MovePace } from "./move-pace.ts";
import type { OwnClient } from "../runtime/own-client.ts";

/** Moves the first slice of a span by two-phase commit. */
export type MoveSlice = (order: {
  readonly machine: string;
  readonly span: Span;
  readonly from: number;
  readonly to: number;
  readonly bytesMax: number;
  readonly misses: number;
  readonly signal: AbortSignal;
}) => Promise<
  | { readonly kind: "moved"; readonly span: Span; readonly bytes: number; readonly heldMs: number }
  | { readonly kind: "aborted"; readonly abort: Abort; readonly pinned: Span | null }
>;

/** What {@link Mover} needs from its node. */
export interface MoverContext {
  readonly clock: Clock;
  readonly bugs: Bugs;
  readonly limits: RangeLimits;
  readonly client: OwnClient;
  readonly catalog: () => CatalogState | null;
  readonly leads: (group: number) => boolean;
  /** Returns the number of commands that the replicas of this node have applied. */
  readonly countCommands: () => number;
  readonly moveSlice: MoveSlice;
  readonly signal: AbortSignal;
}

/** How far a move has got on this node. */
interface Run {
  readonly move: RangeMove;
  /** What is left, in the order in which it moves. */
  readonly spans: MachineRange[];
  readonly pace: MovePace;
  bytes: number;
  /** The number of spans that stay because of sessions. */
  pinned: number;
  problem: string;
  progressMs: number;
}

/** While moves are ordered, a node checks this often whether it leads a target. */
const POLL_MS = 100;
/** A move that waits for the standby tries again after this time. It never gives up. */
const PAUSED_MS = 1_000;
const PAUSED = "it waits for the standby site. See: quorate site status";
/** A span that was ordered as empty has only keys that are being appended. Small slices would never overtake them. */
const TAIL_BYTES_MAX = 32 << 20;
const LIMIT = { timeoutMs: 5_000 };

/**
 * Carries out the moves in the catalog whose target this node leads, one at a time. A move has no state
 * but the ownership in the two logs, so the next leader continues it.
 */
export class Mover {
  readonly #context: MoverContext;
  #isActive = false;
  #run: Run | null = null;
  /** The moves that this node has ended, and that the local catalog may still list. */
  #ended: number[] = [];
  /** The slices and bytes that this node has moved since it started. */
  readonly totals = { slices: 0, bytes: 0 };

  constructor(context: MoverContext) {
    this.#context = context;
  }

  get progress(): readonly MoveProgress[] {
    const run = this.#run;
    return run === null ? [] : [{ id: run.move.id, bytes: run.bytes, problem: run.problem }];
  }

  /** Must be called after each change of the catalog. */
  wake(): void {
    if (!this.#isActive) void this.#work();
  }

  async #work(): Promise<void> {
    const { clock, bugs, catalog, signal } = this.#context;
    this.#isActive = true;
    while (!signal.aborted && (catalog()?.ranges?.moves.length ?? 0) > 0) {
      let restMs = POLL_MS;
      try {
        restMs = await this.#round();
      } catch (error) {
        const { message } = bugs.triage("mover", error);
        if (this.#run !== null) this.#run.problem = message;
      }
      if (!signal.aborted) await delay(clock, this.#run?.problem === PAUSED ? PAUSED_MS : restMs);
    }
    this.#run = null;
    this.#isActive = false;
  }

  /** Returns the pause before the next round, in milliseconds. */
  async #round(): Promise<number> {
    const { clock, client, catalog, leads, limits } = this.#context;
    const ranges = rangesOf(catalog()!);
    this.#ended = this.#ended.filter((id) => ranges.moves.some((move) => move.id === id));
    const own = runnableMoves(ranges).filter(({ id, to }) => !this.#ended.includes(id) && leads(to));
    if (!own.some(({ id }) => id === this.#run?.move.id))
      this.#run = own[0] === undefined ? null : begin(own[0], clock, limits);
    const run = this.#run;
    if (run === null) return POLL_MS;
    const beganMs = clock.nowMs();
    await client.use((quorate) => this.#step(quorate, run));
    return run.pace.endSlice(clock.nowMs() - beganMs);
  }

  async #step(quorate: Quorate, run: Run): Promise<void> {
    const { clock, limits } = this.#context;
    const isStuck = run.problem !== "" && clock.nowMs() - run.progressMs > limits.moveRetryMs;
    if (run.spans.length > 0 && !isStuck) {
      run.problem = (await this.#moveNext(quorate, run)) ?? "";
      run.progressMs = clock.nowMs();
      return;
    }
    const pinned = run.pinned === 0 ? "" : "rooms stay because clients have sessions in them";
    const problem = (run.spans.length > 0 ? run.problem : pinned)
      .slice(0, MOVE_TEXT_LENGTH_MAX)
      .replace(/[\uD800-\uDFFF]$/u, "");
    await changeRanges(quorate, { kind: "end-move", id: run.move.id, problem }, LIMIT);
    this.#ended.push(run.move.id);
  }

  async #moveNext(quorate: Quorate, run: Run): Promise<typeof PAUSED | void> {
    const { moveSlice, catalog, countCommands, signal } = this.#context;
    const { move, spans, pace } = run;
    const rest = spans[0]!;
    const { machine } = rest;
    const continueAt = (from: string): void => void spans.splice(0, 1, ...(from < rest.end ? [{ ...rest, from }] : []));
    const [{ places }, { sizes }] = await Promise.all([
      queryGroup(quorate, move.from, { kind: "places", machine, span: rest }, LIMIT),
      queryGroup(quorate, move.from, { kind: "status" }, LIMIT),
    ]);
    const place = places.find(({ state }) => state !== "forwarded");
    if (place === undefined) return continueAt(rest.end);
    if (place.state === "leaving")
      throw new QuorateError("OVERLOADED", "not-applied", "an earlier slice is not resolved");
    const span = intersect(place.span, rest);
    const bytes = sizes.reduce((sum, size) => sum + size.bytes, run.bytes);
    // The source may have no replica on this node.
    pace.noteLoad({ onNode: countCommands(), atSource: place.revision, bytes });
    const bytesMax = move.bytes === 0 && machine === KEYSPACE_MACHINE ? pace.reduce(TAIL_BYTES_MAX) : pace.sliceBytes;
    const result = await moveSlice({
      machine,
      span,
      from: move.from,
      to: move.to,
      bytesMax,
      misses: pace.misses,
      signal,
    });
    if (result.kind === "moved") {
      continueAt(result.span.end);
      pace.noteHeld(result.heldMs);
      run.bytes += result.bytes;
      this.totals.slices++;
      this.totals.bytes += result.bytes;
      return publish(quorate, move.to, { machine, ...result.span });
    }
    const { abort, pinned } = result;
    if (abort.cause === "standby") return PAUSED;
    if (abort.cause === "late" || abort.cause === "silent") pace.noteMiss();
    if (pinned === null)
      throw new QuorateError("REFUSED", "not-applied", `a slice did not move (${abort.cause}): ${abort.reason}`);
    if (pinned.from > span.from)
      return void spans.splice(0, 1, { ...rest, end: pinned.from }, { ...rest, from: pinned.from });
    run.pinned++;
    // Each gap takes two rows of the root table.
    continueAt(2 * countRootRanges(catalog()!) < RANGES_MAX ? pinned.end : rest.end);
  }
}

function begin(move: RangeMove, clock: Clock, limits: RangeLimits): Run {
  const pace = new MovePace(limits.moveRestPercent);
  return { move, spans: [...move.spans], pace, bytes: 0, pinned: 0, problem: "", progressMs: clock.nowMs() };
}

/** Writes a moved slice into the root table at once, because clients of older releases follow no forwards. */
async function publish(quorate: Quorate, group: number, slice: MachineRange): Promise<void> {
  const { machine } = slice;
  if (machine === KEYSPACE_MACHINE && !overlaps(slice, META_KEYS)) return;
  const { places } = await queryGroup(quorate, group, { kind: "places", machine, span: slice }, LIMIT);
  const ranges = places
    .filter(({ state }) => state === "owned")
    .map(({ span, revision }) => ({ ...span, group, revision }));
  await changeRanges(quorate, { kind: "set-ranges", machine, ranges }, LIMIT);
}
