/**
 * One life of a database in a run. It has one real connection behind each virtual one.
 *
 * Each connection, chunk, close or timer is one step:
 * 1. Virtual time is held, and the server works until it is idle.
 * 2. At the same virtual time, the output of all connections is sent, in the order in which they were opened.
 * 3. Each delay that has begun, such as the sync of a commit, gets a timer. Other sessions run until that ends it.
 * 4. If a statement is without a reply for another reason, a further step asks the server for whose locks it waits.
 *
 * A connection is read only while the server takes its bytes, and the server's output is taken only while the peer reads.
 *
 * A pause of the process holds back its steps. Its death kills the server, after the steps that have begun. Virtual time is
 * held until the files are as the next life must find them.
 */
import { QuorateError } from "@quorate/base";
import { must } from "@quorate/paxos";
import { hashText, keyedFraction, Purpose } from "../../world/facts/keyed-random.ts";
import { findContext, outsideOfRun, type VirtualPlatform } from "../platform/context.ts";
import { realTimers } from "../platform/real-process.ts";
import type { TcpListener, TcpSocket, TcpStack } from "../platform/tcp-stack.ts";
import type { Session } from "../story/statements/session.ts";
import type { DatabaseRun } from "./database.ts";
import type { Link } from "./link.ts";
import type { DelayedProcess, Lockstep } from "./lockstep.ts";
import type { SessionSettings } from "./preload/records.ts";
import { type PrivateServer, type RunningServer, START_MS_MAX } from "./private-server.ts";

const READ_BYTES = 64 * 1024;
/** Added to the time of the disk, so that a commit outlasts the usual gap between two requests that were sent together. */
const COMMIT_MS = 1;
/** The longest time between two statements of one request. */
const WORK_MS_MAX = 1;
/** The longest ordinary time of a sync during the recovery, in which Postgres answers that it is starting up. */
const RECOVERY_MS_MAX = 300;

interface Pair {
  readonly socket: TcpSocket;
  readonly session: Session;
  /** Null until the server has accepted. */
  link: Link | null;
  /** Those that its socket follows. */
  settings: SessionSettings | null;
  isWriting: boolean;
  /** Whether the client has gone, while the server still has a statement of it. */
  isAbandoned: boolean;
}

export class Relay {
  /** Resolves when the server accepts statements. */
  readonly ready: Promise<void>;
  readonly #run: DatabaseRun;
  readonly #server: PrivateServer;
  readonly #timeoutMs: number;
  readonly #process: VirtualPlatform = findContext()!.process!;
  readonly #tcp: TcpStack = this.#process.tcp;
  readonly #pairs = new Set<Pair>();
  readonly #booted: Promise<RunningServer>;
  readonly #listener: TcpListener;
  /** Of this life. */
  readonly #seed = Math.floor(this.#process.random() * 2 ** 32);
  /** Null until the first step has ended. */
  #running: RunningServer | null = null;
  /** Null once the server is ready. */
  #noteReady: (() => void) | null = null;
  /** Resolves when the latest step has ended. */
  #steps: Promise<unknown> = Promise.resolve();
  #timer: { readonly dueUs: number; readonly cancel: () => void } | null = null;
  #delays = 0;
  #hasHadClient = false;
  #isShuttingDown = false;
  /** Whether it takes no more steps. */
  #isOver = false;
  /** Whether an error of the server no longer matters, because the run has ended or has one already. */
  #isSilenced = false;
  /** What its crash has lost, for the report of the next life. */
  #loss: string | null = null;

  /** Call it within the process. */
  constructor(run: DatabaseRun, server: PrivateServer, timeoutMs: number, previous: Relay | null) {
    const scope = findContext()!.run;
    const isRestart = previous !== null;
    this.#run = run;
    this.#server = server;
    this.#timeoutMs = timeoutMs;
    this.#booted = outsideOfRun(() => server.boot(this.#seed, this.#nowUs, isRestart));
    this.ready = new Promise((resolve) => (this.#noteReady = resolve));
    scope.cleanups.add(() => {
      this.#isOver = true;
      this.#isSilenced = true;
      // The first step reports a failed start.
      const stopped = this.#booted.then(
        ({ stop }) => stop(),
        () => undefined,
      );
      scope.endings.push(stopped, this.#steps);
    });
    this.#process.whenEnded(() => this.#die());
    this.#process.identity!.handlers = {
      signal: () => this.#shutDown(),
      exception: () => false,
      rejection: () => false,
      warning: () => false,
    };
    const listener = this.#tcp.listen({ address: "0.0.0.0", port: server.kind.port }, (socket) => this.#accept(socket));
    must(typeof listener !== "string", "a database is alone on its host");
    this.#listener = listener;
    if (previous !== null && previous.#loss !== null) run.note(previous.#loss);
    this.#step(async (lockstep) => {
      // `begin` must find the server ready.
      if (!isRestart) await lockstep.settleWithoutDelays();
      this.#running = await this.#booted;
    }, START_MS_MAX);
  }

  persist(): void {
    const { persist } = this.#server.kind;
    if (persist !== undefined && this.#hasHadClient && !this.#isShuttingDown) this.#step(persist);
  }

  #shutDown(): true {
    this.#isShuttingDown = true;
    this.#listener.close();
    this.#step((lockstep) => lockstep.shutDown(this.#server.kind.stopSignal));
    return true;
  }

  #die(): void {
    if (this.#isOver) return;
    const hasLostPower = this.#run.hasLostPower();
    this.#isOver = true;
    this.#enqueue(async () => {
      const { lockstep, settings, stop, cutPower } = await this.#booted;
      await stop();
      if (!lockstep.hasExited) this.#loss = settings.describeLoss(hasLostPower && cutPower(this.#draw("power cut")));
    });
  }

  /** From 0 to less than 1. */
  #draw(what: string, count: number = 0): number {
    return keyedFraction(this.#seed, Purpose.diskDelay, hashText(what), count);
  }

  get #nowUs(): number {
    return Math.floor(1000 * this.#process.clock.wallMs());
  }

  #accept(socket: TcpSocket): void {
    const pair: Pair = {
      socket,
      session: this.#run.findSession(socket.remote),
      link: null,
      settings: null,
      isWriting: false,
      isAbandoned: false,
    };
    this.#pairs.add(pair);
    this.#hasHadClient = true;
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
    this.#enqueue(async () => {
      const { lockstep } = await this.#booted;
      const limit = realTimers.setTimeout(() => lockstep.fail(this.#describeTimeout(limitMs)), limitMs);
      try {
        await lockstep.settle(nowUs);
        if (!lockstep.hasExited) await work(lockstep);
        await lockstep.settle();
      } finally {
        realTimers.clearTimeout(limit);
      }
    });
    this.#tcp.after(0, () => this.#endStep());
  }

  /** Holds virtual time until `task` has run, after all earlier ones. */
  #enqueue(task: () => Promise<void>): void {
    outsideOfRun(() => {
      const ended = this.#steps.then(task).catch((error: Error) => this.#fail(error));
      this.#steps = ended;
      this.#process.time.hold(ended);
    });
  }

  #endStep(): void {
    if (this.#isOver) return;
    const { lockstep } = this.#running!;
    if (lockstep.wasRefused) {
      const escape = outsideOfRun(() => this.#server.describeEscape());
      return this.#process.fail(`the ${this.#server.kind.name} "${this.#run.name}" ${escape}`);
    }
    for (const delayed of lockstep.takeDelays()) this.#timeDelay(delayed);
    if (!lockstep.hasDelays && !this.#isOver) {
      this.#noteReady?.();
      this.#noteReady = null;
    }
    this.#setTimer(lockstep.dueUs);
    this.#exchange();
    if (lockstep.hasExited) this.#process.identity!.exit(0);
  }

  #timeDelay(delayed: DelayedProcess): void {
    if (this.#isOver) return;
    const ms = this.#beginDelay(delayed);
    this.#tcp.after(ms, () => this.#step((lockstep) => lockstep.endDelay(delayed.pid)));
  }

  /** Returns its duration. */
  #beginDelay({ pid, delay }: DelayedProcess): number {
    const fraction = this.#draw("delay", ++this.#delays);
    if (delay === "work") return WORK_MS_MAX * fraction;
    const topics = [...this.#pairs].flatMap(({ link, session }) => (link?.pid === pid && session.nameRunning()) || []);
    const recoveryMs = this.#noteReady === null ? 0 : RECOVERY_MS_MAX * fraction;
    return (
      COMMIT_MS +
      recoveryMs +
      this.#run.beginWrite(
        delay,
        topics.length === 0 ? (delay === "sync" ? "its log" : "a transaction") : topics.join(" and "),
      )
    );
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
      // A fault may kill the process at each write.
      if (this.#isOver) return;
      if (pair.link === null) continue;
      if (pair.isAbandoned) this.#loseOutput(pair, pair.link);
      else this.#passOutput(pair, pair.link);
    }
    const pairs = [...this.#pairs];
    if (pairs.some(({ link }) => link?.isDue === true)) this.#step(() => undefined);
    else for (const pair of pairs) if (!pair.isWriting) this.#explainWait(pair);
  }

  #passOutput(pair: Pair, link: Link): void {
    const { lockstep, settings } = this.#running!;
    const ofSession = lockstep.settingsOf(link.pid);
    if (ofSession !== undefined && ofSession !== pair.settings) {
      pair.settings = ofSession;
      pair.socket.keepAlive(settings.keepAliveOf(ofSession));
    }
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
    if (link === null || this.#isShuttingDown || this.#isOver) return;
    if (this.#running!.lockstep.isWorking(link.pid)) return session.noteWork();
    const noteBlockers = session.beginWait();
    const { findBlockers } = this.#server.kind;
    if (noteBlockers === null || findBlockers === undefined) return;
    this.#step(async (lockstep) => {
      const pids = await findBlockers(lockstep, link.pid);
      const blockers = [...this.#pairs].filter((other) => other.link !== null && pids.includes(other.link.pid));
      noteBlockers(blockers.map((other) => other.session));
    });
  }

  #describeTimeout(limitMs: number): Error {
    if (this.#running === null) return new Error(`has not started within ${limitMs / 1000} real seconds`);
    const message =
      `simulate: ${this.#subject} has worked for ${limitMs / 1000} real seconds${this.#listStatements()}. ` +
      "Computing takes no virtual time, so no timeout of the server ends it. If it is only slow, raise the option timeoutMs.";
    return new QuorateError("DEADLINE", message, { outcome: "not-applied" });
  }

  #fail(error: Error): void {
    if (this.#isSilenced) return;
    this.#isOver = true;
    this.#isSilenced = true;
    const why = this.#server.isStopped ? "was stopped. Call stop() only after the last simulation" : error.message;
    const message = `simulate: ${this.#subject}${this.#listStatements()} ${why}`;
    this.#run.abort(
      error instanceof QuorateError ? error : new QuorateError("CLOSED", message, { outcome: "not-applied" }),
    );
  }

  get #subject(): string {
    return `in seed ${this.#run.seed}, the ${this.#server.kind.name} "${this.#run.name}"`;
  }

  #listStatements(): string {
    const open = [...this.#pairs].flatMap(({ session }) => session.showRunning() ?? []);
    return open.length === 0 ? "" : ` (at ${open.join("; ")})`;
  }
}
