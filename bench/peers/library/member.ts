/** Controls a process with an embedded member, or with a remote client of the members. */
import { setTimeout as sleep } from "node:timers/promises";
import { Child, WAIT_MS_MAX } from "../../child.ts";
import { cpuMicros } from "../../cpu-time.ts";
import { peakResidentMiB } from "../../resident-memory.ts";
import type { Figures } from "../turn-report.ts";
import type { Meter } from "../turns.ts";

const POLL_MS = 100;

export interface MemberSettings {
  /** Null for a remote client. */
  readonly id: number | null;
  readonly data: string;
  readonly addresses: readonly string[];
  readonly machine: "counts" | "records" | "bank" | "bank-keys" | "large";
  /** Only for the machine `large`. */
  readonly commandBytes: number | undefined;
  /** The built checkout whose package it runs, if it is a member of Quorate. */
  readonly checkout: string | undefined;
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

/** The reply to each kind of request. Only Quorate's members know `size` and `read`. */
interface Replies {
  status: Status;
  fill: null;
  start: null;
  stop: { readonly calls: number; readonly failed: number; readonly seconds: number };
  latencies: Figures;
  snapshot: null;
  size: number;
  read: { readonly localReadMicros: number; readonly barrierMicros: number };
}

export class Member implements Meter {
  readonly settings: MemberSettings;
  readonly #command: readonly string[];
  #child!: Child<Replies>;
  /** Of the processes that `crash` has ended. */
  #earlier = { cpuMicros: 0, peakMiB: 0 };

  constructor(command: readonly string[], settings: MemberSettings) {
    this.#command = command;
    this.settings = settings;
    this.start({ join: false });
  }

  get pid(): number {
    return this.#child.pid;
  }

  start({ join }: { readonly join: boolean }): void {
    const { id } = this.settings;
    this.#child = new Child(id === null ? "the client" : `member ${id}`, this.#command, { ...this.settings, join });
  }

  ask<Kind extends keyof Replies>(kind: Kind, fields: object = {}): Promise<Replies[Kind]> {
    return this.#child.ask(kind, fields);
  }

  cpuMicros(): number {
    return this.#earlier.cpuMicros + (cpuMicros(this.pid) ?? NaN);
  }

  peakMiB(): number {
    return Math.max(this.#earlier.peakMiB, peakResidentMiB(this.pid));
  }

  /** Kills the process, but keeps its figures for the next start. */
  crash(): Promise<void> {
    this.#earlier = { cpuMicros: this.cpuMicros(), peakMiB: this.peakMiB() };
    return this.kill();
  }

  kill(): Promise<void> {
    return this.#child.kill();
  }
}

export async function until(what: string, holds: () => Promise<boolean>): Promise<void> {
  const deadline = AbortSignal.timeout(WAIT_MS_MAX);
  while (!(await holds())) {
    if (deadline.aborted) throw new Error(`waited ${WAIT_MS_MAX} ms in vain until ${what}`);
    await sleep(POLL_MS);
  }
}
