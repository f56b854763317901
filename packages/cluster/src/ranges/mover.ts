import { type Clock, QuorateError } from "@quorate/base";
import {
  type CatalogState,
  countRootRanges,
  type MachineRange,
  MOVE_TEXT_LENGTH_MAX,
  type RangeMove,
  runnableMoves,
  splitReasonOf,
} from "@quorate/catalog";
import { routerOf } from "@quorate/client";
import { findLastKeys } from "@quorate/kv";
import type { MoveProgress, RangeLimits } from "@quorate/placement";
import { intersect, KEYSPACE_MACHINE, META_KEYS, overlaps, RANGES_MAX, type Span } from "@quorate/ranges";
import type { Quorate } from "@quorate/sdk";
import { type Duty, IDLE } from "../runtime/duty.ts";
import { changeRanges, queryGroup } from "../runtime/group-calls.ts";
import type { NodeContext } from "../runtime/node-context.ts";
import type { AttemptCalls } from "../transactions/attempt-calls.ts";
import { MovePace } from "./move-pace.ts";
import { type MoveRequest, type MoveResult, SLICE_BYTES, type SliceMove } from "./slice-move.ts";

/** What {@link Mover} needs from its node. */
export interface MoverContext extends NodeContext {
  readonly limits: RangeLimits;
  /** A move has one connection, also for its reads and for the catalog. */
  readonly calls: AttemptCalls;
  readonly catalog: () => CatalogState | null;
  readonly prepareSlice: (request: MoveRequest) => SliceMove;
}

interface Slice {
  /** All that the source owns without a gap. The slice is its first part. */
  readonly span: Span;
  readonly move: SliceMove;
  readonly beganMs: number;
}

/** How far a move has got on this node. */
interface Run {
  readonly move: RangeMove;
  /** What is left, in the order in which it moves. */
  readonly spans: MachineRange[];
  readonly pace: MovePace;
  /** The slice whose last attempt has met a conflict. */
  slice: Slice | null;
  bytes: number;
  /** The number of spans that stay because of sessions, or of stored results (deploy rule 30). */
  pinned: number;
  /** The machines whose keys stay, because the source or the target has stopped them. */
  readonly stopped: string[];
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
  /** Must be started after each change of the catalog. A wake would end the rest after a slice. */
  readonly duty: Duty;
  readonly #context: MoverContext;
  #run: Run | null = null;
  /** The moves that this node has ended, and that the local catalog may still list. */
  #ended: number[] = [];
  /** The slices and bytes that this node has moved since it started. */
  readonly totals = { slices: 0, bytes: 0 };

  constructor(context: MoverContext) {
    this.#context = context;
    this.duty = context.duty("mover", { round: () => this.#round() });
  }

  get progress(): readonly MoveProgress[] {
    const run = this.#run;
    return run === null ? [] : [{ id: run.move.id, bytes: run.bytes, problem: this.duty.problem || run.problem }];
  }

  async #round(): Promise<number> {
    const { clock, catalog, replicas, limits } = this.#context;
    // A round with a conflict succeeds, so the duty would forget why the move has made no progress.
    if (this.#run !== null) this.#run.problem = this.duty.problem || this.#run.problem;
    const ranges = catalog()?.ranges;
    this.#ended = this.#ended.filter((id) => ranges?.moves.some((move) => move.id === id));
    const leads = (to: number): boolean =>
      replicas().some((each) => each.group === to && each.state().openBallot !== 0);
    const own = (ranges === undefined ? [] : runnableMoves(ranges)).filter(
      ({ id, to }) => !this.#ended.includes(id) && leads(to),
    );
    if (!own.some(({ id }) => id === this.#run?.move.id))
      this.#run = own[0] === undefined ? null : begin(own[0], clock, limits);
    const run = this.#run;
    if (run === null) return (ranges?.moves.length ?? 0) > 0 ? POLL_MS : IDLE;
    const isStuck = run.problem !== "" && run.slice === null && clock.nowMs() - run.progressMs > limits.moveRetryMs;
    if (run.spans.length > 0 && !isStuck) return this.#moveNext(run);
    await this.#end(run);
    return 0;
  }

  async #end({ move: { id }, spans, pinned, stopped, problem: lastProblem }: Run): Promise<void> {
    const pinnedProblem =
      pinned === 0
        ? ""
        : "rooms stay because clients have sessions in them, or they store too many results for idempotency keys";
    const stays = [
      ...stopped.map((name) => `the rooms of machine "${name}" stay because it is stopped`),
      pinnedProblem,
    ];
    const problem = (spans.length > 0 ? lastProblem : stays.filter((words) => words !== "").join("; "))
      .slice(0, MOVE_TEXT_LENGTH_MAX)
      .replace(/[\uD800-\uDFFF]$/u, "");
    await this.#context.calls.use((quorate) => changeRanges(quorate, { kind: "end-move", id, problem }, LIMIT));
    this.#ended.push(id);
  }

  /** Makes one attempt to move a slice, and returns the pause after it. */
  async #moveNext(run: Run): Promise<number> {
    const { clock } = this.#context;
    const slice = run.slice ?? (await this.#chooseSlice(run));
    run.slice = null;
    if (slice === null) {
      continueAt(run, run.spans[0]!.end);
      return 0;
    }
    const result = await slice.move.attempt();
    if (result.kind === "conflict") {
      run.slice = slice;
      return result.pauseMs;
    }
    // The source goes on where it has stopped, so a slow disk delays the move, but must not end it.
    if (result.kind === "aborted" && result.abort.innerReason === "rows-missing") {
      run.progressMs = clock.nowMs();
      return 0;
    }
    const isPaused = result.kind === "aborted" && result.abort.cause === "standby";
    if (result.kind === "moved") await this.#noteMoved(run, result);
    else if (result.abort.cause === "MACHINE_STOPPED") skipMachine(run);
    else if (!isPaused) this.#skipPinned(run, slice.span, result);
    run.problem = isPaused ? PAUSED : "";
    run.progressMs = clock.nowMs();
    return isPaused ? PAUSED_MS : run.pace.endSlice(clock.nowMs() - slice.beganMs);
  }

  /** Returns null if the source owns nothing more of the first span. */
  async #chooseSlice({ move, spans, pace, bytes: movedBytes }: Run): Promise<Slice | null> {
    const { clock, calls, replicas, prepareSlice } = this.#context;
    const [beganMs, rest] = [clock.nowMs(), spans[0]!];
    const { machine } = rest;
    const [{ places }, { sizes }] = await Promise.all([
      calls.ask(move.from, { kind: "places", machine, span: rest }),
      calls.ask(move.from, { kind: "status" }),
    ]);
    const place = places.find(({ state }) => state !== "forwarded");
    if (place === undefined) return null;
    if (place.state === "leaving")
      throw new QuorateError("OVERLOADED", "an earlier slice is not resolved", { outcome: "not-applied" });
    const span = intersect(place.span, rest);
    const isTail = splitReasonOf(move) === "tail";
    const findPart = isTail ? () => this.#findLastKeys(move.from, span) : undefined;
    const bytes = sizes.reduce((sum, size) => sum + size.bytes, movedBytes);
    const onNode = replicas().reduce((sum, replica) => sum + replica.state().commandsApplied, 0);
    // The source may have no replica on this node.
    pace.noteLoad({ onNode, atSource: place.revision, bytes });
    const bytesMax = move.bytes === 0 && machine === KEYSPACE_MACHINE ? pace.reduce(TAIL_BYTES_MAX) : pace.sliceBytes;
    const request = { machine, span, from: move.from, to: move.to, bytesMax, misses: pace.misses, findPart };
    return { span, move: prepareSlice(request), beganMs };
  }

  /** What was appended before an attempt stays behind. An import may write faster than any slice can follow. */
  #findLastKeys(group: number, span: Span): Promise<Span> {
    return this.#context.calls.use(({ client }) =>
      findLastKeys(routerOf(client).callerOf(group), span, SLICE_BYTES, LIMIT),
    );
  }

  #noteMoved(run: Run, { span, bytes, heldMs }: Extract<MoveResult, { kind: "moved" }>): Promise<void> {
    const { machine } = run.spans[0]!;
    continueAt(run, span.end);
    run.pace.noteHeld(heldMs);
    run.bytes += bytes;
    this.totals.slices++;
    this.totals.bytes += bytes;
    return this.#context.calls.use((quorate) => publish(quorate, run.move.to, { machine, ...span }));
  }

  /** Lets the move go around the rooms that have sessions. Throws if the slice has stayed for another reason. */
  #skipPinned(run: Run, span: Span, { abort, pinned }: Extract<MoveResult, { kind: "aborted" }>): void {
    const rest = run.spans[0]!;
    if (abort.cause === "late" || abort.cause === "silent") run.pace.noteMiss();
    if (pinned === null)
      throw new QuorateError("REFUSED", `a slice did not move (${abort.cause}): ${abort.reason}`, {
        outcome: "not-applied",
      });
    if (pinned.from > span.from)
      return void run.spans.splice(0, 1, { ...rest, end: pinned.from }, { ...rest, from: pinned.from });
    run.pinned++;
    // Each gap takes two rows of the root table.
    continueAt(run, 2 * countRootRanges(this.#context.catalog()!) < RANGES_MAX ? pinned.end : rest.end);
  }
}

function continueAt({ spans }: Run, from: string): void {
  const rest = spans[0]!;
  spans.splice(0, 1, ...(from < rest.end ? [{ ...rest, from }] : []));
}

/** A move that waited for the resume would hold up all other moves of its two groups. */
function skipMachine({ spans, stopped }: Run): void {
  const { machine } = spans[0]!;
  stopped.push(machine);
  spans.splice(0, Infinity, ...spans.filter((span) => span.machine !== machine));
}

function begin(move: RangeMove, clock: Clock, limits: RangeLimits): Run {
  const pace = new MovePace(limits.moveRestPercent);
  return {
    move,
    spans: [...move.spans],
    pace,
    slice: null,
    bytes: 0,
    pinned: 0,
    stopped: [],
    problem: "",
    progressMs: clock.nowMs(),
  };
}

/** Writes a moved slice into the root table at once, because clients that route by `map` alone follow no forwards. */
async function publish(quorate: Quorate, group: number, slice: MachineRange): Promise<void> {
  const { machine } = slice;
  if (machine === KEYSPACE_MACHINE && !overlaps(slice, META_KEYS)) return;
  const { places } = await queryGroup(quorate, group, { kind: "places", machine, span: slice }, LIMIT);
  const ranges = places
    .filter(({ state }) => state === "owned")
    .map(({ span, revision }) => ({ ...span, group, revision }));
  await changeRanges(quorate, { kind: "set-ranges", machine, ranges }, LIMIT);
}
