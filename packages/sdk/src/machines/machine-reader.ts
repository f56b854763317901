/**
 * Reads the application's state machines without their code.
 *
 * Each read first learns the present revision of the main group by a linearizable read. Any node that has applied this
 * revision can then answer, so the reader tries one after the other.
 */
import { type Code, decodeWithMaps, encodeWithMaps, hasCode, QuorateError } from "@quorate/base";
import { type Client, REVISION_QUERY } from "@quorate/client";
import { type CallOptions, MACHINE_NAME_LENGTH_MAX, restoreTimedState, SESSION_MACHINE } from "@quorate/machine";
import {
  type LoggedCommand,
  type LogPage,
  MACHINE_TOPICS,
  machineCodecs,
  type MachineDescription,
  type MachineRequest,
} from "./messages.ts";

/** The state of a reducer at one revision. */
export interface ReducerState {
  readonly machine: string;
  readonly version: number;
  readonly revision: number;
  readonly state: unknown;
}

/** The image of a hand-written machine at one revision. */
export interface MachineImage extends Omit<ReducerState, "state"> {
  readonly chunks: readonly Uint8Array[];
}

/** After these errors, another node would say the same. */
const FINAL_CODES: readonly Code[] = ["BAD_OPTION", "ABORTED", "DENIED", "TOO_LARGE", "MACHINE_FAULT"];

/** A silent node delays the search for a longer history by at most this. */
const OTHER_HISTORY_MS = 3_000;

export class MachineReader {
  readonly #client: Client;
  readonly #options: CallOptions;
  /** The node that has answered last. */
  #endpoint = "";

  /** @param options - for each request. */
  constructor(client: Client, options: CallOptions) {
    this.#client = client;
    this.#options = options;
  }

  async list(): Promise<readonly MachineDescription[]> {
    return this.#describe(await this.#createRequest(""));
  }

  /** @throws QuorateError `UNKNOWN_MACHINE`. */
  async describe(machine: string): Promise<MachineDescription> {
    if (machine === "" || machine.length > MACHINE_NAME_LENGTH_MAX) throw unknownMachine(machine);
    const [description] = await this.#describe(await this.#createRequest(machine)).catch((error: unknown) => {
      if (hasCode(error, "UNKNOWN_MACHINE")) return [];
      throw error;
    });
    if (description === undefined) throw unknownMachine(machine);
    return description;
  }

  /** Needs no leader. Returns null if no node knows the machine, or may tell this client. */
  async findKind(machine: string): Promise<MachineDescription["kind"] | null> {
    if (machine === "" || machine.length > MACHINE_NAME_LENGTH_MAX) return null;
    try {
      return (await this.#describe({ machine, minRevision: 0, cursor: 0 }))[0]?.kind ?? null;
    } catch (error) {
      if (hasCode(error, "UNKNOWN_MACHINE", "DENIED")) return null;
      throw error;
    }
  }

  /**
   * Returns the whole state of a reducer, even if it has queries.
   *
   * @throws QuorateError `TOO_LARGE` once more than `bytesMax` have arrived.
   */
  async readState(description: MachineDescription, bytesMax: number = Infinity): Promise<ReducerState> {
    const request = await this.#createRequest(description.machine);
    try {
      return await this.#onAnyNode(async (endpoint) => {
        const restore = restoreTimedState();
        const origin = await this.#download(endpoint, request, bytesMax, (chunk) => restore.push(chunk));
        return { ...origin, state: restore.end().state };
      });
    } catch (error) {
      if (error instanceof QuorateError && error.reason === "needs-admin") return this.#watchOnce(description);
      throw error;
    }
  }

  async readImage({ machine }: MachineDescription): Promise<MachineImage> {
    const request = await this.#createRequest(machine);
    return this.#onAnyNode(async (endpoint) => {
      const chunks: Uint8Array[] = [];
      const origin = await this.#download(endpoint, request, Infinity, (chunk) => chunks.push(chunk));
      return { ...origin, chunks: chunks.filter(({ length }) => length > 0) };
    });
  }

  /**
   * Yields the commands above revision `after` that the log still has, up to the present.
   *
   * @param onGap - called before the commands that follow a gap, with the revision up to which some may be missing.
   */
  async *readLog(machine: string, after: number, onGap: (revision: number) => void): AsyncGenerator<LoggedCommand> {
    const request = await this.#createRequest(machine);
    let cursor = after;
    do {
      const page = await this.#readLogPage({ ...request, cursor });
      if (page.beginsAfter > cursor) onGap(page.beginsAfter);
      yield* page.commands.filter(({ revision }) => revision <= request.minRevision);
      ({ cursor } = page);
    } while (cursor !== 0 && cursor < request.minRevision);
  }

  /**
   * If the page has a gap, prefers the node whose history begins earliest. After a stop, only the keeper may still have
   * the commands in doubt, because its snapshot has ended the histories of the others.
   */
  async #readLogPage(request: MachineRequest): Promise<LogPage> {
    const read = async (endpoint: string, options: CallOptions) => {
      const bytes = await this.#ask(endpoint, MACHINE_TOPICS.log, request, options);
      return { endpoint, page: machineCodecs.page.decode(bytes) };
    };
    let best = await this.#onAnyNode((endpoint) => read(endpoint, this.#options));
    if (best.page.beginsAfter <= request.cursor) return best.page;
    const others = this.#client.endpoints().filter(({ endpoint }) => endpoint !== best.endpoint);
    const limit = { ...this.#options, timeoutMs: OTHER_HISTORY_MS };
    for (const answer of await Promise.allSettled(others.map(({ endpoint }) => read(endpoint, limit)))) {
      if (answer.status === "rejected" && !(answer.reason instanceof QuorateError)) throw answer.reason;
      if (answer.status === "fulfilled" && answer.value.page.beginsAfter < best.page.beginsAfter) best = answer.value;
    }
    this.#endpoint = best.endpoint;
    return best.page;
  }

  async #describe(request: MachineRequest): Promise<readonly MachineDescription[]> {
    const bytes = await this.#onAnyNode((endpoint) => this.#ask(endpoint, MACHINE_TOPICS.describe, request));
    return machineCodecs.descriptions.decode(bytes);
  }

  async #download(
    endpoint: string,
    request: MachineRequest,
    bytesMax: number,
    push: (chunk: Uint8Array) => void,
  ): Promise<Omit<ReducerState, "state">> {
    const { machine } = request;
    for (let cursor = 0, bytes = 0; ;) {
      const piece = machineCodecs.piece.decode(await this.#ask(endpoint, MACHINE_TOPICS.state, { ...request, cursor }));
      bytes += piece.bytes.length;
      if (bytes > bytesMax) {
        const message = `the state of machine "${machine}" has more than ${bytesMax} bytes. Ask it a query, or use: quorate machine export`;
        throw new QuorateError("TOO_LARGE", message, { outcome: "not-applied", detail: { machine } });
      }
      push(piece.bytes);
      ({ cursor } = piece);
      if (cursor === 0) return { machine, version: piece.version, revision: piece.revision };
    }
  }

  /** The first event of a watch is the present state, and all that a token for one machine may see. */
  async #watchOnce({ machine, version }: MachineDescription): Promise<ReducerState> {
    try {
      for await (const { bytes, revision } of this.#client.watch(machine, () => encodeWithMaps(null), this.#options))
        return { machine, version, revision, state: decodeWithMaps(bytes) };
    } catch (cause) {
      if (!hasCode(cause, "TOO_LARGE")) throw cause;
      const message = `the state of machine "${machine}" is too large for a watch, so reading it needs a certificate or a token with --admin`;
      throw new QuorateError("DENIED", message, { outcome: "not-applied", detail: { machine }, cause });
    }
    throw new QuorateError("CLOSED", `the watch of machine "${machine}" ended before its first state`, {
      outcome: "not-applied",
    });
  }

  async #createRequest(machine: string): Promise<MachineRequest> {
    const { revision } = await this.#client.read(SESSION_MACHINE, REVISION_QUERY, this.#options);
    return { machine, minRevision: revision, cursor: 0 };
  }

  #ask(
    endpoint: string,
    topic: string,
    request: MachineRequest,
    options: CallOptions = this.#options,
  ): Promise<Uint8Array> {
    return this.#client.askNode(endpoint, topic, machineCodecs.request.encode(request), options);
  }

  /** During an upgrade, a node may lack the machine. */
  async #onAnyNode<T>(work: (endpoint: string) => Promise<T>): Promise<T> {
    const rank = ({ endpoint, state }: { endpoint: string; state: string }): number =>
      endpoint === this.#endpoint ? 0 : state === "open" ? 1 : 2;
    const errors: QuorateError[] = [];
    for (const { endpoint } of this.#client.endpoints().toSorted((one, other) => rank(one) - rank(other))) {
      try {
        const result = await work(endpoint);
        this.#endpoint = endpoint;
        return result;
      } catch (error) {
        if (!(error instanceof QuorateError) || FINAL_CODES.includes(error.code)) throw error;
        errors.push(error);
      }
    }
    throw errors.find(({ code }) => code !== "NO_REPLICA") ?? errors[0]!;
  }
}

export function unknownMachine(machine: string): QuorateError {
  const message = `there is no machine "${machine}". See: quorate machine list`;
  return new QuorateError("UNKNOWN_MACHINE", message, { outcome: "not-applied", detail: { machine } });
}
