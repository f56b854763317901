/** Below this round trip, sending more at once gains little. Above the upper limit, the link may be slow rather than long. */
const ROUND_MS_MIN = 20;
const ROUND_MS_MAX = 250;
/** A piece may take this much longer than the fastest one. Heartbeats wait behind it for that time. */
export const EXTRA_MS_MAX = 50;
/** After a piece that took too long or was lost, this many are sent before a transfer speeds up again. */
export const CAUTIOUS_PIECES = 32;
export const PIECES_MAX = 64;
const BYTES_MAX = 8 * 1024 * 1024;

/** Whether a link is long, and has bandwidth to spare. */
export function mayGrow(roundMs: number, fastestMs: number): boolean {
  return ROUND_MS_MIN <= fastestMs && fastestMs <= ROUND_MS_MAX && 2 * (roundMs - fastestMs) <= EXTRA_MS_MAX;
}

/**
 * Keeps several pieces of a log or a snapshot in flight to one peer. The peer only ever requests the first position that it
 * lacks, which acknowledges all before. The window grows as long as more pieces take hardly any longer.
 */
export class SendWindow {
  /** Where the next piece begins. */
  position = -1;
  readonly #sizeMax: number;
  readonly #patienceMsMax: number;
  #size = 1;
  #inFlight: { readonly end: number; readonly sentMs: number; readonly isAlone: boolean }[] = [];
  #requested = -1;
  #progressMs = 0;
  /** When a piece that is sent again was first sent. Its acknowledgement may be that of any copy. */
  #firstSentMs: number | undefined;
  #roundMs = 0;
  #fastestMs = Infinity;
  #cautiousPieces = 0;

  /** @param patienceMsMax - for a peer that may repeat its request within a round trip: how long that is ignored at most. */
  constructor(pieceBytes: number, patienceMsMax: number = 0) {
    this.#patienceMsMax = patienceMsMax;
    this.#sizeMax = Math.max(2, Math.min(PIECES_MAX, Math.floor(BYTES_MAX / pieceBytes)));
  }

  get hasRoom(): boolean {
    return this.#inFlight.length < this.#size;
  }

  /** How long the last acknowledgement took; 0 before the first. */
  get roundMs(): number {
    return this.#roundMs;
  }

  /** Notes a piece that began at `position`. */
  onSent(end: number, nowMs: number): void {
    this.#inFlight.push({ end, sentMs: this.#firstSentMs ?? nowMs, isAlone: this.#size === 1 });
    this.#firstSentMs = undefined;
    this.position = end;
  }

  onRequest(position: number, nowMs: number): void {
    const [first] = this.#inFlight;
    const before = this.#requested;
    this.#requested = position;
    if (position > before) return this.#acknowledge(position, nowMs);
    const isRepeated = position === before && first !== undefined;
    const patienceMs = Math.min(this.#patienceMsMax, 2 * this.#roundMs);
    if (isRepeated && nowMs - Math.max(this.#progressMs, first.sentMs) < patienceMs) return;
    // A receiver of a release before 0.4.0 drops the chunks that arrive while it writes one.
    if (this.#inFlight.length > 1) this.#cautiousPieces = CAUTIOUS_PIECES;
    if (isRepeated) this.#firstSentMs = first.sentMs;
    this.#size = 1;
    this.#inFlight = [];
    this.#progressMs = nowMs;
    this.position = position;
  }

  #acknowledge(position: number, nowMs: number): void {
    const arrived = this.#inFlight.filter(({ end }) => end <= position);
    this.#inFlight = this.#inFlight.slice(arrived.length);
    this.#progressMs = nowMs;
    this.#firstSentMs = undefined;
    this.position = Math.max(this.position, position);
    for (const { sentMs, isAlone } of arrived) {
      this.#roundMs = nowMs - sentMs;
      // A single piece waits behind no other, so it corrects a round trip that was too short to be true.
      this.#fastestMs = isAlone ? this.#roundMs : Math.min(this.#fastestMs, this.#roundMs);
      if (this.#roundMs - this.#fastestMs > EXTRA_MS_MAX) this.#size = Math.max(1, this.#size - 0.5);
      else if (this.#cautiousPieces > 0) this.#cautiousPieces--;
      else if (mayGrow(this.#roundMs, this.#fastestMs)) this.#size = Math.min(this.#sizeMax, this.#size + 1);
    }
  }
}
