import { QuorateError } from "@quorate/base";

/**
 * The error of a call that the simulator omits on purpose. It looks like a refusal by an overloaded
 * cluster, so that client programs continue with their next call. If a program does not catch this
 * error, the program ends, and the simulator reports no violation.
 */
export class OmittedCall extends QuorateError {
  constructor() {
    super("OVERLOADED", "The simulator omits this call to find out whether a failure needs it.", {
      outcome: "not-applied",
    });
  }
}

/** Numbers the calls of each client, and decides which calls to omit. */
export class CallLedger {
  /** The calls that were made, in order. For example, `3:7` is the seventh call of client 3. */
  readonly callsMade: string[] = [];
  readonly #omitted: ReadonlySet<string>;
  readonly #counts = new Map<number, number>();

  /** The clients whose calls are all omitted from now on. */
  readonly #silencedClients = new Set<number>();

  /**
   * @param omitted - the calls to omit. For example, `3:7` is the seventh call of client 3, and
   *   `3:7+` is this call and all later ones of the same client.
   */
  constructor(omitted: readonly string[]) {
    this.#omitted = new Set(omitted);
  }

  /**
   * Numbers the next call of a client. Returns whether to make the call. Omitted calls are counted
   * too, so that the numbers of all other calls stay the same.
   */
  begin(client: number): boolean {
    const count = (this.#counts.get(client) ?? 0) + 1;
    this.#counts.set(client, count);
    const call = `${client}:${count}`;
    if (this.#omitted.has(`${call}+`)) this.#silencedClients.add(client);
    if (this.#silencedClients.has(client) || this.#omitted.has(call)) return false;
    this.callsMade.push(call);
    return true;
  }
}
