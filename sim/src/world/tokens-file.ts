import type { Clock } from "@quorate/base";
import { guardClient, NET_LIMITS, type Socket, type SocketEvents } from "@quorate/net";
import { decodeClientHello } from "@quorate/net/codec";
import { ClientAccess, hashOf, type StoredToken } from "@quorate/server/portable";
import type { Report } from "./facts/catalogue.ts";
import { CLUSTER, type WorldConfig } from "./facts/config.ts";
import type { NodeOptions, StartingProcess } from "./node-options.ts";

/** Creates the socket of an accepted connection. */
type MakeSocket = (events: SocketEvents) => Socket;

/** `limited` allows all keys, locks and machines. But its clients must prove that their sessions are their own. */
export type Token = "admin" | "limited";

/** Whether the nodes of a run admit only clients with tokens. */
export function usesTokens({ kinds }: Pick<WorldConfig, "kinds">): boolean {
  return kinds.includes("client-denied");
}

/** Returns the options of a scenario's client whose rights faults may withdraw. */
export function limitedRights({ faultKinds }: { readonly faultKinds: WorldConfig["kinds"] }): {
  readonly token?: Token;
} {
  return usesTokens({ kinds: faultKinds }) ? { token: "limited" } : {};
}

/** Returns the options by which a node of a scenario checks rights. */
export function guardOptionsOf(
  cluster: TokensWorld & { readonly tokensFiles: Map<number, TokensFile> },
  { id, clock }: StartingProcess,
  machines: readonly string[],
): NodeOptions {
  const file = cluster.tokensFiles.getOrInsertComputed(id, () => new TokensFile(cluster, id, machines));
  return { guard: (make) => file.guard(make, clock, true), passSigner: file.passSigner };
}

/** The parts of the simulated world that {@link TokensFile} uses. */
interface TokensWorld {
  readonly time: { readonly nowMs: number };
  readonly report: Report;
}

/** The tokens file of a node, and the production code that admits clients by it. */
export class TokensFile {
  readonly #world: TokensWorld;
  readonly #node: number;
  readonly #machines: readonly string[];
  readonly #access: ClientAccess;
  /** Number of active faults that make the file wrong. */
  #denials = 0;

  /** @param machines - the names of the machines that limited clients may use. */
  constructor(world: TokensWorld, node: number, machines: readonly string[]) {
    this.#world = world;
    this.#node = node;
    this.#machines = machines;
    this.#access = new ClientAccess(CLUSTER, this.#read(), () => world.time.nowMs, undefined, Uint8Array.of(node));
  }

  get passSigner(): ClientAccess["passSigner"] {
    return this.#access.passSigner;
  }

  /** Removes all tokens until the returned function is called. */
  deny(): () => void {
    const change = (denials: number): void => {
      this.#denials += denials;
      this.#access.replaceTokens(this.#read());
    };
    change(1);
    return () => change(-1);
  }

  /**
   * Wraps the connection of a client in the production guard. Nothing may pass it without a token (T1).
   *
   * @param hasCertificate - whether a client that sends no token is an operator, whom no tokens file concerns.
   */
  guard(open: MakeSocket, clock: Clock, hasCertificate: boolean = false): MakeSocket {
    let credential: string | null = null;
    const check = (what: string): void => {
      if (this.#denials > 0 && !(hasCertificate && !credential))
        this.#world.report("T1", `node ${this.#node} ${what} a client whose token it lacks`);
    };
    const openChecked: MakeSocket = (events) => {
      const socket = open({
        ...events,
        message: (bytes) => {
          credential ??= readCredential(bytes);
          isReceiving = true;
          events.message(bytes);
          isReceiving = false;
        },
      });
      return {
        send: (message) => {
          check("sends a reply to");
          socket.send(message);
        },
        get queuedBytes() {
          return socket.queuedBytes;
        },
        ping: () => socket.ping(),
        close: (code, reason) => socket.close(code, reason),
        terminate: () => socket.terminate(),
      };
    };
    // The guard may delay a call. If it arrived before the token was removed, it may still pass.
    let isReceiving = false;
    const guarded = guardClient(openChecked, {
      access: this.#access,
      owner: hasCertificate ? { cluster: CLUSTER, node: 0 } : null,
      counters: { add: () => undefined, read: () => ({}) },
      limits: NET_LIMITS,
      endOfTurn: (run) => clock.endOfTurn(run),
    });
    return (events) =>
      guarded({
        ...events,
        message: (bytes) => {
          // The guard passes on a first message that is no hello, so that the port refuses it with a reason.
          if (isReceiving && credential !== null) check("accepts a request of");
          events.message(bytes);
        },
      });
  }

  #read(): readonly StoredToken[] {
    const grants = {
      read: [""],
      write: [""],
      writeKeyspace: [""],
      lock: [""],
      machines: this.#machines,
      metrics: false,
    };
    const tokens: readonly Token[] = this.#denials > 0 ? [] : ["admin", "limited"];
    return tokens.map((name) => ({
      ...grants,
      name,
      sha256: hashOf(name),
      admin: name === "admin",
      deploy: name === "admin",
    }));
  }
}

/** Returns null unless the message is a hello. */
function readCredential(bytes: Uint8Array): string | null {
  try {
    return decodeClientHello(bytes).credential;
  } catch {
    return null;
  }
}
