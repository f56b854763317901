/** Controls a process with an embedded member. Each request and each reply is a line of JSON. */
import { type ChildProcessByStdio, spawn } from "node:child_process";
import { once } from "node:events";
import { createInterface } from "node:readline";
import type { Readable, Writable } from "node:stream";
import { setTimeout as sleep } from "node:timers/promises";
import { peakResidentMiB } from "../../resident-memory.ts";

const POLL_MS = 100;
export const WAIT_MS_MAX = 120_000;

export interface MemberSettings {
  readonly id: number;
  readonly data: string;
  readonly addresses: readonly string[];
  readonly machine: "counts" | "records" | "bank" | "bank-keys";
  /** The built checkout whose package it runs, if it is a member of Quorate. */
  readonly checkout: string | undefined;
  /** The prefix of the paths of its CPU profiles. */
  readonly profile: string | undefined;
}

export interface Status {
  readonly isLeader: boolean;
  /** Raft's term, or the ballot counter. */
  readonly term: number;
  /** The last applied index of the log. */
  readonly applied: number;
  /** The index of the last complete snapshot. */
  readonly snapshot: number;
}

/** The reply to each kind of request. Only Quorate's members know `size`, `read` and `profile`. */
interface Replies {
  status: Status;
  fill: null;
  start: null;
  stop: { readonly calls: number; readonly failed: number; readonly p50Ms: number; readonly slowestMs: number };
  snapshot: null;
  size: number;
  read: { readonly localReadMicros: number; readonly barrierMicros: number };
  profile: null;
}

export class Member {
  readonly settings: MemberSettings;
  readonly #command: readonly string[];
  #child!: ChildProcessByStdio<Writable, Readable, null>;
  #replies!: AsyncIterator<string>;
  #closed!: Promise<unknown>;
  #peakMiB = 0;

  constructor(command: readonly string[], settings: MemberSettings) {
    this.#command = command;
    this.settings = settings;
    this.start({ join: false });
  }

  get pid(): number {
    return this.#child.pid!;
  }

  start({ join }: { readonly join: boolean }): void {
    const [program, ...args] = [...this.#command, JSON.stringify({ ...this.settings, join })];
    this.#child = spawn(program, args, { stdio: ["pipe", "pipe", "inherit"] });
    this.#closed = once(this.#child, "close");
    this.#replies = createInterface(this.#child.stdout)[Symbol.asyncIterator]();
  }

  async ask<Kind extends keyof Replies>(kind: Kind, fields: object = {}): Promise<Replies[Kind]> {
    this.#child.stdin.write(`${JSON.stringify({ kind, ...fields })}\n`);
    const timer = setTimeout(() => this.#child.kill("SIGKILL"), WAIT_MS_MAX);
    const reply = await this.#replies.next();
    clearTimeout(timer);
    if (reply.done === true)
      throw new Error(`member ${this.settings.id} has ended, or did not answer "${kind}" within ${WAIT_MS_MAX} ms`);
    return JSON.parse(reply.value) as Replies[Kind];
  }

  /** Saves what the profiler, if any, has recorded since the last phase. */
  async endPhase(phase: string): Promise<void> {
    if (this.settings.profile !== undefined) await this.ask("profile", { phase });
  }

  /** Returns the peak resident memory of this process, and of the earlier ones on which it was called. */
  recordPeakMiB(): number {
    this.#peakMiB = Math.max(this.#peakMiB, peakResidentMiB(this.pid));
    return this.#peakMiB;
  }

  async kill(): Promise<void> {
    this.#child.kill("SIGKILL");
    await this.#closed;
  }
}

export async function until(what: string, holds: () => Promise<boolean>): Promise<void> {
  const deadline = AbortSignal.timeout(WAIT_MS_MAX);
  while (!(await holds())) {
    if (deadline.aborted) throw new Error(`waited ${WAIT_MS_MAX} ms in vain until ${what}`);
    await sleep(POLL_MS);
  }
}
