/**
 * The process of a database in one run. It has one real connection behind each virtual one.
 *
 * Each connection, chunk, close or timer is one step:
 * 1. Virtual time is held, and the server works until it is idle.
 * 2. At the same virtual time, the output of all connections is sent, in the order in which they were opened.
 * 3. If a statement is still without a reply, a further step asks the server for whose locks it waits.
 *
 * A connection is read only while the server takes its bytes, and the server's output is taken only while the peer reads.
 */
import { QuorateError } from "@quorate/base";
import { must } from "@quorate/paxos";
import { findContext, outsideOfRun, type VirtualPlatform } from "../platform/context.ts";
import { realTimers } from "../platform/real-process.ts";
import type { TcpSocket, TcpStack } from "../platform/tcp-stack.ts";
import type { Session } from "../story/statements/session.ts";
import type { DatabaseRun } from "./database.ts";
import type { Link } from "./link.ts";
import type { Lockstep } from "./lockstep.ts";
import { type PrivateServer, type RunningServer, START_MS_MAX } from "./private-server.ts";

const READ_BYTES = 64 * 1024;

interface Pair {
  readonly socket: TcpSocket;
  readonly session: Session;
  /** Null until the server has accepted. */
  link: Link | null;
  isWriting: boolean;
  /** Whether the client has gone, while the server still has a statement of it. */
  isAbandoned: boolean;
}

export class Relay {
  readonly #run: DatabaseRun;
  readonly #server: PrivateServer;
  readonly #timeoutMs: number;
  readonly #process: VirtualPlatform = findContext()!.process!;
  readonly #tcp: TcpStack = this.#process.tcp;
  readonly #pairs = new Set<Pair>();
  readonly #booted: Promise<RunningServer>;
  /** Resolves when the latest step has ended. */
  #steps: Promise<unknown> = Promise.resolve();
  #timer: { readonly dueUs: number; readonly cancel: () => void } | null = null;
  #hasStarted = false;
  #isOver = false;

  /** Call it within the process. */
  constructor(run: DatabaseRun, server: PrivateServer, timeoutMs: number) {
    const scope = findContext()!.run;
    const seed = Math.floor(this.#process.random() * 2 ** 32);
    this.#run = run;
    this.#server = server;
    this.#timeoutMs = timeoutMs;
    this.#booted = outsideOfRun(() => server.boot(seed, this.#nowUs));
    scope.cleanups.add(() => {
      this.#isOver = true;
      // The first step reports a failed start.
      scope.endings.push(
        this.#booted.then(
          ({ stop }) => stop(),
          () => undefined,
        ),
      );
    });
    const listener = this.#tcp.listen({ address: "0.0.0.0", port: server.kind.port }, (socket) => this.#accept(socket));
    must(typeof listener !== "string", "a database is alone on its host");
    this.#step(() => (this.#hasStarted = true), START_MS_MAX);
  }

  get #nowUs(): number {
    return Math.floor(1000 * this.#process.clock.wallMs());
  }

  #accept(socket: TcpSocket): void {
    const pair: Pair = {
      socket,
      session: this.#run.findSession(socket.remote),
      link: null,
      isWriting: false,
      isAbandoned: false,
    };
    this.#pairs.add(pair);
    socket.keepAlive(this.#server.kind.keepAliveMs);
    socket.events = {
      connected: () => undefined,
      received: (bytes) => this.#step(() => pair.link!.write(bytes)),
      ended: () => this.#close(pair),
      written: (error) => {
        pair.isWriting = false;
        if (error === null) this.#exchange();
        else this.#close(pair);
      },
    };
    this.#step(async (lockstep) => (pair.link = await lockstep.connect()));
  }

  /** A statement may take effect after its client has gone, so the report needs its reply. */
  #close(pair: Pair): void {
    if (pair.isAbandoned || !this.#pairs.has(pair)) return;
    pair.socket.close("orderly");
    pair.isAbandoned = pair.session.hasRunningStatement;
    if (pair.isAbandoned) this.#step((lockstep) => lockstep.endInput(pair.link!));
    else this.#disconnect(pair);
  }

  #disconnect(pair: Pair): void {
    this.#pairs.delete(pair);
    this.#step((lockstep) => lockstep.disconnect(pair.link!));
  }

  /** The server's timers that are due run before `work`. */
  #step(work: (lockstep: Lockstep) => unknown, limitMs: number = this.#timeoutMs, nowUs: number = this.#nowUs): void {
    if (this.#isOver) return;
    let dueUs = Infinity;
    const perform = async (): Promise<void> => {
      const { lockstep } = await this.#booted;
      const limit = realTimers.setTimeout(() => lockstep.fail(this.#describeTimeout(limitMs)), limitMs);
      try {
        await lockstep.settle(nowUs);
        await work(lockstep);
        await lockstep.settle();
        dueUs = lockstep.dueUs;
      } finally {
        realTimers.clearTimeout(limit);
      }
    };
    outsideOfRun(() => {
      const ended = this.#steps.then(perform).catch((error: Error) => this.#fail(error));
      this.#steps = ended;
      this.#process.time.hold(ended);
    });
    this.#tcp.after(0, () => {
      this.#setTimer(dueUs);
      this.#exchange();
    });
  }

  #setTimer(dueUs: number): void {
    if (dueUs >= (this.#timer?.dueUs ?? Infinity)) return;
    this.#timer?.cancel();
    const cancel = this.#tcp.after((dueUs - this.#nowUs) / 1000, () => {
      this.#timer = null;
      // Rounding must not leave the server's clock short of its timer.
      this.#step(() => undefined, this.#timeoutMs, Math.max(dueUs, this.#nowUs));
    });
    this.#timer = { dueUs, cancel };
  }

  /** Passes on the server's output, and its backpressure. */
  #exchange(): void {
    for (const pair of this.#pairs) {
      if (pair.link === null) continue;
      if (pair.isAbandoned) this.#loseOutput(pair, pair.link);
      else this.#passOutput(pair, pair.link);
    }
    const pairs = [...this.#pairs];
    if (pairs.some(({ link }) => link?.isDue === true)) this.#step(() => undefined);
    else for (const pair of pairs) if (!pair.isWriting) this.#explainWait(pair);
  }

  #passOutput(pair: Pair, link: Link): void {
    if (!pair.isWriting && link.hasOutput) {
      const output = link.take();
      const result = pair.socket.write(output);
      pair.isWriting = result === "pending";
      if (result !== "done" && result !== "pending") {
        pair.session.loseReply(output);
        return this.#close(pair);
      }
    }
    if (link.isEnded && !link.hasOutput && !pair.isWriting) this.#close(pair);
    else pair.socket.readUpTo(link.hasInput ? 0 : READ_BYTES);
  }

  /** As on TCP, the server's first write to a closed connection succeeds, and later ones fail. */
  #loseOutput(pair: Pair, link: Link): void {
    if (!link.hasOutput && !link.isEnded) return;
    if (link.hasOutput) pair.session.loseReply(link.take());
    this.#disconnect(pair);
  }

  #explainWait({ session, link }: Pair): void {
    const noteBlockers = link === null ? null : session.beginWait();
    const { findBlockers } = this.#server.kind;
    if (noteBlockers === null || findBlockers === undefined) return;
    this.#step(async (lockstep) => {
      const pids = await findBlockers(lockstep, link!.pid);
      const blockers = [...this.#pairs].filter((other) => other.link !== null && pids.includes(other.link.pid));
      noteBlockers(blockers.map((other) => other.session));
    });
  }

  #describeTimeout(limitMs: number): Error {
    if (!this.#hasStarted) return new Error(`has not started within ${limitMs / 1000} real seconds`);
    const message =
      `simulate: ${this.#subject} has worked for ${limitMs / 1000} real seconds${this.#listStatements()}. ` +
      "A statement takes no virtual time, so no timeout of the server ends it. If it is only slow, raise the option timeoutMs.";
    return new QuorateError("DEADLINE", "not-applied", message);
  }

  #fail(error: Error): void {
    if (this.#isOver) return;
    this.#isOver = true;
    const why = this.#server.isStopped ? "was stopped. Call stop() only after the last simulation" : error.message;
    const message = `simulate: ${this.#subject}${this.#listStatements()} ${why}`;
    this.#run.abort(error instanceof QuorateError ? error : new QuorateError("CLOSED", "not-applied", message));
  }

  get #subject(): string {
    return `in seed ${this.#run.seed}, the ${this.#server.kind.name} "${this.#run.name}"`;
  }

  #listStatements(): string {
    const open = [...this.#pairs].flatMap(({ session }) => session.showRunning() ?? []);
    return open.length === 0 ? "" : ` (at ${open.join("; ")})`;
  }
}
