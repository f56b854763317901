import { isUnknownFrame, QuorateError } from "@quorate/base";
import { CloseCode } from "../handshake.ts";
import type { SocketEnd } from "../socket.ts";

const SUSPECTED_MS = 5_000;
const ADDRESSES_MAX = 1_000;

/**
 * Finds clients of the first release, to tell them that they are too old. Their hello is that of any
 * client. But they close the connection at the first list of leaders, connect again, and would only
 * report a timeout in the end, which their `lock run` takes for a busy lock.
 *
 * So the next connections from such an address get `TOO_STALE` for their first requests, before that
 * list. For the first release this code is final, while later clients send the same request again.
 * If the request opened a session, an old client tries another number. Only `DENIED` ends that.
 */
export class OldClients {
  readonly #suspectedUntilMs = new Map<string, number>();

  connectionEnded(address: string, { code, reason }: SocketEnd, nowMs: number): void {
    if (code !== CloseCode.badFrame || !isUnknownFrame(reason)) return;
    if (this.#suspectedUntilMs.size >= ADDRESSES_MAX) this.#suspectedUntilMs.clear();
    this.#suspectedUntilMs.set(address, nowMs + SUSPECTED_MS);
  }

  isSuspected(address: string, nowMs: number): boolean {
    return nowMs < (this.#suspectedUntilMs.get(address) ?? -Infinity);
  }
}

/** Short enough for the reason of a WebSocket close. */
export const TOO_OLD = "a client at this address is too old for this cluster: install the release of the nodes there";

export function tooOldError(code: "TOO_STALE" | "DENIED"): QuorateError {
  return new QuorateError(code, "not-applied", TOO_OLD);
}
