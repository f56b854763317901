/**
 * Schedules the processes of one real server, so that it is as deterministic as the code of a run.
 *
 * Each process has a control connection, on which `preload/library.ts` reports. `settle` repeats these steps:
 * 1. It waits until all processes are idle.
 * 2. It moves bytes between the links and the server.
 * 3. It gives a turn to a new child, or else to the process with the lowest pid that has got bytes, a signal or a dead child,
 *    whose semaphore was raised, or whose timer is due. A process in a delay gets none until `endDelay`.
 *
 * Invariants:
 * - One process runs at a time. A new child waits for its first turn.
 * - No process runs between two calls of `settle`, and the server's clock moves only there.
 */
import { once } from "node:events";
import { chmodSync, rmSync } from "node:fs";
import { createServer, type Server, type Socket } from "node:net";
import { must } from "@quorate/paxos";
import { outsideOfRun } from "../platform/context.ts";
import { addServerCpu } from "../platform/real-process.ts";
import { ByteQueue } from "./byte-queue.ts";
import { Link } from "./link.ts";
import { LogTail } from "./log-tail.ts";
import {
  type Delay,
  DELAYS,
  FIRST_PID,
  KEEP_ALIVE_SETTINGS,
  RECORD_BYTES,
  RecordKind,
  type SessionSettings,
} from "./preload/records.ts";

interface ServerProcess {
  readonly pid: number;
  /** Null until it has said hello. */
  control: Socket | null;
  state: "running" | "idle" | "ended";
  needsTurn: boolean;
  hasHadTurn: boolean;
  /** Whether it has ever waited to write. Only then may it need a turn when its output is read. */
  hasBeenBlocked: boolean;
  isDelayed: boolean;
  /** The address of the one for which it waits. */
  semaphore: number | null;
  settings: SessionSettings;
  dueUs: number;
  cpuUs: number;
}

export interface DelayedProcess {
  readonly pid: number;
  readonly delay: Delay;
}

export class Lockstep {
  readonly log: LogTail = new LogTail();
  /** Whether the server has tried to reach the real world. */
  wasRefused = false;
  readonly #listener: Server = createServer({ allowHalfOpen: true }, (control) => this.#follow(control));
  readonly #controls = new Set<Socket>();
  readonly #processes = new Map<number, ServerProcess>();
  readonly #links = new Set<Link>();
  readonly #main = this.#find(FIRST_PID);
  readonly #socketPath: string;
  readonly #newDelays: DelayedProcess[] = [];
  #phase: "serving" | "shutting down" | "exited" = "serving";
  #newestPid = FIRST_PID;
  #nowUs: number;
  #wake: () => void = () => undefined;
  #failure: Error | null = null;

  constructor(socketPath: string, nowUs: number) {
    this.#socketPath = socketPath;
    this.#nowUs = nowUs;
  }

  /** When a process next needs a turn by itself. */
  get dueUs(): number {
    return Math.min(...this.#listRunnable().map(({ dueUs }) => dueUs));
  }

  /** Whether the server has ended after `shutDown`. */
  get hasExited(): boolean {
    return this.#phase === "exited";
  }

  get hasDelays(): boolean {
    return this.#processes.values().some(({ isDelayed }) => isDelayed);
  }

  /** Whether each process waits for a turn, and so would notice `close`. */
  get isIdle(): boolean {
    return [...this.#processes.values()].every(({ state }) => state !== "running");
  }

  async listen(controlPath: string): Promise<void> {
    rmSync(controlPath, { force: true });
    await once(this.#listener.listen(controlPath), "listening");
    // The server may run as another user. The folder keeps out all others.
    chmodSync(controlPath, 0o777);
  }

  /** Makes the present and all later calls of `settle` fail. */
  fail(error: Error): void {
    this.#failure ??= error;
    this.#wake();
  }

  /** Returns the delays that have begun since the last call. The caller must end each. */
  takeDelays(): DelayedProcess[] {
    return this.#newDelays.splice(0);
  }

  endDelay(pid: number): void {
    const process = this.#processes.get(pid);
    if (process === undefined) return;
    process.isDelayed = false;
    process.needsTurn = true;
  }

  /** Whether a process is in a delay, or waits for one that is. */
  isWorking(pid: number): boolean {
    const process = this.#processes.get(pid);
    return process !== undefined && (process.isDelayed || process.semaphore !== null);
  }

  /** The result is the same object until a setting changes. */
  settingsOf(pid: number): SessionSettings | undefined {
    return this.#processes.get(pid)?.settings;
  }

  shutDown(signal: number): void {
    this.#phase = "shutting down";
    this.#main.control!.write(encode(RecordKind.signal, signal));
    this.#main.needsTurn = true;
  }

  /** Learns that all processes have ended without an error. Returns whether `shutDown` has asked for that. */
  noteExit(): boolean {
    if (this.#phase !== "shutting down") return false;
    this.#phase = "exited";
    this.#wake();
    return true;
  }

  /** A connection belongs to the child that the server forks for it, or else to the main process. */
  async connect(): Promise<Link> {
    const link = await Link.open(this.#socketPath, FIRST_PID);
    const newestPid = this.#newestPid;
    this.#links.add(link);
    this.#main.needsTurn = true;
    await this.settle();
    if (this.#newestPid > newestPid && this.#processes.has(this.#newestPid)) link.pid = this.#newestPid;
    return link;
  }

  async endInput(link: Link): Promise<void> {
    await link.endInput();
    this.#processes.get(link.pid)!.needsTurn = true;
  }

  disconnect(link: Link): void {
    if (!this.#links.delete(link)) return;
    link.destroy();
    this.#processes.get(link.pid)!.needsTurn = true;
  }

  /** Lets the server do all that it can do now, as if nothing took time. */
  async settleWithoutDelays(): Promise<void> {
    await this.settle();
    while (this.#newDelays.length > 0) {
      for (const { pid } of this.takeDelays()) this.endDelay(pid);
      await this.settle();
    }
  }

  /** Lets the server do all that it can do at the given time. */
  async settle(nowUs: number = this.#nowUs): Promise<void> {
    this.#nowUs = Math.max(this.#nowUs, nowUs);
    for (;;) {
      while (this.#failure === null && !this.hasExited && !(this.isIdle && this.#main.state === "idle"))
        await new Promise<void>((resolve) => (this.#wake = resolve));
      if (this.#failure !== null) throw this.#failure;
      if (this.hasExited) {
        for (const link of this.#links) link.transfer();
        return;
      }
      this.#buryChildren();
      for (const link of this.#links) if (link.isDue) this.#transfer(link);
      const ready = this.#listRunnable().filter(({ needsTurn, dueUs }) => needsTurn || dueUs <= this.#nowUs);
      if (ready.length === 0) return;
      // A new child goes first, because the leader of a parallel query spins until its worker has attached.
      const newborn = ready.filter(({ hasHadTurn }) => !hasHadTurn);
      this.#giveTurn(
        (newborn.length > 0 ? newborn : ready).reduce((one, other) => (one.pid < other.pid ? one : other)),
      );
    }
  }

  /** Closes all connections to the server. If it is idle, that makes it exit. */
  close(): void {
    this.fail(new Error("the run has ended"));
    this.#listener.close();
    for (const control of this.#controls) control.destroy();
    for (const link of this.#links) link.destroy();
  }

  #listRunnable(): ServerProcess[] {
    return [...this.#processes.values()].filter(({ isDelayed }) => !isDelayed);
  }

  #transfer(link: Link): void {
    const process = this.#processes.get(link.pid)!;
    const { hasWritten, hasRead } = link.transfer();
    if (hasWritten || (hasRead && process.hasBeenBlocked)) process.needsTurn = true;
  }

  #giveTurn(process: ServerProcess): void {
    must(process.state === "idle", "only an idle process gets a turn");
    process.state = "running";
    process.needsTurn = false;
    process.hasHadTurn = true;
    process.semaphore = null;
    process.control!.write(encode(RecordKind.turn, this.#nowUs));
    for (const link of this.#links) if (link.pid === process.pid) link.isDue = true;
  }

  #buryChildren(): void {
    for (const { pid, state } of this.#processes.values()) {
      if (state !== "ended") continue;
      this.#processes.delete(pid);
      this.#main.control!.write(encode(RecordKind.reap, pid));
      this.#main.needsTurn = true;
      // The parent gets the child's links, because their sockets are certain to be closed only after its next turn.
      for (const link of this.#links) if (link.pid === pid) link.pid = FIRST_PID;
    }
  }

  #follow(control: Socket): void {
    let sender: ServerProcess | undefined;
    const unread = new ByteQueue();
    this.#controls.add(control);
    control.on("data", (bytes: Buffer) => {
      unread.push(bytes);
      while (unread.length >= RECORD_BYTES) {
        const [kind, first, second] = decode(unread.take(RECORD_BYTES));
        if (kind === RecordKind.hello) sender = Object.assign(this.#find(first), { control });
        else this.#receive(sender!, kind, first, second);
      }
    });
    const noteDeath = (): void => {
      this.#controls.delete(control);
      // An accepted socket can inherit the async context of an earlier run, whose fence would keep it open.
      outsideOfRun(() => control.destroy());
      if (sender !== undefined) sender.state = "ended";
      this.#wake();
    };
    control.on("end", noteDeath).on("error", noteDeath);
  }

  #receive(sender: ServerProcess, kind: number, first: number, second: number): void {
    if (kind === RecordKind.forked) this.#newestPid = this.#find(first).pid;
    else if (kind === RecordKind.blocked) sender.hasBeenBlocked = true;
    else if (kind === RecordKind.wrote) this.log.noteWrite(first, second);
    else if (kind === RecordKind.synced) this.log.noteSync(first);
    else if (kind === RecordKind.refused) this.wasRefused = true;
    else if (kind === RecordKind.configured)
      sender.settings = { ...sender.settings, [KEEP_ALIVE_SETTINGS[first]!]: second };
    else if (kind === RecordKind.waits) sender.semaphore = first;
    else if (kind === RecordKind.posted) {
      for (const process of this.#processes.values()) if (process.semaphore === first) process.needsTurn = true;
    } else if (kind === RecordKind.delayed) {
      sender.isDelayed = true;
      this.#newDelays.push({ pid: sender.pid, delay: DELAYS[first]! });
    } else if (kind === RecordKind.signalled) {
      // The report may overtake that of the receiver's birth.
      const receiver = first > this.#newestPid ? this.#find(first) : this.#processes.get(first);
      if (receiver !== undefined) receiver.needsTurn = true;
    } else {
      must(kind === RecordKind.idle, "a server sends only known records");
      addServerCpu((second - sender.cpuUs) / 1e6);
      sender.state = "idle";
      sender.dueUs = first === 0 ? Infinity : first;
      sender.cpuUs = second;
      this.#wake();
    }
  }

  /** A child's hello may overtake its parent's report, so either one adds it. */
  #find(pid: number): ServerProcess {
    return this.#processes.getOrInsert(pid, {
      pid,
      control: null,
      state: "running",
      needsTurn: false,
      hasHadTurn: false,
      hasBeenBlocked: false,
      isDelayed: false,
      semaphore: null,
      settings: {},
      dueUs: Infinity,
      cpuUs: 0,
    });
  }
}

function encode(kind: number, value: number): Uint8Array {
  return new Uint8Array(BigInt64Array.of(BigInt(kind), BigInt(value), 0n).buffer);
}

function decode(bytes: Uint8Array): [kind: number, first: number, second: number] {
  const values = new BigInt64Array(new Uint8Array(bytes).buffer);
  return [Number(values[0]), Number(values[1]), Number(values[2])];
}
