import { nameRequest, type QuorateError, type RequestId } from "@quorate/base";
import { decodeSettled, type Settled, appliedError } from "@quorate/machine";

/**
 * The outcome of a request according to the log. A `QuorateError` means that the request was
 * applied but has no result: the state machine threw (`MACHINE_FAULT`), or the result was too large
 * (`TOO_LARGE`).
 */
export type Settlement = Settled | QuorateError;

/** Decodes the result of a settle command for `request`. */
export function decodeSettlement(bytes: Uint8Array, request: RequestId): Settlement {
  const result = decodeSettled(bytes);
  if (result.outcome !== "applied") return result;
  return appliedError(request, result.settlement) ?? { outcome: "applied", reply: result.settlement };
}

/**
 * Caches request outcomes that were unknown at first, and that the log has reported later. Evicts
 * the oldest entries first.
 */
export class KnownOutcomes {
  readonly #countMax: number;
  readonly #outcomes = new Map<string, Settlement>();

  constructor(countMax: number) {
    this.#countMax = countMax;
  }

  findOutcome(request: RequestId): Settlement | null {
    return this.#outcomes.get(nameRequest(request)) ?? null;
  }

  clear(): void {
    this.#outcomes.clear();
  }

  add(request: RequestId, settlement: Settlement): void {
    this.#outcomes.set(nameRequest(request), settlement);
    if (this.#outcomes.size <= this.#countMax) return;
    const [oldest] = this.#outcomes.keys();
    if (oldest !== undefined) this.#outcomes.delete(oldest);
  }
}
