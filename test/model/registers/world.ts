/** Stores that are bare `kv` machines, and clients whose requests to them are delayed and lost in virtual time. */
import assert from "node:assert/strict";
import { setImmediate } from "node:timers/promises";
import { QuorateError } from "@quorate/base";
import { kv } from "@quorate/kv";
import { attachParts } from "../../../packages/sdk/src/connection-parts.ts";
import { registers, ringRegisters } from "../../../packages/sdk/src/registers/registers.ts";
import { decodeRecord, type RegisterRecord } from "../../../packages/sdk/src/registers/record.ts";
import { VirtualTime } from "../../../sim/src/world/virtual-time.ts";
import { LogOfOne } from "../../kv/log-of-one.ts";

export const KEYS = "quorate/registers/r/keys/";
export const MARKER = "quorate/registers/r/marker";

/** Returns how long a request takes to a store. It still arrives after its time limit, unless that is Infinity. */
export type Link = (store: string, kind: "read" | "mark" | "write" | "delete") => number;

/** A full store refuses records, and a broken one all changes. Both still answer reads. */
export type Flaw = "full" | "broken";

function kindOf({ operations: [first] }): "mark" | "write" | "delete" {
  if (first.kind === "compareAndSet") return "mark";
  return first.otherwise[0].kind === "delete" ? "delete" : "write";
}

export class World {
  readonly logs = new Map<string, LogOfOne>();
  readonly warnings: string[] = [];
  readonly flaws = new Map<string, Flaw>();
  afterWrite: (store: string) => void = () => undefined;
  /** Gets each record that a store has just deleted. */
  afterDelete: ((store: string, key: string, record: RegisterRecord) => void) | null = null;
  readonly #time = new VirtualTime();
  #clients = 0;
  readonly clock = {
    nowMs: () => this.#time.nowMs,
    uptimeMs: () => this.#time.nowMs,
    wallMs: () => 1.8e12 + this.#time.nowMs,
    endOfTurn: (run) => this.#time.after(0, run),
    after: (ms, run) => {
      let isCancelled = false;
      this.#time.after(ms, () => isCancelled || run());
      return () => void (isCancelled = true);
    },
  };

  sleep(ms: number): Promise<void> {
    return new Promise((resolve) => this.#time.after(ms, resolve));
  }

  /** Lets time pass until `work` has ended. */
  async run<T>(work: () => Promise<T>): Promise<T> {
    let hasEnded = false;
    const result = work();
    const end = (): void => void (hasEnded = true);
    result.then(end, end);
    for (await setImmediate(); !hasEnded; await setImmediate()) {
      const { nextMs } = this.#time;
      assert.ok(nextMs < 3_600_000, "the work never ends");
      while (this.#time.nextMs === nextMs) this.#time.step();
    }
    return result;
  }

  log(store: string): LogOfOne {
    if (!this.logs.has(store)) this.logs.set(store, new LogOfOne());
    return this.logs.get(store)!;
  }

  /** Reaches a store without a network. */
  kv(store: string) {
    return kv(this.log(store).caller());
  }

  /** Returns what a store has under a key at this very moment. */
  peek(store: string, key: string): Uint8Array | null {
    return this.log(store).query({ kind: "get", key, atRevision: 0 }).entry?.[1] ?? null;
  }

  async keysOf(store: string): Promise<string[]> {
    const keys: string[] = [];
    let after = "";
    do {
      const page = await this.kv(store).range({ prefix: KEYS }, { after, keysOnly: true });
      keys.push(...page.entries.map(({ key }) => key.slice(KEYS.length)));
      after = page.next;
    } while (after !== "");
    return keys;
  }

  /** Returns a function that restores the backup. */
  backUp(store: string): () => void {
    const log = this.log(store);
    const machine = log.restored();
    return () => {
      log.machine = machine;
      log.revision += 2e9;
    };
  }

  ring(names: Iterable<string>, link?: Link, quorums = {}) {
    const stores = Object.fromEntries([...names].map((name) => [name, this.connect(name, link)]));
    return ringRegisters({ name: "r", stores, ...quorums });
  }

  list(names: Iterable<string>, link?: Link) {
    return registers({ name: "r", stores: [...names].map((name) => this.connect(name, link)) });
  }

  connect(store: string, link: Link = () => 1) {
    const send = (method: "call" | "read") => (machine, bytes, options) =>
      new Promise((resolve, reject) => {
        const command = method === "read" ? null : this.log(store).definition.codecs.command.decode(bytes);
        const kind = command === null ? "read" : kindOf(command);
        const delayMs = link(store, kind);
        const timeoutMs = Math.min(options.timeoutMs, 1000);
        if (delayMs >= timeoutMs)
          this.#time.after(timeoutMs, () => reject(new QuorateError("DEADLINE", "no answer.", { outcome: "unknown" })));
        if (delayMs === Infinity) return;
        this.#time.after(delayMs, () => {
          const flaw = this.flaws.get(store);
          if (flaw === "full" && kind === "write")
            return reject(new QuorateError("DISK_FULL", "full.", { outcome: "not-applied" }));
          if (flaw === "broken" && kind !== "read")
            return reject(new QuorateError("HALTED", "broken.", { outcome: "unknown" }));
          const targets = kind === "delete" && this.afterDelete !== null ? command.operations[0].otherwise : [];
          const before = targets.map(({ range }) => [range.from, this.peek(store, range.from)]);
          const answer = this.log(store).caller()[method](machine, bytes);
          for (const [key, value] of before)
            if (value !== null && this.peek(store, key) === null)
              this.afterDelete!(store, key.slice(KEYS.length), decodeRecord(value)!);
          if (method === "call") this.afterWrite(store);
          this.#time.after(1, () => resolve(answer));
        });
      });
    const client = { ...this.log(store).caller(), call: send("call"), read: send("read") };
    attachParts(client, this.clock, ++this.#clients, (message) => this.warnings.push(message));
    return { client, kv: kv(client) };
  }
}
