/** Rooms that hold awkward values, and the client that checks them. */
import { type Clock, encodeCbor, showData } from "@quorate/base";
import { keyed, type KeyedMachineDefinition } from "@quorate/keyed";
import { fromReducer, type KeyMemory } from "@quorate/machine";
import { UntypedRooms } from "@quorate/sdk";
import { PATIENT } from "../../../world/facts/patience.ts";
import type { VirtualClient } from "../../../world/virtual-world.ts";
import type { Random } from "../../../world/facts/random.ts";
import type { ScenarioRun } from "../scenario.ts";
import { codeOf, insist } from "../patience.ts";

declare const Buffer: { from(text: string): Uint8Array };

export const BOXES = "boxes";
const SWEEP_MS = 400;
const KEYS = ["a", "b", "c", "d", "e", "f"];
const LARGE_KEY = "large";
const LARGE_BYTES = 70_000;

interface Box {
  readonly content: unknown;
}

/** Each flaw makes the command fail after it has computed its new state. */
type BoxCommand = Box & { readonly flaw?: (typeof FLAWS)[number] };
const FLAWS = ["throws", "function in the state", "promise in the state", "function as the result"] as const;

/** Values that need care in an encoding, a copy or a snapshot. */
const CONTENTS: readonly unknown[] = [
  new Set([1, "1", Number.NaN]),
  new Map<unknown, unknown>([[-0.5, [-0, undefined]]]),
  // oxlint-disable-next-line no-restricted-globals -- a fixed date reads no clock
  { at: new Date(1_700_000_000_000), big: 2n ** 70n },
  Float32Array.of(1, Number.NaN),
  "\uFEFF".padEnd(100, "é"),
  Uint8Array.of(1, 2, 3),
  { buffers: new Map([[1, [Buffer.from("a part of a pool")]]]) },
];

/** A room holds any value, and a command returns the one before it. A release can convert only the version before its own. */
export function boxes(version: number): KeyedMachineDefinition<Box, BoxCommand, unknown, "date" | null, unknown> {
  const machine = fromReducer<Box, BoxCommand, unknown, "date" | null, unknown>({
    name: BOXES,
    version,
    versionMin: Math.max(1, version - 1),
    versionFor: () => 1,
    dates: true,
    initial: { content: null },
    apply(box, { content, flaw }) {
      if (flaw === "throws") throw new Error("as ordered");
      if (flaw === "function in the state") return [{ content: new Map([[1, [notData]]]) }, null];
      if (flaw === "promise in the state") return [{ content: Promise.reject(new Error("as ordered")) }, null];
      return [{ content }, flaw === undefined ? box.content : { result: notData }];
    },
    query: ({ content }, query, room) => (query === "date" ? room!.dateMs : content),
    upgrade: (box) => box,
  });
  return keyed(machine);
}

/** Does what the server does each second, but evicts all states that are not in use, and checks the accounts. */
export function sweepOften(run: ScenarioRun, clock: Clock, memory: KeyMemory): void {
  clock.after(SWEEP_MS, () => {
    memory.sweep(clock.nowMs(), 0);
    const warnings = memory.takeWarnings();
    if (memory.encodedBytes < 0 || memory.oversizedKeys + warnings.length > 0)
      run.fail("V11", `small rooms take ${memory.encodedBytes} bytes, or count as too large: ${warnings.join()}`);
    sweepOften(run, clock, memory);
  });
}

const notData = (): null => null;

/** Changes, reads, copies and deletes rooms, and compares them and a watch of all with a map (V11). */
export async function useBoxes(run: ScenarioRun, client: VirtualClient, isOver: () => boolean): Promise<void> {
  const random = run.random(BOXES);
  const model = new Map<string, unknown>();
  const copy = new Map<string, unknown>();
  const abort = new AbortController();
  run.spawn(mirror(client, copy, abort.signal));
  for (; !isOver(); await run.world.sleep(random.below(300))) {
    const [name, step] = random.pick(Object.entries(stepsOf(client, model, random)));
    const [found, expected] = await insist(run, step);
    if (!isSame(found, expected)) run.fail("V11", `${name} gave ${showData(found)}, not ${showData(expected)}`);
  }
  await run.world.until(
    async () => copy.size === model.size && KEYS.every((key) => isSame(copy.get(key), model.get(key))),
  );
  abort.abort();
}

type Step = () => Promise<readonly [found: unknown, expected: unknown]>;

function stepsOf(client: VirtualClient, model: Map<string, unknown>, random: Random): Readonly<Record<string, Step>> {
  const [key, other] = [random.pick(KEYS), random.pick(KEYS)];
  const [content, flaw] = [random.pick(CONTENTS), random.pick(FLAWS)];
  const room = client.keyed(boxes(1)).at(key);
  const untyped = new UntypedRooms(client.client, BOXES);
  const before = model.get(key) ?? null;
  const replace: Step = async () => {
    const previous = await room.call({ content }, PATIENT);
    model.set(key, content);
    return [previous, before];
  };
  return {
    "a command": replace,
    "another command": replace,
    "a read": async () => [await room.read(null, PATIENT), before],
    "a transaction": async () => {
      const found = await client.transact(async (transaction) => {
        const read = await transaction.in(room).read(null);
        transaction.in(client.keyed(boxes(1)).at(other)).call({ content });
        return read;
      }, PATIENT);
      model.set(other, content);
      return [found, before];
    },
    "a faulty command": async () => {
      const code = await codeOf(room.call({ content, flaw }, PATIENT));
      return [
        [code !== "", await room.read(null, PATIENT)],
        [true, before],
      ];
    },
    "a deletion": async () => [
      await untyped.edit({ replaceRoom: key, record: null, overwrites: true }, PATIENT),
      model.delete(key) ? "done" : "absent",
    ],
    "a copy": async () => {
      for await (const [, [state]] of untyped.records(key, PATIENT)) {
        await untyped.edit({ replaceRoom: other, record: [state, null, null, []], overwrites: true }, PATIENT);
        model.set(other, before);
      }
      return [await untyped.get(other, PATIENT), model.has(other) ? { state: { content: model.get(other) } } : null];
    },
    "an import above the size of a command": async () => {
      const large = { content: `${random.below(1000)}`.padEnd(LARGE_BYTES, key) };
      await untyped.edit(
        { replaceRoom: LARGE_KEY, record: [encodeCbor(large), null, null, []], overwrites: true },
        PATIENT,
      );
      const found = await untyped.get(LARGE_KEY, PATIENT);
      await untyped.edit({ replaceRoom: LARGE_KEY, record: null, overwrites: true }, PATIENT);
      return [found, { state: large }];
    },
    "a ranking": async () => {
      const { group } = await room.location(PATIENT);
      const { largest } = await untyped.rank(group, { after: "", afterRevision: 0 }, PATIENT);
      return [largest.filter(([name], index) => !KEYS.includes(name) || largest[index]![1] > largest[0]![1]), []];
    },
  };
}

async function mirror(client: VirtualClient, copy: Map<string, unknown>, signal: AbortSignal): Promise<void> {
  try {
    for await (const event of client.keyed(boxes(1)).watchAll({ signal, timeoutMs: 0 })) {
      if (event.kind === "changed") copy.set(event.key, event.state.content);
      if (event.kind === "deleted") copy.delete(event.key);
      if (event.kind === "reset") for (const key of copy.keys()) if (event.includes(key)) copy.delete(key);
    }
  } catch (error) {
    if (!signal.aborted) throw error;
  }
}

function isSame(one: unknown, other: unknown): boolean {
  return encodeCbor(one).join() === encodeCbor(other).join();
}
