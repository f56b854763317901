/** The routing of a connection, over keyspace machines that answer at once. */
import assert from "node:assert/strict";
import { QuorateError } from "@quorate/base";
import { keyspaceClient, keyspaceCodecs as codecs, type KeyspaceLimits } from "@quorate/kv";
import { PARTICIPANT } from "@quorate/machine";
import { ALL_KEYS, hasKey, intersect, overlaps, tenantPrefix } from "@quorate/ranges";
import { Group, put } from "../group.ts";

export const PREFIX = tenantPrefix("orders", "");

export const turn = () => new Promise((resolve) => setImmediate(resolve));

export const keysOf = (entries) => entries.map(({ key }) => key).join("");

export async function toArray(items) {
  const all = [];
  for await (const item of items) all.push(item);
  return all;
}

/** Returns groups 2 to 5 with the keys `ab`, `cde`, none and `gh`. Each value is its key in upper case. */
export function fourGroups(limits: Partial<KeyspaceLimits> = {}): Groups {
  const groups = new Groups(["c", "f", "g"], limits);
  for (const key of "abcdegh") groups.put(key, key.toUpperCase());
  return groups;
}

export class Groups {
  readonly connection = {};
  readonly keyspace = keyspaceClient(this, "orders");
  /** Each call and read, such as `read 2`. */
  readonly requests: string[] = [];
  /** The group and the options of each open watch. */
  readonly watches = new Set<{ group: number; options }>();
  /** The watches of these groups deliver nothing until `resume`. */
  readonly paused = new Set<number>();
  /** Called before each call and read. */
  onRequest = (_request: string, _options): void => undefined;
  eventBytesMax = 1 << 16;
  timeMs = 0;
  #ranges;
  readonly #groups: Group[];
  readonly #wakes = new Set<() => void>();

  /** @param bounds - the first key of each group after group 2. */
  constructor(bounds: readonly string[] = [], limits: Partial<KeyspaceLimits> = {}) {
    const starts = [ALL_KEYS.from, ...bounds.map((key) => PREFIX + key)];
    this.#ranges = starts.map((from, at) => ({ from, end: starts[at + 1] ?? ALL_KEYS.end, group: at + 2 }));
    this.#groups = this.#ranges.map(({ group }) => new Group(group, limits));
    for (const group of this.#groups)
      group.clip = (span, descending) => {
        const range = this.#rangesIn(span).at(descending ? -1 : 0);
        assert.equal(range.group, group.id, "a page was asked of the wrong group");
        return intersect(range, span);
      };
  }

  group(id: number): Group {
    return this.#groups[id - 2]!;
  }

  put(key: string, value: string, ttlMs = 0): void {
    this.group(this.#rangeOf(PREFIX + key).group).apply(put(PREFIX + key, value, ttlMs));
  }

  /** Moves keys that lie within one range. */
  move(from: string, end: string, target: number): void {
    const span = { from: PREFIX + from, end: PREFIX + end };
    const range = this.#rangeOf(span.from);
    this.group(range.group).moveTo(this.group(target), span);
    const parts = [
      { ...range, end: span.from },
      { ...span, group: target },
      { ...range, from: span.end },
    ];
    this.#ranges = this.#ranges.flatMap((each) =>
      each === range ? parts.filter((part) => part.from < part.end) : each,
    );
  }

  resume(): void {
    this.paused.clear();
    for (const wake of this.#wakes) wake();
  }

  nowMs(): number {
    return this.timeMs;
  }

  async ask(key, options, send) {
    const range = this.#rangeOf(key);
    return send(this.callerOf(range.group), range, options);
  }

  callerOf(id: number) {
    const group = this.group(id);
    const request = (kind, options, run) => {
      this.requests.push(`${kind} ${id}`);
      this.onRequest(`${kind} ${id}`, options);
      return { bytes: run(), revision: group.revision, logTimeMs: group.logTimeMs };
    };
    return {
      call: async (_, bytes, options) =>
        request("call", options, () => codecs.result.encode(group.apply(codecs.command.decode(bytes)))),
      read: async (_, bytes, options) =>
        request("read", options, () => codecs.answer.encode(group.machine.query!(codecs.query.decode(bytes)))),
      session: async (options) => request("session", options, () => (group.logTimeMs += 1_000)),
      watch: (_, encode, options) => this.#watch(group, codecs.watch.decode(encode()), options),
    };
  }

  /** Applies the pieces one by one. Nothing else runs meanwhile, so that is atomic. */
  async commit(keyspace, { when, operations, otherwise }) {
    this.requests.push("commit");
    const participant = keyspace[PARTICIPANT];
    const succeeded = when.every((compare) => {
      const planned = participant.planCondition({ compare });
      return this.#applyPieces(planned).every((result) => Buffer.compare(result, planned.expected) === 0);
    });
    const planned = (succeeded ? operations : otherwise).map((command) => participant.plan({ command }));
    return { succeeded, results: planned.map((each) => this.run(each)) };
  }

  run(planned) {
    return planned.decode(this.#applyPieces(planned));
  }

  #applyPieces({ span, encode }): Uint8Array[] {
    return this.#rangesIn(span).map((range) => {
      const command = codecs.command.decode(encode(intersect(range, span)));
      return codecs.result.encode(this.group(range.group).apply(command));
    });
  }

  #rangeOf(key: string) {
    return this.#ranges.find((range) => hasKey(range, key));
  }

  #rangesIn(span) {
    return this.#ranges.filter((range) => overlaps(range, span));
  }

  async *#watch(group: Group, request, options) {
    let onWake = () => {};
    const wake = () => onWake();
    const watcher = group.machine.watch!(request, wake);
    const open = { group: group.id, options };
    this.watches.add(open);
    this.#wakes.add(wake);
    options.signal.addEventListener("abort", () => {
      this.watches.delete(open);
      watcher.close();
      wake();
    });
    while (!options.signal.aborted) {
      const events = this.paused.has(group.id) ? [] : watcher.pull(this.eventBytesMax);
      if (events.length === 0) await new Promise<void>((resolve) => (onWake = resolve));
      for (const event of events) yield { bytes: codecs.event.encode(event) };
    }
    throw new QuorateError("ABORTED", "the signal fired", { outcome: "not-applied" });
  }
}
