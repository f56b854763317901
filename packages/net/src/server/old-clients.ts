import { QuorateError } from "@quorate/machine";
import { CloseCode } from "../handshake.ts";
import type { SocketEnd } from "../socket.ts";

const SUSPECTED_MS = 5_000;
const ADDRESSES_MAX = 1_000;

/**
 * Finds clients of the first release, to tell them that they are too old. Their hello is that of any
 * client. But they close the connection at the first list of leaders, connect again, and would only
 * report a timeout in the end, which their `lock run` takes for a busy lock.
 *
 * So the next connections from such an address get `tooOldError` for their first requests, before
 * that list. For the first release its code is final. Later clients send the request again.
 */
export class OldClients {
  readonly #suspectedUntilMs = new Map<string, number>();

  connectionEnded(address: string, { code, reason }: SocketEnd, nowMs: number): void {
    if (code !== CloseCode.badFrame || !/tag \d+ is not known here$/u.test(reason)) return;
    if (this.#suspectedUntilMs.size >= ADDRESSES_MAX) this.#suspectedUntilMs.clear();
    this.#suspectedUntilMs.set(address, nowMs + SUSPECTED_MS);
  }

  isSuspected(address: string, nowMs: number): boolean {
    return nowMs < (this.#suspectedUntilMs.get(address) ?? -Infinity);
  }
}

export function tooOldError(): QuorateError {
  const words =
    "A client at this address is too old for this cluster. Install the release of the nodes there (docs/upgrading.md)";
  return new QuorateError("TOO_STALE", "not-applied", words);
}
