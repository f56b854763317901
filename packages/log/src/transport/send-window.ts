/**
 * Keeps several pieces of a log or a snapshot in flight to one peer, with congestion control by delay.
 *
 * 1. The peer only ever requests the first position that it lacks, which acknowledges all before.
 * 2. The window begins with one piece. It doubles with each round trip, as long as more pieces take hardly any longer.
 * 3. It shrinks while pieces queue up, because heartbeats wait behind them.
 * 4. A repeated request for an overdue piece means a loss. The sender goes back to that piece, with a window of one.
 */
import { ENGINE_DEFAULTS } from "@quorate/paxos";

/** Below this round trip, sending more at once gains little. Above the upper limit, the link may be slow rather than long. */
const ROUND_MS_MIN = 20;
const ROUND_MS_MAX = 250;
/** A piece may take this much longer than the fastest one. Heartbeats wait behind it for that time. */
export const EXTRA_MS_MAX = 50;
/** If a second piece takes this share longer than one alone, the link is slow rather than long. */
const SLOW_LINK_SHARE = 0.8;
/** After a piece that took too long or was lost, this many are sent before a transfer speeds up again. */
export const CAUTIOUS_PIECES = 32;
/** On a link that has proved slow, up to this many pieces travel alone before the next attempt with two. */
const SLOW_LINK_PIECES = 8;
/** A repeated request is ignored for two round trips, but at most this long. */
const PATIENCE_MS_MAX = 2_000;
/** Before the first round trip is known, a large piece gets this long, as in TCP. */
const FIRST_PATIENCE_MS = 1_000;
export const PIECES_MAX = 64;

export interface WindowLimits {
  readonly piecesMax: number;
  /** Two pieces may exceed it. */
  readonly bytesMax: number;
  /** Long links have more jitter, and longer election timeouts. So a piece may take this share longer than the fastest. */
  readonly extraShareMax: number;
  /** So few bytes build no queue that matters, so their delay has another cause. */
  readonly harmlessBytes: number;
  /** Whether the peer repeats its request on any link, although nothing is lost. */
  readonly repeatsEarly: boolean;
  /** How many pieces travel alone after a loss. */
  readonly piecesAfterLoss: number;
}

/** A loss makes the sender repeat all chunks in flight, which are large. So the window stays small for a while. */
export const SNAPSHOT_WINDOW: WindowLimits = {
  piecesMax: PIECES_MAX,
  bytesMax: 8 * 1024 * 1024,
  extraShareMax: 0.4,
  harmlessBytes: 0,
  repeatsEarly: false,
  piecesAfterLoss: CAUTIOUS_PIECES,
};

/**
 * With less than the window of live entries, a follower that keeps up might never catch up. It repeats its request
 * with each heartbeat, also while the entries are on their way.
 */
export const ENTRY_WINDOW: WindowLimits = {
  piecesMax: ENGINE_DEFAULTS.limits.windowSlots,
  bytesMax: ENGINE_DEFAULTS.limits.windowBytesMax,
  extraShareMax: SLOW_LINK_SHARE,
  harmlessBytes: 32 * 1024,
  repeatsEarly: true,
  piecesAfterLoss: 0,
};

/** Whether a link is long, and has bandwidth to spare, as far as single pieces can show that. */
export function mayGrow(roundMs: number, fastestMs: number): boolean {
  return ROUND_MS_MIN <= fastestMs && fastestMs <= ROUND_MS_MAX && 2 * (roundMs - fastestMs) <= EXTRA_MS_MAX;
}

interface Piece {
  readonly end: number;
  readonly bytes: number;
  readonly sentMs: number;
  /** What was in flight when it was sent, including itself. */
  readonly piecesInFlight: number;
  readonly bytesInFlight: number;
}

export class SendWindow {
  /** Where the next piece begins. */
  position = -1;
  readonly #limits: WindowLimits;
  #size = 1;
  #inFlight: Piece[] = [];
  #bytesInFlight = 0;
  #requested = -1;
  #progressMs = 0;
  /** When a piece that is sent again was first sent. Its acknowledgement may be that of any copy. */
  #firstSentMs: number | undefined;
  #roundMs = 0;
  #fastestMs = Infinity;
  #cautiousPieces = 0;
  #slowLinkPieces = 0;

  constructor(limits: WindowLimits) {
    this.#limits = limits;
  }

  get hasRoom(): boolean {
    const count = this.#inFlight.length;
    return count < this.#size && (count < 2 || this.#bytesInFlight < this.#limits.bytesMax);
  }

  /** How long the last acknowledgement took; 0 before the first. */
  get roundMs(): number {
    return this.#roundMs;
  }

  /** Notes a piece that began at `position`. */
  onSent(end: number, bytes: number, nowMs: number): void {
    this.#bytesInFlight += bytes;
    this.#inFlight.push({
      end,
      bytes,
      sentMs: this.#firstSentMs ?? nowMs,
      piecesInFlight: this.#inFlight.length + 1,
      bytesInFlight: this.#bytesInFlight,
    });
    this.#firstSentMs = undefined;
    this.position = end;
  }

  onRequest(position: number, nowMs: number): void {
    const [first] = this.#inFlight;
    const before = this.#requested;
    this.#requested = position;
    if (position > before) return this.#acknowledge(position, nowMs);
    const isRepeated = position === before && first !== undefined;
    if (isRepeated && nowMs - Math.max(this.#progressMs, first.sentMs) < this.#patienceMs(first)) return;
    if (this.#inFlight.length > 1) this.#cautiousPieces = this.#limits.piecesAfterLoss;
    if (isRepeated) this.#firstSentMs = first.sentMs;
    this.#size = 1;
    this.#inFlight = [];
    this.#bytesInFlight = 0;
    this.#progressMs = nowMs;
    this.position = position;
  }

  /** Returns how long the requests for the oldest piece in flight are ignored. */
  #patienceMs({ bytes, sentMs }: Piece): number {
    const { repeatsEarly, harmlessBytes } = this.#limits;
    // The receiver of a snapshot times its retry by the gaps between chunks, which a burst makes shorter than a round trip.
    const isLongBurst = this.#inFlight.length > 1 && this.#fastestMs > ROUND_MS_MAX;
    if (!repeatsEarly && !isLongBurst) return 0;
    if (bytes <= harmlessBytes) return Math.min(PATIENCE_MS_MAX, 2 * this.#roundMs);
    // Copies of a large piece delay the next one, which would be repeated in turn. So they back off exponentially.
    const expectedMs = this.#fastestMs === Infinity ? FIRST_PATIENCE_MS : 2 * this.#roundMs;
    return Math.min(PATIENCE_MS_MAX, Math.max(expectedMs, this.#progressMs - sentMs));
  }

  #acknowledge(position: number, nowMs: number): void {
    const arrived = this.#inFlight.filter(({ end }) => end <= position);
    this.#inFlight = this.#inFlight.slice(arrived.length);
    this.#progressMs = nowMs;
    // The piece was given up too early. Without its round trip, the same would happen to each later one.
    if (this.#firstSentMs !== undefined) {
      this.#roundMs = nowMs - this.#firstSentMs;
      this.#fastestMs = Math.min(this.#fastestMs, this.#roundMs);
    }
    this.#firstSentMs = undefined;
    this.position = Math.max(this.position, position);
    for (const piece of arrived) {
      this.#bytesInFlight -= piece.bytes;
      this.#roundMs = nowMs - piece.sentMs;
      // A single piece waits behind no other, so it corrects a round trip that was too short to be true.
      const isAlone = piece.piecesInFlight === 1 && this.#size === 1;
      this.#fastestMs = isAlone ? this.#roundMs : Math.min(this.#fastestMs, this.#roundMs);
      this.#resize(piece);
    }
  }

  #resize({ piecesInFlight, bytesInFlight }: Piece): void {
    const extraMs = bytesInFlight <= this.#limits.harmlessBytes ? 0 : this.#roundMs - this.#fastestMs;
    const extraMsMax = Math.max(EXTRA_MS_MAX, this.#limits.extraShareMax * this.#fastestMs);
    if (extraMs > extraMsMax) {
      const isSlowLink =
        this.#size <= 2 && this.#fastestMs > ROUND_MS_MAX && extraMs > SLOW_LINK_SHARE * this.#fastestMs;
      if (isSlowLink) {
        // A single delay may be chance, so the pause begins short.
        this.#slowLinkPieces = Math.min(SLOW_LINK_PIECES, 2 * this.#slowLinkPieces + 1);
        this.#cautiousPieces = this.#slowLinkPieces;
      }
      this.#size = isSlowLink ? 1 : Math.max(1, this.#size - 0.5);
    } else if (this.#cautiousPieces > 0) this.#cautiousPieces--;
    else if (this.#fastestMs >= ROUND_MS_MIN && 2 * extraMs <= extraMsMax) {
      if (piecesInFlight > 1) this.#slowLinkPieces = 0;
      // A piece says nothing about a window far above the one in which it has travelled.
      const { piecesMax, bytesMax } = this.#limits;
      const fittingPieces = Math.max(2, Math.ceil((bytesMax * piecesInFlight) / Math.max(1, bytesInFlight)));
      const provenSize = Math.min(piecesMax, fittingPieces, 2 * piecesInFlight);
      this.#size = Math.max(this.#size, Math.min(provenSize, this.#size + 2));
    }
  }
}
