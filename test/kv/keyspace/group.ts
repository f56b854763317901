import assert from "node:assert/strict";
import { type KeyspaceLimits, keyspaceMachine, type KeyspaceShape } from "@quorate/kv";
import type { At, MachineContext, OwnedRanges, Shardable, StateMachine } from "@quorate/machine";
import { ALL_KEYS, hasKey, type Span } from "@quorate/ranges";
import { bytes, imageBytes } from "../log-of-one.ts";

type Command = KeyspaceShape["command"];

export function put(key: string, value: string, ttlMs = 0): Command {
  return { kind: "put", key, value: bytes(value), flags: 0, ttlMs };
}

export function remove(from: string, end: string): Command {
  return { kind: "delete", range: { kind: "span", from, end }, limit: 0, flags: 0 };
}

/** The keyspace machine of one group, without a log. Tests do what `quorate.ranges` would. */
export class Group {
  readonly id: number;
  readonly definition;
  machine: StateMachine<KeyspaceShape>;
  reserved: Span[] = [];
  /** Returns the part of a page query that this group serves. */
  clip = (span: Span, _descending: boolean): Span => span;
  revision = 1;
  logTimeMs: number;
  readonly #context: MachineContext;

  constructor(id: number, limits: Partial<KeyspaceLimits> = {}) {
    this.id = id;
    this.logTimeMs = id * 1_000_000;
    this.definition = keyspaceMachine(limits);
    const isReserved = (_: string, key: string) => this.reserved.some((span) => hasKey(span, key));
    const clipToReadable = (_: string, span: Span, descending: boolean) => this.clip(span, descending);
    const ranges = { hasReserved: true, isReserved, clipToReadable };
    this.#context = {
      resultBytesMax: 4 << 20,
      holdsLock: () => false,
      sessionLives: () => false,
      ranges: ranges as unknown as OwnedRanges,
    };
    this.machine = this.definition.create(this.#context);
  }

  get shardable(): Shardable<KeyspaceShape> {
    return this.definition.sharding!.shardable(this.machine);
  }

  step(): At {
    return { revision: ++this.revision, logTimeMs: this.logTimeMs, session: 0, version: 1 };
  }

  apply(command: Command): KeyspaceShape["result"] {
    return this.machine.apply(command, this.step());
  }

  stage(commands: readonly Command[]): Uint8Array {
    return this.shardable.stage(this.step(), (draft) => commands.forEach((command) => draft.apply(command)));
  }

  /** Lets time pass, with all clock steps that are due. */
  wait(ms: number): void {
    this.logTimeMs += ms;
    for (let steps = 0; this.machine.dueMs!() <= this.logTimeMs; steps++) {
      assert.ok(steps < 100, "the clock steps never end");
      this.machine.advance!(this.step());
    }
  }

  moveTo(target: Group, span: Span): void {
    const exported = this.shardable.exportSpan(span, this.step());
    target.revision = Math.max(target.revision, this.revision);
    target.shardable.importSpan(span, exported, target.step());
    this.shardable.dropSpan(span, { group: target.id, revision: target.revision }, this.step());
  }

  entries(span: Span = ALL_KEYS) {
    const at = { revision: this.revision, logTimeMs: this.logTimeMs, session: 0, version: 1 };
    const page = this.machine.query!({ kind: "page", ...span, limit: 0, flags: 0 }, at);
    assert.equal(page.kind, "page");
    return page.entries;
  }

  image(): Uint8Array {
    return imageBytes(this.machine.image());
  }

  restore(): void {
    const restore = this.definition.restore(this.#context, 1);
    const image = new Uint8Array(this.image());
    for (let at = 0; at < image.length; at += 37) restore.push(image.slice(at, at + 37));
    this.machine = restore.end();
  }
}
