import type { ReadLevel, Reply } from "@quorate/machine";
import type { CallKind } from "../../world/facts/observer.ts";
import { Checker } from "./checker.ts";

/**
 * Checks J5: a read of level `session` shows at least everything that its client has seen before,
 * through any call or watch.
 */
export class ClientViewChecker extends Checker {
  /** The highest revision that each client has seen. */
  readonly #seenTo = new Map<number, number>();
  /**
   * For each pending read of level `session`, by call number: the lowest revision that the read may
   * return.
   */
  readonly #lowestRevisions = new Map<number, number>();

  override callInvoked(client: number, call: number, _kind: CallKind, _machine: string, level: ReadLevel | null): void {
    if (level === "session") this.#lowestRevisions.set(call, this.#seenTo.get(client) ?? 0);
  }

  override callAnswered(client: number, call: number, { revision }: Reply): void {
    const lowestRevision = this.#lowestRevisions.get(call);
    if (lowestRevision !== undefined) {
      this.#lowestRevisions.delete(call);
      if (revision < lowestRevision) {
        const before = `the client had seen revision ${lowestRevision} before`;
        this.report(
          "J5",
          `call ${call} of client ${client} is a session read and shows revision ${revision}, but ${before}`,
        );
      }
    }
    this.watchDelivered(client, revision);
  }

  override callFailed(_client: number, call: number): void {
    this.#lowestRevisions.delete(call);
  }

  override watchDelivered(client: number, revision: number): void {
    if (revision > (this.#seenTo.get(client) ?? 0)) this.#seenTo.set(client, revision);
  }
}
