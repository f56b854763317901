/**
 * Moves the first slice of a span to another group, by a two-phase commit whose coordinator is the target.
 *
 * 1. The source measures where the slice ends: at its size limit, or before a room that sessions keep in place.
 * 2. The source reserves the slice. Calls to its keys wait from here on.
 * 3. This node reads the export from the source. It uploads all pieces but the last to the target.
 * 4. The target imports the slice with the last piece. That entry is the commit.
 * 5. The source resolves its intent: it deletes the keys, and keeps a forward to the target.
 *
 * Invariants:
 * - A slice is a prefix of its span, and not empty, so each commit makes progress.
 * - The target gets exactly the bytes of one export, which a checksum verifies.
 * - Once the import may have been applied, only the target's verdict releases the reservation (rule 35).
 * - The revision of the import is above that of the reservation (rule 39).
 * - Safety depends on no state here. If this node stops, the clean-up of both groups finishes the attempt.
 */
import { backoffMs, crc32c, Knob, QuorateError } from "@quorate/base";
import {
  type Attempt,
  type Claimant,
  type MachineSpan,
  PATIENCE_MS_MAX,
  PATIENCE_MS_MIN,
  type Vote,
} from "@quorate/keyed";
import type { Span } from "@quorate/machine";
import { must } from "@quorate/paxos";
import { MAIN_GROUP } from "@quorate/ranges";
import { abortOf, type RequestAbort } from "../transactions/attempt-calls.ts";
import type { AttemptContext } from "../transactions/node-transactions.ts";

export const SLICE_BYTES: number = 256 << 10;
const SLICE_BYTES_MAX = new Knob("moves.sliceBytesMax", Infinity);
/** Limits the keys of a slice, as if none were smaller than this. */
const KEY_BYTES_MIN = 128;
/** A larger export is uploaded in pieces of this size, or smaller ones if the nodes limit commands. */
const PIECE_BYTES_MAX = new Knob("moves.pieceBytesMax", 2 << 20);
const PIECE_BYTES_MIN = 1 << 10;
/** An attempt gets one more millisecond for this many bytes. */
const BYTES_PER_MS = 1_000;
const TRIES_MAX = 40;
const MISSES_MAX = 2;
const CLAIM_AFTER_TRIES = 2;
const PAUSE_MS_MAX = 100;

export interface MoveRequest extends MachineSpan {
  readonly from: number;
  readonly to: number;
  /** The size of the slice. The default is `SLICE_BYTES`. */
  readonly bytesMax?: number;
  /** The earlier attempts that have run out of time. Each doubles the patience. */
  readonly misses?: number;
  /** Returns the part of the span with whose start the next attempt begins. The default is all of it. */
  readonly findPart?: (() => Promise<Span>) | undefined;
}

export type MoveResult =
  /** `revision` is that of the import at the target. */
  | {
      readonly kind: "moved";
      readonly span: Span;
      readonly keys: number;
      readonly bytes: number;
      readonly revision: number;
      /** For how long the keys were reserved. */
      readonly heldMs: number;
    }
  /** `pinned` is the start of the span, if its sessions keep it in place. After `silent`, the slice may still move. */
  | { readonly kind: "aborted"; readonly abort: RequestAbort; readonly pinned: Span | null };

/** A conflict that another attempt, after this pause, may not have. */
export interface MoveConflict {
  readonly kind: "conflict";
  readonly pauseMs: number;
}

export interface MoveContext extends AttemptContext {
  readonly endsSessions: boolean;
}

export class SliceMove {
  readonly #context: MoveContext;
  readonly #request: MoveRequest;
  #pieceBytes = PIECE_BYTES_MAX.value;
  readonly #claimant: Claimant;
  #tries = 0;
  #misses: number;
  #reservedAtMs = 0;

  constructor(context: MoveContext, request: MoveRequest) {
    this.#context = context;
    this.#request = request;
    this.#claimant = { id: context.createId(), sinceMs: Math.max(0, context.clock.wallMs()) };
    this.#misses = request.misses ?? 0;
  }

  /** Makes one attempt. After some conflicts, it claims the keys, and after some seconds of them, it gives up. */
  async attempt(): Promise<MoveResult | MoveConflict> {
    const tries = ++this.#tries;
    const result = await this.#try(tries > CLAIM_AFTER_TRIES ? this.#claimant : null).catch((error: unknown) =>
      aborted(abortOf(error, this.#request.from, 0)),
    );
    if (result.kind === "moved" || result.pinned !== null) return result;
    const { cause } = result.abort;
    // After `pinned`, a session has arrived since the measurement.
    const mayRetry = cause === "blocked" || cause === "pinned" || (cause === "late" && ++this.#misses <= MISSES_MAX);
    return mayRetry && tries < TRIES_MAX ? { kind: "conflict", pauseMs: backoffMs(1, tries, PAUSE_MS_MAX) } : result;
  }

  async #try(claimant: Claimant | null): Promise<MoveResult> {
    const { calls, createId, endsSessions, standby } = this.#context;
    const { machine, from, to, findPart } = this.#request;
    const span = findPart === undefined ? this.#request.span : await findPart();
    const bytesMax = Math.min(this.#request.bytesMax ?? SLICE_BYTES, SLICE_BYTES_MAX.value);
    const [report, { readAt: beganAt }] = await Promise.all([
      calls.ask(from, { kind: "measure", machine, span, keysMax: Math.ceil(bytesMax / KEY_BYTES_MIN), bytesMax }),
      calls.ask(to, { kind: "status" }),
    ]);
    const pinned = endsSessions ? null : report.pinned;
    if (pinned !== null && pinned.from <= span.from)
      return { kind: "aborted", abort: { cause: "pinned", part: 0, reason: "" }, pinned };
    const slice = { machine, span: { from: span.from, end: pinned?.from ?? report.end } };
    must(span.from < slice.span.end && slice.span.end <= span.end, "a slice is a part of its span, and not empty");
    const patienceMs = backoffMs(
      PATIENCE_MS_MIN + Math.ceil(report.bytes / BYTES_PER_MS),
      this.#misses,
      PATIENCE_MS_MAX,
    );
    const attempt = {
      id: createId(),
      coordinator: to,
      beganAt,
      patienceMs,
      ...(standby === null ? {} : { hasStandby: true }),
    };
    const revision = await this.#transfer(attempt, claimant, slice);
    if (typeof revision !== "number") return aborted(revision);
    // The next slice, and whoever updates the tables, may then rely on the source's forward.
    const isResolved = await this.#context.cleanUp?.finishCommit({ id: attempt.id, revision, participants: [from] });
    if (isResolved === true) await standby?.releases.releaseSlice(attempt.id, from, to);
    const heldMs = this.#context.clock.nowMs() - this.#reservedAtMs;
    return { kind: "moved", span: slice.span, keys: report.keys, bytes: report.bytes, revision, heldMs };
  }

  /** Returns the revision of the import, or why there is none. */
  async #transfer(attempt: Attempt, claimant: Claimant | null, slice: MachineSpan): Promise<number | RequestAbort> {
    const { calls, endsSessions, standby } = this.#context;
    const { from, to } = this.#request;
    let isDeciding = false;
    try {
      const reserved = await calls.call(
        from,
        { kind: "reserve-slice", attempt, claimant, slice, endsSessions },
        attempt.patienceMs,
      );
      must(reserved.kind === "slice-reserved", "a source that does not abort a move reserves its slice");
      this.#reservedAtMs = this.#context.clock.nowMs();
      // Otherwise the slice could outlive the receipts of its commits, or go to a group that the catalog loses.
      if (standby !== null && !(await standby.check.isStored([from, to, MAIN_GROUP]))) {
        await calls.resolve([from], attempt.id, 0);
        return { cause: "standby", part: 0, reason: "" };
      }
      const exported = await this.#readExport(attempt.id);
      isDeciding = true;
      const revision = await this.#import(
        attempt,
        { slice, source: { group: from, revision: reserved.revision }, version: reserved.version },
        exported,
      );
      must(revision > reserved.revision, "the revisions of a key keep growing when it moves (rule 39)");
      return revision;
    } catch (error) {
      const abort = abortOf(error, isDeciding ? to : from, 0);
      if (isDeciding && (error as QuorateError).outcome !== "not-applied") {
        this.#context.clock.reached?.("move-outcome-unknown");
        return (await calls.inquire(attempt, [from])) || abort;
      }
      await calls.resolve([from], attempt.id, 0);
      return abort;
    }
  }

  async #readExport(id: string): Promise<Uint8Array> {
    const { bytes, total, checksum } = await this.#readPiece(id, 0);
    const exported = new Uint8Array(total);
    exported.set(bytes);
    for (let offset = bytes.length; offset < total;) {
      const piece = await this.#readPiece(id, offset);
      if (piece.total !== total) break;
      must(piece.bytes.length > 0, "a piece before the end of an export is not empty");
      exported.set(piece.bytes, offset);
      offset += piece.bytes.length;
    }
    // A new leader exports anew, and a session may have ended meanwhile.
    if (crc32c(exported) >>> 0 !== checksum)
      throw new QuorateError("TOO_STALE", "the slice has changed while it was read", { outcome: "not-applied" });
    return exported;
  }

  async #readPiece(id: string, offset: number): Promise<{ bytes: Uint8Array; total: number; checksum: number }> {
    for (;;) {
      try {
        return await this.#context.calls.ask(this.#request.from, {
          kind: "export",
          id,
          offset,
          bytesMax: this.#pieceBytes,
        });
      } catch (error) {
        this.#shrinkPieces(error);
      }
    }
  }

  async #import(
    attempt: Attempt,
    origin: { slice: MachineSpan; source: Vote; version: number },
    exported: Uint8Array,
  ): Promise<number> {
    const { calls } = this.#context;
    const { to } = this.#request;
    for (let offset = 0; ;) {
      const bytes = exported.subarray(offset, offset + this.#pieceBytes);
      try {
        if (offset + bytes.length === exported.length)
          return (
            await calls.call(
              to,
              { kind: "import", attempt, ...origin, uploaded: offset, rest: bytes },
              attempt.patienceMs,
            )
          ).revision;
        // If a piece is declined, the import finds the gap.
        await calls.call(to, { kind: "upload", id: attempt.id, offset, bytes });
        offset += bytes.length;
      } catch (error) {
        this.#shrinkPieces(error);
      }
    }
  }

  /** Throws `error`, unless smaller pieces may help. */
  #shrinkPieces(error: unknown): void {
    const isTooLarge = error instanceof QuorateError && error.code === "TOO_LARGE" && error.outcome === "not-applied";
    if (!isTooLarge || this.#pieceBytes <= PIECE_BYTES_MIN) throw error;
    this.#context.clock.reached?.("move-pieces-shrunk");
    this.#pieceBytes /= 2;
  }
}

function aborted(abort: RequestAbort): MoveResult {
  return { kind: "aborted", abort, pinned: null };
}
